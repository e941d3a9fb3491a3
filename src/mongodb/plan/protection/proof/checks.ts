/** Whether a proof can run, and on which member. */

import { err, ok, type Result } from '../../../../base/result.ts';
import { formatBytes } from '../../../../base/units.ts';
import { JOB_MEMORY, MEMORY_RESERVE, PROOF_RESERVE } from '../../../../protocol/recovery.ts';
import { snapshotMembers } from '../../core/activity/backup.ts';
import { meetingOf } from '../../core/activity/underWay.ts';
import { isHealthy, type MemberView, stateOf } from '../../core/interpret.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { isRouter } from '../../core/topology.ts';
import { storageObstacle } from '../backup/catalog/backups.ts';
import { mountObstacle } from '../backup/mounts.ts';
import type { BackupRequest } from '../backup/types.ts';
import { SPACE_MARGIN } from '../collectionRestore/space.ts';
import { collationProblems, restoreProblems } from '../restore/checks.ts';
import { availableMemory, freeSpace, memoryRemedy } from '../restore/snapshots/jobMemory.ts';
import { type SourceSet, sourceOf } from '../restore/source.ts';
import type { RestoreSource } from '../restore/types.ts';
import { postponementOf } from './due.ts';

const NEEDED_MEMORY = JOB_MEMORY.small - MEMORY_RESERVE + PROOF_RESERVE.memory;
const NEEDED_SPACE = SPACE_MARGIN + PROOF_RESERVE.space;

/** Why a running proof must make way, and no other may begin. */
export function otherWork(input: PlannerInput): string | null {
  const { desired } = input;
  if (desired.deleting !== null) return 'the database is being deleted';
  if (desired.paused || desired.suspend) return `the database is ${desired.paused ? 'paused' : 'suspended'}`;
  return meetingOf(input, 'Proof').stoppedBy?.text ?? null;
}

/** The snapshot as a restore would read it, or why the members cannot read it. */
export function provableSource(input: PlannerInput, backup: BackupRequest): Result<RestoreSource, string> {
  const { desired, state } = input;
  const source = sourceOf({ namespace: desired.namespace, name: backup.name }, backup);
  if ('unavailable' in source) return err(source.unavailable);
  const request = { source, time: null, namespaces: [] };
  const [problem] = [...restoreProblems(request, desired, state), ...collationProblems(input, request)];
  const obstacle = problem ?? storageObstacle(input, source.storage);
  return obstacle ? err(obstacle.message) : ok(source);
}

/** The messages have no current figures, which would change the status at every reconcile. */
function memberObstacle(input: PlannerInput, view: MemberView, source: RestoreSource): string | null {
  const { member, facts } = view;
  if (facts === null || !isHealthy(view, input.all)) return `${member.name} is not healthy`;
  if (availableMemory(view) < NEEDED_MEMORY)
    return `${member.name} has less than ${formatBytes(NEEDED_MEMORY)} of memory available; ${memoryRemedy(input, view)}`;
  if (freeSpace(view) < NEEDED_SPACE)
    return `${member.name} has less than ${formatBytes(NEEDED_SPACE)} of free disk space; free or add some`;
  return mountObstacle(input, source.storage, [view])?.message ?? null;
}

/**
 * Chooses a member with the options of this replica set. It prefers a member other than `avoided`,
 * then one that takes no snapshot, and then a secondary.
 */
export function chooseMember(
  input: PlannerInput,
  source: RestoreSource,
  set: SourceSet | undefined,
  avoided?: string,
): Result<string, string> {
  const rank = (view: MemberView): number =>
    4 * Number(view.member.name === avoided) +
    2 * Number(snapshotMembers(input.state).includes(view.member.name)) +
    Number(stateOf(view) === 'PRIMARY');
  const candidates = input.all
    .filter(({ member }) => !isRouter(member) && member.stage !== 'removing')
    .filter(({ member }) => member.shardIndex === set?.shardIndex)
    .sort((a, b) => rank(a) - rank(b))
    .map((view) => ({ name: view.member.name, obstacle: memberObstacle(input, view, source) }));
  const chosen = candidates.find(({ obstacle }) => obstacle === null);
  return chosen ? ok(chosen.name) : err(candidates[0]?.obstacle ?? `${set?.name} has no member`);
}

/** The member for the first replica set, if each of them has one. */
export function firstMember(input: PlannerInput, backup: BackupRequest): Result<string, string> {
  const source = provableSource(input, backup);
  if (!source.ok) return source;
  const avoided = postponementOf(input, backup)?.member;
  const choices = source.value.replicaSets.map((set) => chooseMember(input, source.value, set, avoided));
  return choices.find((choice) => !choice.ok) ?? choices[0] ?? err('the snapshot has no replica set');
}
