/** Where a transform can run before anybody connects, and what the plan and the result say about it. */

import { formatCount, formatList } from '../../../../base/units.ts';
import { lacks, upgradeAdvice } from '../../../../protocol/features.ts';
import { awaitsClone } from '../../core/activity/restore.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { isRouter } from '../../core/topology.ts';
import type { State } from '../../core/types.ts';
import { isOwnData } from './origin.ts';
import type { ActiveRestore, RestoreProblem, RestoreRequest, RestoreSource } from './types.ts';

/** Why the backup's data cannot be transformed, whatever the database. */
export function transformProblem({ name, snapshot, replicaSets }: RestoreSource): string | null {
  if (snapshot === undefined)
    return `backup ${name} is not a snapshot, so its original values would reach running members and their oplog; restore a snapshot`;
  return replicaSets.some(({ shardIndex }) => shardIndex !== null)
    ? 'is not supported for a sharded cluster, whose config servers keep original shard key values, and whose shards are prepared separately; clone it without a transform, and change the clone before you give out its address'
    : null;
}

/** An older agent would ignore the steps. */
export function transformAgentProblems(
  { all }: PlannerInput,
  { transform }: RestoreRequest,
): readonly RestoreProblem[] {
  const outdated =
    transform && all.find(({ member, facts }) => !isRouter(member) && lacks(facts, 'transform'));
  return outdated ? [{ field: 'transform', message: upgradeAdvice(outdated.member.host, 'transform') }] : [];
}

export function transformNotes(
  state: State,
  { source, transform, transformed }: Pick<ActiveRestore, 'source' | 'transform' | 'transformed'>,
): readonly string[] {
  if (transform === undefined || source === null) return [];
  const { updated = 0, deleted = 0, dropped = 0 } = transformed ?? {};
  const changes = [
    `updated ${formatCount(updated, 'document')}`,
    ...(deleted > 0 ? [`deleted ${formatCount(deleted, 'document')}`] : []),
    ...(dropped > 0 ? [`dropped ${formatCount(dropped, 'collection')}`] : []),
  ];
  return [
    ...(transformed ? [`the transform has ${formatList(changes)}`] : []),
    ...(isOwnData(state, source) && !awaitsClone(state)
      ? [
          'the transform changes neither the earlier backups of this database nor the data that an undo returns',
        ]
      : []),
  ];
}
