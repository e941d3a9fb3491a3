/** Decides whether a member may be locked for a snapshot, and whether that may stall writes. */

import type { Millis } from '../../../../../base/units.ts';
import { writeStallLimit } from '../../../../../model/kinds/snapshotRules.ts';
import { cloneObstacle } from '../../../../../protocol/snapshot.ts';
import { checkAvailability, commitsWrites, fullyHealthy } from '../../../core/availability/check.ts';
import { viewsOfSet } from '../../../core/cluster.ts';
import { configRowOf, isHealthy, type MemberView, primaryOf, replicaSetOf } from '../../../core/interpret.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import type { Desired } from '../../../core/types.ts';
import type { RunningJob } from '../types.ts';

export interface LockDecision {
  /** Why the member cannot be locked now; null if it can. */
  readonly obstacle: string | null;
  /** Set if writes wait for the member: for as long as the lock lasts, or for at most `stallLimitOf`. */
  readonly stall?: 'unbounded' | 'bounded';
}

export const stallLimitOf = ({ backup, interruption }: Desired): Millis | null =>
  writeStallLimit(backup?.maxWriteStall, interruption);

/** `whyLong` says why the lock would not be short; null if it would. */
function decide(input: PlannerInput, view: MemberView, whyLong: string | null): LockDecision {
  const [{ desired }, all] = [input, viewsOfSet(input, view.member.replicaSet)];
  const { name, stage } = view.member;
  const row = configRowOf(view, all);
  if (stage !== 'active' || row === null || !isHealthy(view, all))
    return { obstacle: `${name} is not healthy` };
  if (row.secondaryDelaySecs || row.buildIndexes === false)
    return { obstacle: `${name} is delayed or has no indexes` };
  if (view.database?.replication?.fsyncLocked) return { obstacle: `${name} is under fsyncLock` };
  const set = replicaSetOf(view, all);
  const { problem, writeProblem, copies } = checkAvailability(set, [name]);
  const unavoidable = checkAvailability(fullyHealthy(set), [name]).problem;
  if (primaryOf(all) === view && unavoidable !== 'WouldLoseMajority')
    return { obstacle: `${name} is the primary` };
  if (problem === null) return { obstacle: null };
  const anyLength = desired.interruption && desired.backup?.maxWriteStall === undefined;
  if (anyLength && problem === unavoidable && (copies > 0 || set.members.length === 1))
    return { obstacle: null, ...(writeProblem !== null && { stall: 'unbounded' }) };
  const stalls = `writes would stall without ${name}${writeProblem ? `: ${writeProblem}` : ''}`;
  // A snapshot succeeds only when its last write is majority-committed.
  if (stallLimitOf(desired) === null || !commitsWrites(set)) return { obstacle: stalls };
  if (primaryOf(all) === view) return { obstacle: `${name} is the primary, whose stall cannot be limited` };
  return whyLong === null
    ? { obstacle: null, stall: 'bounded' }
    : { obstacle: `the lock of ${name} would stall writes for too long: ${whyLong}` };
}

/** For a snapshot that would start now. */
export const plannedLock = (input: PlannerInput, view: MemberView): LockDecision =>
  decide(input, view, cloneObstacle(view.facts?.volume));

/** For a running snapshot. Its agent chooses the method, and keeps the limit that the job started with. */
export function requestedLock(input: PlannerInput, { via, requestId, task }: RunningJob): LockDecision {
  const view = input.all.find(({ member }) => member.name === via);
  if (view === undefined) return { obstacle: `${via} was removed` };
  const method = view.facts?.backup?.requests.find(({ id }) => id === requestId)?.progress?.method;
  const { stallLimit = Number.POSITIVE_INFINITY } = (task.kind === 'backup' && task.snapshot) || {};
  if (method !== 'reflink') return decide(input, view, 'the snapshot takes two passes');
  const kept = stallLimit <= (stallLimitOf(input.desired) ?? 0);
  return decide(input, view, kept ? null : 'the limit was set after the snapshot had started');
}
