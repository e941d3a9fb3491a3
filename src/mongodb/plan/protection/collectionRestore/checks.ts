/** Whether a collection can be restored, and on which member. */

import { formatBytes } from '../../../../base/units.ts';
import type { RestoreNames } from '../../../../model/kinds/restoreNames.ts';
import { JOB_MEMORY, type RecoveryReport } from '../../../../protocol/recovery.ts';
import { type Activity, asObstacle } from '../../core/activity/activity.ts';
import { recoveryOf } from '../../core/agentJob.ts';
import { isHealthy, type MemberView, stateOf } from '../../core/interpret.ts';
import { stoppedObstacle, withCommand } from '../../core/obstacle.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { isRouter } from '../../core/topology.ts';
import { workingRouter } from '../../lifecycle/sharding/routers.ts';
import { collationProblems, restoreProblems } from '../restore/checks.ts';
import { hasPrimaries } from '../restore/members.ts';
import {
  availableMemory,
  freeSpace,
  hasMemory,
  memoryRemedy,
  memoryShortage,
} from '../restore/snapshots/jobMemory.ts';
import type { RestoreProblem, RestoreSource } from '../restore/types.ts';
import { canRevert, revertProblems } from './revert.ts';
import { fitsWholeSnapshot, spaceNeeded } from './space.ts';
import type { CollectionRequest } from './types.ts';

export const requestIdOf = (uid: string): string => `collection-${uid}`;

export const reportOf = (view: MemberView | undefined, uid: string): RecoveryReport | undefined =>
  recoveryOf(view, requestIdOf(uid));

export const namesOf = ({ namespaces, restoreAs }: CollectionRequest): RestoreNames => ({
  from: namespaces,
  to: restoreAs,
});

export const sourceOf = ({ source }: CollectionRequest): RestoreSource | null =>
  source === null || 'unavailable' in source ? null : source;

/** Checked at admission, and again until the restore begins. */
export function collectionProblems(
  input: PlannerInput,
  request: CollectionRequest,
): readonly RestoreProblem[] {
  const source = sourceOf(request);
  const refused = (message: string): readonly RestoreProblem[] => [{ field: 'backup', message }];
  if (request.replaced)
    return request.pauseExpiry
      ? [
          {
            field: 'pauseExpiry',
            message: 'has no effect when collections are returned, which keep their TTLs; remove it',
          },
        ]
      : [];
  const unrevertible = revertProblems(input, request, source);
  if (unrevertible.length > 0) return unrevertible;
  if (source !== null && source.snapshot === undefined)
    return refused(
      `backup ${source.name} is not a snapshot, which ${request.replaces ? 'replace' : 'restoring under another name'} needs; choose a snapshot, or clone the backup and copy the collection`,
    );
  // The temporary mongod gets the snapshot's file layout, whatever the database has.
  const replicaSets = source?.replicaSets.map(({ fileLayout: _, ...set }) => set) ?? [];
  const problems = restoreProblems(
    {
      source: source === null ? request.source : { ...source, replicaSets },
      time: request.time,
      increment: request.increment,
      skipChecks: request.skipChecks === true,
      namespaces: [],
    },
    input.desired,
    input.state,
  ).concat(collationProblems(input, { source, namespaces: [] }));
  const reporting = input.all.filter(({ facts }) => facts !== null);
  if (problems.length > 0 || reporting.length < input.all.length) return problems;
  const able = reporting.filter(({ member }) => !isRouter(member));
  const [roomiest] = able.toSorted((a, b) => freeSpace(b) - freeSpace(a));
  if (roomiest === undefined) return [];
  // Another restore may be using the space for now.
  const busy = reporting.some(({ facts }) => facts?.recoveries?.length);
  if (busy) return [];
  const [best] = able
    .filter((view) => freeSpace(view) >= spaceNeeded(input, source))
    .sort((a, b) => availableMemory(b) - availableMemory(a) || 0);
  if (best === undefined)
    return refused(
      `one member needs ${formatBytes(spaceNeeded(input, source))} for a temporary copy of snapshot ${source?.name}, and ${roomiest.member.name} has the most with ${formatBytes(freeSpace(roomiest))} free; free or add disk space`,
    );
  return hasMemory(input, best, JOB_MEMORY.small)
    ? []
    : refused(
        `${memoryShortage(best, JOB_MEMORY.small)}; ${memoryRemedy(input, best)}, or clone the snapshot and copy the collection`,
      );
}

export const NO_PRIMARY = 'the database has no primary';

/** Why nothing can be copied into the database now. `awaited` is the other work that the caller waits for. */
export function databaseObstacle(input: PlannerInput, awaited: Activity | undefined): string | null {
  const { desired } = input;
  const obstacle = stoppedObstacle(desired) ?? asObstacle(awaited);
  if (obstacle !== null) return withCommand(obstacle);
  if (desired.sharded !== null && workingRouter(input.all) === null) return 'no router is available';
  return hasPrimaries(input) ? null : NO_PRIMARY;
}

export const NO_MEMBER =
  'no healthy member has the disk space and memory for a temporary copy of the snapshot';

/** A member that has the job already, or else a secondary, so that the primary keeps its disk and memory. */
export function chooseMember(
  input: PlannerInput,
  request: CollectionRequest,
  failed: readonly string[] = [],
): MemberView | undefined {
  const { all } = input;
  const untried = all.filter(({ member }) => !failed.includes(member.name) && member.stage !== 'removing');
  const isPrimary = (view: MemberView): number => Number(stateOf(view) === 'PRIMARY');
  const source = sourceOf(request);
  const hasRoom = (view: MemberView): boolean =>
    freeSpace(view) >= spaceNeeded(input, source) && hasMemory(input, view, JOB_MEMORY.small);
  // A swap that has begun needs no temporary mongod either.
  const { active } = input.state.collectionRestore ?? {};
  const needsRoom =
    request.replaced === undefined && !(active?.uid === request.uid && active.swapping && !request.revert);
  const isCramped = (view: MemberView): number => Number(!fitsWholeSnapshot(source, view));
  return (
    untried.find((view) => reportOf(view, request.uid) !== undefined) ??
    untried
      .filter((view) => !isRouter(view.member) && isHealthy(view, all))
      .filter((view) => request.revert === undefined || canRevert(view))
      .filter((view) => !needsRoom || hasRoom(view))
      .sort((a, b) => isPrimary(a) - isPrimary(b) || isCramped(a) - isCramped(b))[0]
  );
}
