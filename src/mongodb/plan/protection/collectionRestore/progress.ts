/** Begins the next collection restore, follows its job and records the result. The steps that start its job and remove
 * all others run beside other work. */

import { equalValues } from '../../../../base/equal.ts';
import { formatDuration, MINUTE, type Millis } from '../../../../base/units.ts';
import type { RestoreCause } from '../../../../model/kinds/restoreCause.ts';
import type { RecoveryReport } from '../../../../protocol/recovery.ts';
import { meetingOf } from '../../core/activity/underWay.ts';
import { type JobState, jobState, withAttempt } from '../../core/agentJob.ts';
import type { Plan } from '../../core/decisions.ts';
import { refuse } from '../../core/guard.ts';
import { isHealthy, type MemberView } from '../../core/interpret.ts';
import { advanceQueue, removalStep, withJobSteps } from '../../core/jobQueue.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { retryOf } from '../../core/state.ts';
import { MEMBER_JOB, type StepTable } from '../../core/stepDefinition.ts';
import type { State } from '../../core/types.ts';
import { hasPrimaries } from '../restore/members.ts';
import { DELETED, queuedBehind } from '../restore/queue.ts';
import { withMemoryRemedy } from '../restore/snapshots/jobMemory.ts';
import { describeSource, sourceStatusOf } from '../restore/source.ts';
import type { RestoreOutcome } from '../restore/types.ts';
import {
  chooseMember,
  collectionProblems,
  databaseObstacle,
  NO_MEMBER,
  reportOf,
  requestIdOf,
  sourceOf,
} from './checks.ts';
import { hasFoundDamage, withNextStorage } from './fallback.ts';
import { omissionNotes } from './omissions.ts';
import { replacedBy, requestsOf, withExpired, withResult } from './replaced.ts';
import { downloadedNotes, fallbackNotes } from './space.ts';
import { recordedSwaps } from './swaps.ts';
import type {
  ActiveCollectionRestore,
  CollectionRequest,
  CollectionRestoreState,
  CollectionRestoreStep,
} from './types.ts';

/** After this, another member takes the job over from an agent that is not connected. */
const SILENCE_LIMIT: Millis = MINUTE;
const WAIT_LIMIT: Millis = 30 * MINUTE;
const ENDED_STREAMS = 'change streams on these collections have ended, so reload their consumers';

type Outcome = Omit<RestoreOutcome, 'at'>;

const failed = (message: string, cause?: RestoreCause): Outcome => ({
  state: 'Failed',
  message,
  ...(cause && { cause }),
});

function jobOf(
  { state, now }: PlannerInput,
  active: ActiveCollectionRestore,
  view: MemberView,
): JobState<RecoveryReport> {
  const retry = retryOf(state, 'restoreCollection', view.member.name);
  const seen = { connected: view.facts !== null, report: reportOf(view, active.uid), retry };
  return jobState({ ...active, silentSince: active.waitingSince }, seen, now, SILENCE_LIMIT);
}

/** Adds what the job has left out, also after a failure that has restored some collections. */
function withOmissions(
  { desired }: PlannerInput,
  request: CollectionRequest,
  omissions: RecoveryReport['omissions'],
  outcome: Outcome,
): Outcome {
  if (omissions === undefined) return outcome;
  const message = [outcome.message, ...omissionNotes(desired, request, omissions)].join('; ');
  return { ...outcome, message, omissions };
}

function success({ state }: PlannerInput, request: CollectionRequest, report: RecoveryReport): Outcome {
  const { message, warnings = [] } = report;
  const source = sourceOf(request);
  const undone = replacedBy(state, request.undo);
  const before = undone === undefined ? '' : ` to their state before restore ${undone.name}`;
  const origin = source === null ? before : `, from ${describeSource(source, request)}`;
  return {
    state: 'Succeeded',
    ...(report.revert && { revert: report.revert }),
    message: [
      ...(request.revert ? [message] : [message + origin, ...downloadedNotes(source, report)]),
      ...warnings,
      ...(report.swap ? [ENDED_STREAMS] : []),
    ].join('; '),
  };
}

/** Assigns the job to the next member that has not failed. */
function reassign(
  input: PlannerInput,
  request: CollectionRequest,
  { sentAt: _, waitingSince = input.now, ...active }: ActiveCollectionRestore,
): ActiveCollectionRestore | Outcome {
  const { uid, failures } = active;
  const base = { ...active, attempts: 0 };
  const waiting = input.now - waitingSince < WAIT_LIMIT && { ...base, member: null, waitingSince };
  const awaitsRemoval = input.all.some((view) => hasFoundDamage(reportOf(view, uid)));
  if (awaitsRemoval)
    return waiting || failed('the job that found damage could not be removed from its agent');
  const next = chooseMember(input, request, Object.keys(failures));
  if (next !== undefined) return { ...base, member: next.member.name };
  const reasons = [...Map.groupBy(Object.keys(failures), (name) => failures[name])].map(
    ([reason, names]) => `${names.join(', ')}: ${reason}`,
  );
  // After a failure, the user learns the cause instead of waiting for members that are down.
  if (reasons.length > 0) return failed(reasons.join('; '));
  return waiting || failed(`for ${formatDuration(WAIT_LIMIT)}, ${NO_MEMBER}`);
}

function follow(
  input: PlannerInput,
  request: CollectionRequest,
  active: ActiveCollectionRestore,
): ActiveCollectionRestore | Outcome {
  const { all, desired } = input;
  const done = all.map((view) => reportOf(view, active.uid)).find((each) => each?.state === 'succeeded');
  if (done !== undefined)
    return {
      ...withOmissions(input, request, done.omissions, success(input, request, done)),
      ...sourceStatusOf(request),
    };
  if (desired.deleting !== null) return failed(DELETED);
  const { stoppedBy } = meetingOf(input, 'CollectionRestore');
  if (stoppedBy !== undefined) return failed(`stopped because ${stoppedBy.text}`);
  const { waitingSince = input.now, ...running } = active;
  if (desired.paused) return running;
  // Every attempt would fail, through no fault of the member.
  if (!hasPrimaries(input))
    return input.now - waitingSince < WAIT_LIMIT
      ? { ...active, waitingSince }
      : failed(`the database had no primary for ${formatDuration(WAIT_LIMIT)}`);
  const view = all.find(({ member }) => member.name === active.member);
  if (view === undefined) return reassign(input, request, active);
  const job = jobOf(input, active, view);
  if (job.kind === 'silent')
    return job.overdue ? reassign(input, request, active) : { ...active, waitingSince: job.since };
  const report = reportOf(view, active.uid);
  const withFallbacks = (reason: string): string => [reason, ...fallbackNotes(report)].join('; ');
  const turned = withNextStorage(input, running, report, job.kind === 'failed');
  if (turned !== null) return turned;
  if (job.kind === 'failed' && job.fault !== 'member')
    return {
      ...withOmissions(input, request, report?.omissions, failed(withFallbacks(job.reason), report?.cause)),
      ...sourceStatusOf(request),
    };
  const { name } = view.member;
  // The agent finds the primary through its own member.
  const stranded = report?.fault === 'transient' && !isHealthy(view, all);
  const other = stranded && chooseMember(input, request, [name, ...Object.keys(active.failures)]);
  const { sentAt: _, ...unsent } = running;
  if (other) return { ...unsent, attempts: 0, member: other.member.name };
  if (job.kind !== 'failed') return running;
  const reason = withFallbacks(report?.outOfMemory ? withMemoryRemedy(input, view, job.reason) : job.reason);
  return reassign(input, request, { ...running, failures: { ...active.failures, [name]: reason } });
}

/** Why a request that has not begun must wait. */
export function waitReason(input: PlannerInput, request: CollectionRequest): string | null {
  const { active, ended = [] } = input.state.collectionRestore ?? {};
  const first = requestsOf(input).find(({ uid }) =>
    active ? uid === active.uid : !ended.some((e) => e.uid === uid),
  );
  if (first !== undefined && first.uid !== request.uid) return queuedBehind(input, first.name);
  return (
    databaseObstacle(input, meetingOf(input, 'CollectionRestore').waitsFor) ??
    (chooseMember(input, request) === undefined ? NO_MEMBER : null)
  );
}

function begin(input: PlannerInput, request: CollectionRequest): ActiveCollectionRestore | Outcome | null {
  const { desired, now } = input;
  const { uid, createdAt = now, startWithinMillis = Number.POSITIVE_INFINITY } = request;
  const problem = desired.deleting === null ? collectionProblems(input, request)[0]?.message : DELETED;
  if (problem !== undefined) return failed(problem);
  const reason = waitReason(input, request);
  if (now - createdAt > startWithinMillis)
    return failed(
      `expired: it could not start within ${formatDuration(startWithinMillis)}${reason ? ` (${reason})` : ''}`,
    );
  if (reason !== null) return null;
  return reassign(input, request, { uid, startedAt: now, member: null, attempts: 0, failures: {} });
}

/** Remembers that the swap has begun, because the job's report goes with its agent. */
function queueOf({ state, all }: PlannerInput): CollectionRestoreState | undefined {
  const queue = state.collectionRestore;
  const active = queue?.active;
  if (queue === undefined || active === undefined) return queue;
  const isSwapping = all.some((view) => reportOf(view, active.uid)?.stage === 'swap');
  return isSwapping ? { ...queue, active: { ...active, swapping: true } } : queue;
}

export function trackCollectionRestores(input: PlannerInput): State {
  const { state: before } = input;
  const { collectionRestore: queue, replacedCollections = [], ...state } = before;
  const requests = requestsOf(input);
  if (requests.length + replacedCollections.length === 0 && queue === undefined) return before;
  const current = advanceQueue<CollectionRequest, ActiveCollectionRestore, Outcome>(
    queueOf(input),
    requests,
    {
      inputWith: (collectionRestore) => ({ ...input, state: { ...before, collectionRestore } }),
      begin,
      follow,
      kept: ({ startedAt, swapping }) => ({ startedAt, ...(swapping && { swapping }) }),
    },
  );
  let replaced = replacedCollections;
  for (const request of requests.filter(({ uid }) => !queue?.ended.some((result) => result.uid === uid))) {
    const result = current.ended.find(({ uid }) => uid === request.uid);
    if (result !== undefined) replaced = withResult(replaced, request, result);
  }
  const sameJob =
    current.active?.uid === queue?.active?.uid && current.active?.member === queue?.active?.member;
  const swaps = recordedSwaps(input);
  const next = {
    ...state,
    ...(swaps.length > 0 && { swaps }),
    retries: state.retries.filter(({ action }) => sameJob || action !== 'restoreCollection'),
    ...(requests.length > 0 && { collectionRestore: current }),
    ...(replaced.length > 0 && { replacedCollections: withExpired(input, replaced) }),
  };
  return equalValues(next, before) ? before : next;
}

function isWanted({ collectionRestore }: State, member: string, requestId: string): boolean {
  const active = collectionRestore?.active;
  return active?.member === member && requestIdOf(active.uid) === requestId;
}

function stepsOf(input: PlannerInput): readonly CollectionRestoreStep[] {
  const { state, all } = input;
  const active = state.collectionRestore?.active;
  const request = requestsOf(input).find(({ uid }) => uid === active?.uid);
  // Removing a failed job gives its committed copies their names, which the next member would then find taken.
  const mayBeResumed = (job: RecoveryReport): boolean =>
    job.state === 'failed' &&
    !hasFoundDamage(job) &&
    active !== undefined &&
    job.requestId === requestIdOf(active.uid);
  return all.flatMap((view): readonly CollectionRestoreStep[] => {
    const { name: member } = view.member;
    const stale = view.facts?.recoveries?.find(
      (job) => job.kind === 'collection' && !isWanted(state, member, job.requestId) && !mayBeResumed(job),
    );
    const starts = request && active?.member === member && jobOf(input, active, view).kind === 'due';
    if (starts && hasPrimaries(input)) return [{ kind: 'restoreCollection', member, request }];
    return stale ? [{ kind: 'removeCollectionJob', member, requestId: stale.requestId }] : [];
  });
}

export const planCollectionRestores = (input: PlannerInput, plan: Plan): Plan =>
  withJobSteps(input, plan, { because: 'Restoring', detail: 'restore a collection' }, stepsOf(input));

export const COLLECTION_RESTORE_STEPS: StepTable<CollectionRestoreStep> = {
  restoreCollection: {
    ...MEMBER_JOB,
    guard: ({ member, request }, { state }) =>
      isWanted(state, member, requestIdOf(request.uid)) ? null : refuse('Stale', 'the restore has moved on'),
    onIntent: (state, { request }, { now }) => {
      const { active, ended = [] } = state.collectionRestore ?? {};
      if (active === undefined) return state;
      const sent = { ...active, ...(request.skipped && { source: sourceStatusOf(request) }) };
      return { ...state, collectionRestore: { ended, active: withAttempt(sent, now) } };
    },
  },
  removeCollectionJob: removalStep(isWanted),
};
