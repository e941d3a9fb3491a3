/** The stages that set a database's settings after a restore, and that check its result. */
import { z } from 'zod';
import { defaultWriteConcern, type ListedShard } from '../../../../protocol/databaseSettings.ts';
import type { CommandOutcome, MemberCommand } from '../../../../protocol/goalConfig.ts';
import { viewsOfSet } from '../../../plan/core/cluster.ts';
import { stateOf } from '../../../plan/core/interpret.ts';
import type { PlannerInput } from '../../../plan/core/planner.ts';
import { everyMember } from '../../../plan/core/state.ts';
import { groupsOf, memberHost } from '../../../plan/core/topology.ts';
import { absentRows, participants } from '../../../plan/protection/restore/members.ts';
import {
  foreignSystemUsers,
  reportedConcerns,
  wantedCluster,
  wantedConfig,
  writeCapacity,
} from '../../../plan/protection/restore/settings.ts';
import { hasDataFiles, sourceSetOf } from '../../../plan/protection/restore/source.ts';
import { jobId } from '../../../plan/protection/restore/stages.ts';
import type { ActiveRestore, RestoreSource } from '../../../plan/protection/restore/types.ts';
import { command, outcomeOf, run, runAs } from '../../core/commands.ts';
import type { Effect } from '../../core/effect.ts';
import { done, failed, member, ref, type Work } from '../../core/work.ts';
import { CHECK_FAILED, inputOf, setUsers } from './stage.ts';

const texts = z.array(z.string());
const restoredSettings = z.object({ cluster: z.record(z.string(), z.string()), warnings: texts });
const restoreCheck = z.object({
  pending: z.boolean().optional(),
  differences: texts,
  warnings: texts,
  hasTtls: z.boolean().exactOptional(),
});

/** A router does not accept the keyfile's login. */
const runOn = (
  work: Work,
  via: string,
  what: Extract<MemberCommand, { kind: 'restoreClusterSettings' | 'checkRestore' }>,
): Promise<CommandOutcome> =>
  member(work, via).role === 'router' ? runAs(work, via, 'backup', what) : run(work, via, what);

/**
 * The settings that a restore keeps come from the primaries' reports, which can be ten seconds old. An agent sends a new report
 * before it replies. A primary that does not reply must not prevent the restore.
 */
export async function refreshSettings(work: Work): Promise<void> {
  const primaries = inputOf(work).all.filter((view) => stateOf(view) === 'PRIMARY');
  await Promise.allSettled(primaries.map((view) => work.agents.observe(ref(view.member))));
}

export function restoreConfig(work: Work, via: string, restore: ActiveRestore): Promise<Effect> {
  const input = inputOf(work);
  const { replicaSet } = member(work, via);
  const config = wantedConfig(input, restore, replicaSet);
  const absent = absentRows(input, replicaSet, []);
  return command(work, via, { kind: 'restoreConfigSettings', config, absent });
}

export async function restoreSettings(work: Work, via: string, restore: ActiveRestore): Promise<Effect> {
  const input = inputOf(work);
  const { role } = member(work, via);
  if (role !== 'router') {
    const drop = foreignSystemUsers(input, restore.source).map((user) => ({ user, db: 'admin' }));
    const dropped = drop.length === 0 ? done() : await setUsers(work, via, { drop });
    if (dropped.outcome.kind !== 'done') return dropped;
    const configured = await restoreConfig(work, via, restore);
    if (role !== 'replicaSet' || configured.outcome.kind !== 'done') return configured;
  }
  const reply = await runOn(work, via, {
    kind: 'restoreClusterSettings',
    cluster: wantedCluster(input, restore),
    capacity: writeCapacity(input, restore),
    ...(role === 'router' && hasDataFiles(restore) && { keepOthers: true }),
  });
  if (reply.kind !== 'done') return { outcome: outcomeOf(reply) };
  const { cluster, warnings } = restoredSettings.parse(reply.result);
  return done({ restore: { restoredSettings: cluster, warnings } });
}

function isIncomplete(input: PlannerInput, restore: ActiveRestore, set: string): boolean {
  const serving = participants(input, restore).filter(
    (view) => viewsOfSet(input, set).includes(view) && ['PRIMARY', 'SECONDARY'].includes(stateOf(view) ?? ''),
  );
  return (
    serving.length < (groupsOf(input.desired).find(({ name }) => name === set)?.component.members.length ?? 0)
  );
}

const restoredShards = (input: PlannerInput, source: RestoreSource): readonly ListedShard[] =>
  groupsOf(input.desired)
    .filter((group) => group.role === 'shardServer' && sourceSetOf(source, group) !== undefined)
    .map(({ name }) => ({
      name,
      hosts: everyMember(input.state).flatMap((each) => (each.replicaSet === name && memberHost(each)) || []),
    }));

export async function checkResult(work: Work, via: string, restore: ActiveRestore): Promise<Effect> {
  const input = inputOf(work);
  const { role, replicaSet } = member(work, via);
  const { namespaces, restoredSettings: cluster } = restore;
  const writeConcern =
    defaultWriteConcern(cluster) ??
    (reportedConcerns(input)?.['defaultWriteConcern'] as Record<string, unknown> | undefined);
  const reply = await runOn(work, via, {
    kind: 'checkRestore',
    requestId: jobId(restore),
    namespaces,
    ...(role !== 'replicaSet' && hasDataFiles(restore) && { resumes: true }),
    ...(role === 'router' && restore.source?.snapshot && { shards: restoredShards(input, restore.source) }),
    incomplete: role !== 'router' && isIncomplete(input, restore, replicaSet),
    ...(role !== 'router' && namespaces.length === 0 && { config: wantedConfig(input, restore, replicaSet) }),
    ...((role === 'router' || role === 'replicaSet') && cluster && { cluster }),
    ...((role === 'router' || role === 'replicaSet') && restore.pausesByDefault && { findsTtls: true }),
    ...(role === 'shardServer' && writeConcern && { writeConcern }),
  });
  if (reply.kind !== 'done') return { outcome: outcomeOf(reply) };
  const { pending, differences, ...found } = restoreCheck.parse(reply.result);
  if (pending) return failed('CheckInProgress', `${via} is still checking`);
  if (differences.length === 0) return done({ restore: found });
  return failed(
    CHECK_FAILED,
    `${differences.join('; ')} (--skip-checks or spec.skipChecks accepts such a result)`,
  );
}
