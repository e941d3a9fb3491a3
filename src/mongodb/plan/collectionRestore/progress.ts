/** Updates `state.collectionRestore` from an observation: begins the next request, follows its job, and records the result. */
import { equalValues } from '../../../base/equal.ts';
import { formatDuration, MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import type { RecoveryReport } from '../../../protocol/recovery.ts';
import { isHealthy, views } from '../interpret.ts';
import type { PlannerInput } from '../planner.ts';
import { describeSource } from '../restore/checks.ts';
import { DELETED } from '../restore/queue.ts';
import type { RestoreOutcome } from '../restore/types.ts';
import { retryOf } from '../state.ts';
import type { Desired, Observed, State } from '../types.ts';
import {
  chooseMember,
  collectionProblems,
  databaseObstacle,
  NO_MEMBER,
  reportOf,
  sourceOf,
} from './checks.ts';
import type { ActiveCollectionRestore, CollectionRequest, CollectionRestoreState } from './types.ts';

/** With the delays between them, the attempts outlast a storage outage of three minutes. */
const ATTEMPTS = 8;
const FIRST_RETRY: Millis = 3 * SECOND;
/** After this, another member takes the job over from an agent that is not connected. */
const SILENCE_LIMIT: Millis = MINUTE;
const WAIT_LIMIT: Millis = 30 * MINUTE;

type Outcome = Omit<RestoreOutcome, 'at'>;

const failed = (message: string): Outcome => ({ state: 'Failed', message });

/** The job must be sent: for the first time, or because it was interrupted. The delay lets the agent report it. */
export function needsJob(
  { attempts, sentAt }: ActiveCollectionRestore,
  report: RecoveryReport | undefined,
  now: Millis,
): boolean {
  if (report !== undefined && report.fault !== 'transient') return false;
  return (
    sentAt === undefined || Math.abs(now - sentAt) >= Math.min(FIRST_RETRY * 2 ** (attempts - 1), MINUTE)
  );
}

function success(request: CollectionRequest, { message, warnings = [] }: RecoveryReport): Outcome {
  const source = sourceOf(request);
  const origin = source === null ? '' : `, from ${describeSource(source, request.time)}`;
  return { state: 'Succeeded', message: [message + origin, ...warnings].join('; ') };
}

/** Assigns the job to the next member that has not failed. */
function reassign(
  input: PlannerInput,
  request: CollectionRequest,
  { uid, startedAt, failures, waitingSince = input.now }: ActiveCollectionRestore,
): ActiveCollectionRestore | Outcome {
  const base = { uid, startedAt, failures, attempts: 0 };
  const next = chooseMember(input, request, Object.keys(failures));
  if (next !== undefined) return { ...base, member: next.member.name };
  const reasons = [...Map.groupBy(Object.keys(failures), (name) => failures[name])].map(
    ([reason, names]) => `${names.join(', ')}: ${reason}`,
  );
  // After a failure, the user learns the cause instead of waiting for members that are down.
  if (reasons.length > 0) return failed(reasons.join('; '));
  return input.now - waitingSince < WAIT_LIMIT
    ? { ...base, member: null, waitingSince }
    : failed(`for ${formatDuration(WAIT_LIMIT)}, ${NO_MEMBER}`);
}

function follow(
  input: PlannerInput,
  request: CollectionRequest,
  active: ActiveCollectionRestore,
): ActiveCollectionRestore | Outcome {
  const { all, state, desired, now } = input;
  const done = all.map((view) => reportOf(view, active.uid)).find((each) => each?.state === 'succeeded');
  if (done !== undefined) return success(request, done);
  if (desired.deleting !== null) return failed(DELETED);
  const full = state.restore?.active;
  if (full?.exclusive) return failed(`restore ${full.name} is replacing the data`);
  const { waitingSince = now, ...running } = active;
  if (desired.paused) return running;
  const view = all.find(({ member }) => member.name === active.member);
  if (view === undefined || (view.facts === null && now - waitingSince >= SILENCE_LIMIT))
    return reassign(input, request, active);
  if (view.facts === null) return { ...active, waitingSince };
  const { name } = view.member;
  const report = reportOf(view, active.uid);
  const retry = retryOf(state, 'restoreCollection', name);
  if (report?.fault === 'source') return failed(report.message);
  if (retry?.refused !== undefined) return failed(retry.message);
  // The agent finds the primary through its own member.
  const stranded = report?.fault === 'transient' && !isHealthy(view, all);
  const other = stranded && chooseMember(input, request, [name, ...Object.keys(active.failures)]);
  const { uid, startedAt, failures } = active;
  if (other) return { uid, startedAt, failures, attempts: 0, member: other.member.name };
  const exhausted = active.attempts >= ATTEMPTS && needsJob(active, report, now);
  if (report?.fault !== 'member' && !exhausted) return running;
  const reason = retry?.message ?? report?.message ?? 'its agent did not report the job';
  return reassign(input, request, { ...running, failures: { ...active.failures, [name]: reason } });
}

/** Why a request that has not begun must wait. */
export function waitReason(input: PlannerInput, request: CollectionRequest): string | null {
  const { active, ended = [] } = input.state.collectionRestore ?? {};
  const requests = input.observed.collectionRestores ?? [];
  const first = requests.find(({ uid }) => (active ? uid === active.uid : !ended.some((e) => e.uid === uid)));
  if (first !== undefined && first.uid !== request.uid) return `restore ${first.name} is ahead in the queue`;
  return databaseObstacle(input) ?? (chooseMember(input, request) === undefined ? NO_MEMBER : null);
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

export function trackCollectionRestores(
  before: State,
  desired: Desired,
  observed: Observed,
  now: Millis,
): State {
  const requests = observed.collectionRestores ?? [];
  if (requests.length === 0 && before.collectionRestore === undefined) return before;
  const isOpen = ({ uid }: { readonly uid: string }): boolean => requests.some((each) => each.uid === uid);
  const { active, ended = [] } = before.collectionRestore ?? {};
  let current: CollectionRestoreState = {
    ended: ended.filter(isOpen),
    ...(active && isOpen(active) && { active }),
  };
  const all = views(before, observed);
  for (const request of requests.filter(({ uid }) => !ended.some((result) => result.uid === uid))) {
    const input = { state: { ...before, collectionRestore: current }, desired, observed, now, all };
    const own = current.active?.uid === request.uid ? current.active : undefined;
    const next = own ? follow(input, request, own) : begin(input, request);
    if (next === null) continue;
    if ('uid' in next) current = { ...current, active: next };
    else {
      const result = { uid: request.uid, at: now, ...(own && { startedAt: own.startedAt }), ...next };
      current = { ...(own ? {} : current), ended: [...current.ended, result] };
    }
  }
  if (requests.length > 0 && equalValues(current, before.collectionRestore)) return before;
  const { collectionRestore: _, ...state } = before;
  const sameJob = current.active?.uid === active?.uid && current.active?.member === active?.member;
  const retries = state.retries.filter(({ action }) => sameJob || action !== 'restoreCollection');
  return { ...state, retries, ...(requests.length > 0 && { collectionRestore: current }) };
}
