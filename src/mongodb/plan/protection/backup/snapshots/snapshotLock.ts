/** Decides whether a member may be locked for a snapshot, and whether that may stall writes. */

import { MINUTE, type Millis } from '../../../../../base/units.ts';
import {
  acceptsLongStall,
  onlineSnapshotProblem,
  writeStallLimit,
} from '../../../../../model/kinds/snapshotRules.ts';
import { cloneObstacle, SNAPSHOT_LOCK_LIMIT, spaceObstacle } from '../../../../../protocol/snapshot.ts';
import { isBackupsOnly } from '../../../core/activity/adoption.ts';
import { sentJobs } from '../../../core/activity/backup.ts';
import { checkAvailability, commitsWrites, fullyHealthy } from '../../../core/availability/check.ts';
import { viewsOfSet } from '../../../core/cluster.ts';
import type { StepOf } from '../../../core/decisions.ts';
import { type GuardInput, type Refusal, refuse } from '../../../core/guard.ts';
import { configRowOf, isHealthy, type MemberView, primaryOf, replicaSetOf } from '../../../core/interpret.ts';
import { onHost, type PlannerInput } from '../../../core/planner.ts';
import { BACKGROUND_STEP, memberTarget, NO_CONFLICTS, type StepTable } from '../../../core/stepDefinition.ts';
import { componentOf } from '../../../core/topology.ts';
import type { Desired, State } from '../../../core/types.ts';
import { withSentJob } from '../state.ts';
import type { RunningJob } from '../types.ts';

export interface LockDecision {
  /** Why the member cannot be locked now; null if it can. */
  readonly obstacle: string | null;
  /** Set if writes wait for the member: for as long as the lock lasts, or for at most `stallLimitOf`. */
  readonly stall?: 'unbounded' | 'bounded';
}

export const stallLimitOf = ({ backup, interruption }: Desired): Millis | null =>
  writeStallLimit(backup, interruption);

/** `whyLong` says why the lock would not be short; null if it would. */
function decide(input: PlannerInput, view: MemberView, whyLong: string | null): LockDecision {
  const { desired } = input;
  const all = viewsOfSet(input, view.member.replicaSet);
  const { name, stage } = view.member;
  const row = configRowOf(view, all);
  if (stage !== 'active' || row === null || !isHealthy(view, all))
    return { obstacle: `${name}${onHost(input, view.member)} is not healthy` };
  if (row.secondaryDelaySecs || row.buildIndexes === false)
    return { obstacle: `${name} is delayed or has no indexes` };
  if (view.database?.replication?.fsyncLocked) return { obstacle: `${name} is under fsyncLock` };
  const set = replicaSetOf(view, all);
  const { problem, writeProblem, copies } = checkAvailability(set, [name]);
  const unavoidable = checkAvailability(fullyHealthy(set), [name]).problem;
  if (primaryOf(all) === view && unavoidable !== 'WouldLoseMajority')
    return { obstacle: `${name} is the primary` };
  if (problem === null) return { obstacle: null };
  if (row.votes === 0 && isBackupsOnly(input.state) && !commitsWrites(set))
    return { obstacle: `${view.member.replicaSet} does not commit writes, which a snapshot needs` };
  const anyLength = acceptsLongStall(desired.backup, desired.interruption);
  if (anyLength && problem === unavoidable && (copies > 0 || set.members.length === 1))
    return { obstacle: null, ...(writeProblem !== null && { stall: 'unbounded' }) };
  const stalls = `writes would stall without ${name}${writeProblem ? `: ${writeProblem}` : ''}`;
  // A snapshot succeeds only when its last write is majority-committed.
  if (stallLimitOf(desired) === null || !commitsWrites(set)) return { obstacle: stalls };
  return whyLong === null
    ? { obstacle: null, stall: 'bounded' }
    : { obstacle: `the lock of ${name} would stall writes for too long: ${whyLong}` };
}

export const wantsOnline = ({ backup }: Desired): boolean => backup?.snapshotMethod === 'Online';

/** Whether the spec allows online snapshots. Without a `snapshotMethod`, a snapshot is online where writes need its member. */
export const allowsOnline = ({ backup }: Desired): boolean => backup?.snapshotMethod !== 'Locked';

/** Why the member cannot have an online snapshot; null if it can. */
export function onlineObstacle({ desired }: PlannerInput, { member, facts }: MemberView): string | null {
  return (
    onlineSnapshotProblem(
      member.deployedVersion ?? desired.version,
      componentOf(desired, member)?.mongodConfig,
    ) ?? (facts?.volume ? spaceObstacle(facts.volume) : 'its agent has not reported its free space')
  );
}

/** For a snapshot that would start now. */
export function plannedLock(input: PlannerInput, view: MemberView): LockDecision {
  const obstacle = cloneObstacle(view.facts?.volume);
  return decide(
    input,
    view,
    obstacle !== null && allowsOnline(input.desired) ? onlineObstacle(input, view) : obstacle,
  );
}

/** For a running snapshot. Its agent chooses the method, and keeps the limit that the job started with. */
export function requestedLock(input: PlannerInput, { via, requestId, task }: RunningJob): LockDecision {
  const view = input.all.find(({ member }) => member.name === via);
  if (view === undefined) return { obstacle: `${via} was removed` };
  const method = view.facts?.backup?.requests.find(({ id }) => id === requestId)?.progress?.method;
  const { stallLimit = Number.POSITIVE_INFINITY } = (task.kind === 'backup' && task.snapshot) || {};
  if (method === undefined || method === 'twoPass')
    return decide(input, view, 'the snapshot takes two passes');
  const kept = stallLimit <= (stallLimitOf(input.desired) ?? 0);
  return decide(input, view, kept ? null : 'the snapshot had started without that limit');
}

const withoutUnsentLock = (state: State, { member, resend }: StepOf<'lockSnapshot'>): State =>
  resend ? state : withSentJob(state, member, { locked: false });

function guardLock({ member, stallsWrites }: StepOf<'lockSnapshot'>, input: GuardInput): Refusal | null {
  const job = sentJobs(input.state).find(({ via }) => via === member);
  if (job === undefined) return refuse('Stale', `the snapshot of ${member} has ended`);
  const { obstacle, stall } = requestedLock(input, job);
  if (obstacle !== null) return refuse('WouldInterrupt', obstacle);
  return stall === 'bounded' && !stallsWrites ? refuse('Stale', `writes have come to need ${member}`) : null;
}

export const SNAPSHOT_STEPS: StepTable<StepOf<'lockSnapshot'>> = {
  lockSnapshot: {
    ...BACKGROUND_STEP,
    target: memberTarget,
    guard: guardLock,
    conflicts: {
      ...NO_CONFLICTS,
      locksHeld: (state) => sentJobs(state).flatMap(({ locked, via }) => (locked ? via : [])),
    },
    // The agent unlocks at once if another member fails, so one that is already down need not prevent a snapshot.
    disruptions: ({ member, stallsWrites }) => [
      {
        member,
        why: 'fsyncLock for a snapshot',
        mode: 'weak',
        // A member that is locked for longer counts as unavailable by its lag.
        duration: SNAPSHOT_LOCK_LIMIT + 10 * MINUTE,
        ...(stallsWrites && { stallsWrites }),
      },
    ],
    onIntent: (state, { member }) => withSentJob(state, member, { locked: true }),
    onCancel: withoutUnsentLock,
    onFailure: withoutUnsentLock,
  },
};
