/** Starts, tracks and finishes operations. Each cluster runs one at a time, in creation order; repairs start at once. */

import { definedFields } from '../../../../base/records.ts';
import type { Millis } from '../../../../base/units.ts';
import { meet, type OperationKind, queuedType } from '../../../../protocol/concurrency.ts';
import type { Activity } from '../activity/activity.ts';
import { meetingOf, operationsUnderWay, rowOfRunning } from '../activity/underWay.ts';
import { endWaitText } from '../obstacle.ts';
import { type PlannerInput, withState } from '../planner.ts';
import { resumeText, unpauseText } from '../remedyScope.ts';
import type { Observed, State } from '../types.ts';
import { end, endedBeforeStart, isEnded, pruneEnded } from './ended.ts';
import { overrideWindows } from './overrideWindows.ts';
import type { OperationRules } from './rule.ts';
import { runningOperations, withOperations, withUpdatedOperation } from './running.ts';
import type { EndedOperation, OperationRequest, RunningOperation } from './types.ts';

/** The request's row in `protocol/concurrency.ts`. */
function kindOf(rules: OperationRules, input: PlannerInput, request: OperationRequest): OperationKind {
  return rules.forRequest(input, request)?.kind?.(input, request) ?? queuedType(request.spec.type);
}

const awaitedOperation = (
  rules: OperationRules,
  input: PlannerInput,
  request: OperationRequest,
): Activity | undefined => meet(kindOf(rules, input, request), operationsUnderWay(input)).waitsFor;

const isRunning = (state: State, uid: string): boolean => runningOperations(state).some((o) => o.uid === uid);

/** Why the operation is impossible as requested, or null. */
export function refusalOf(
  rules: OperationRules,
  input: PlannerInput,
  request: OperationRequest,
): string | null {
  const other = meetingOf(input, kindOf(rules, input, request)).refusedBy?.text ?? null;
  if (request.spec.type === 'OverrideWindows')
    return input.desired.windows.length === 0 ? 'the cluster has no maintenance windows' : other;
  const rule = rules.forRequest(input, request);
  if (rule === undefined) return 'is not supported in this version of Belay';
  if (rule.reached?.(input, request)) return null;
  return other ?? rule.refuse?.(input, request) ?? null;
}

export function advanceQueue(rules: OperationRules, input: PlannerInput): State {
  const { state, desired, observed, now } = input;
  let next = pruneEnded(state, observed);
  if (desired.deleting !== null) return cancelAll(next, observed, now);
  next = cancelWaiting(next, observed, now);
  next = overrideWindows(next, desired, observed, now);
  for (const operation of runningOperations(next))
    next = advanceRunning(rules, withState(input, next), operation);
  return beginNext(rules, withState(input, next));
}

/** Cancels all operations of a cluster that is being deleted. */
function cancelAll(state: State, observed: Observed, now: Millis): State {
  const how = { state: 'Cancelled', message: 'the cluster is being deleted' } as const;
  let next = state;
  for (const operation of runningOperations(state)) next = stopOperation(next, operation, how, now);
  for (const { uid } of observed.requests)
    if (!isEnded(next, uid)) next = end(next, endedBeforeStart(uid, how, now));
  return next;
}

function cancelWaiting(state: State, observed: Observed, now: Millis): State {
  let next = state;
  for (const { uid, cancelRequested } of observed.requests) {
    if (!cancelRequested || isRunning(state, uid) || isEnded(next, uid)) continue;
    next = end(
      next,
      endedBeforeStart(uid, { state: 'Cancelled', message: 'cancelled before it started' }, now),
    );
  }
  return next;
}

export function stopOperation(
  state: State,
  { uid, startedAt, completed }: RunningOperation,
  how: Pick<EndedOperation, 'state' | 'message'>,
  now: Millis,
): State {
  const others = runningOperations(state).filter((other) => other.uid !== uid);
  return end(withOperations(state, others), { uid, ...how, startedAt, finishedAt: now, completed });
}

function advanceRunning(rules: OperationRules, input: PlannerInput, before: RunningOperation): State {
  const { state, now, observed } = input;
  const rule = rules.forRunning(before);
  if (rule === undefined) return state;
  const { completed = [], ended, left: rest } = rule.progress(input, before);
  const operation = { ...before, completed };
  if (ended !== undefined) return stopOperation(rest ?? state, operation, ended, now);
  const back = supersededBy(input, operation);
  if (back !== undefined)
    return stopOperation(
      state,
      operation,
      { state: 'Cancelled', message: `superseded by ${back.name}` },
      now,
    );
  const moved = completed.join() === before.completed.join() ? state : withUpdatedOperation(state, operation);
  // A deleted document counts as a cancellation.
  if (observed.requests.some((r) => r.uid === operation.uid && !r.cancelRequested)) return moved;
  const left = rule.cancel ? rule.cancel({ ...input, state: moved }, operation) : moved;
  if (left === null || typeof left === 'string') return moved;
  return stopOperation(left, operation, { state: 'Cancelled', message: 'cancelled on request' }, now);
}

/** The later request that stops the operation, as a Resume does a Suspend. */
function supersededBy(
  { state, observed }: PlannerInput,
  operation: RunningOperation,
): OperationRequest | undefined {
  const own = observed.requests.find((r) => r.uid === operation.uid);
  const later = observed.requests
    .filter(
      (r) =>
        !r.cancelRequested &&
        !isEnded(state, r.uid) &&
        r.createdAt >= (own?.createdAt ?? operation.startedAt),
    )
    .map((request) => ({ kind: queuedType(request.spec.type), request }));
  return meet(rowOfRunning(operation), later).stoppedBy?.request;
}

function beginNext(rules: OperationRules, input: PlannerInput): State {
  const { state, observed, now } = input;
  const open = observed.requests.filter((r) => !isEnded(state, r.uid) && !isRunning(state, r.uid));
  // Operations that wait for the cluster to resume must not block the Resume.
  const request = input.desired.suspend ? open.find(isSuspension) : nextOf(rules, input, open);
  if (request === undefined || awaitedOperation(rules, input, request) !== undefined) return state;
  const rule = rules.forRequest(input, request);
  const reached = rule?.reached?.(input, request);
  if (reached)
    return end(state, endedBeforeStart(request.uid, { state: 'Succeeded', message: reached }, now));
  const never = refusalOf(rules, input, request);
  if (rule === undefined || never !== null)
    return end(state, endedBeforeStart(request.uid, { state: 'Failed', message: never ?? '' }, now));
  if (waitOf(rules, input, request) !== null) return state;
  const { uid, name, spec } = request;
  const { work, members = [], state: next = state } = rule.begin(input, request);
  const operation = { uid, name, type: spec.type, startedAt: now, completed: [], members, work };
  return withOperations(next, [...runningOperations(next), operation]);
}

/**
 * Creation order, except that a repair overtakes an operation that cannot start: a restart that waits for a lost member
 * must not block its replacement.
 */
function nextOf(
  rules: OperationRules,
  input: PlannerInput,
  open: readonly OperationRequest[],
): OperationRequest | undefined {
  const [first, ...others] = open;
  if (first === undefined || obstacleOf(rules, input, first) === null) return first;
  const overtakes = (r: OperationRequest): boolean =>
    r.spec.type === 'Replace' || meet(kindOf(rules, input, r), [{ kind: 'Restart' }]).waitsFor === undefined;
  return others.find((r) => overtakes(r) && obstacleOf(rules, input, r) === null) ?? first;
}

export interface OperationProgress {
  readonly current?: string;
  readonly percent?: number;
  /** Why the operation cannot be cancelled now, or null. */
  readonly keeps: string | null;
}

export function progressOf(
  rules: OperationRules,
  input: PlannerInput,
  operation: RunningOperation,
): OperationProgress {
  const rule = rules.forRunning(operation);
  if (rule === undefined) return { keeps: null };
  const { current, percent } = rule.progress(input, operation);
  const left = rule.cancel?.(input, operation);
  return { ...definedFields({ current, percent }), keeps: typeof left === 'string' ? left : null };
}

const isSuspension = ({ spec }: OperationRequest): boolean =>
  spec.type === 'Suspend' || spec.type === 'Resume';

/** Why the operation cannot start now; null if it can or is running. */
export function waitOf(rules: OperationRules, input: PlannerInput, request: OperationRequest): string | null {
  const own = obstacleOf(rules, input, request);
  if (own !== null || input.state.operation !== null || input.desired.suspend) return own;
  const open = input.observed.requests.filter((r) => !isEnded(input.state, r.uid));
  const next = nextOf(rules, input, open);
  return next === undefined || next.uid === request.uid ? null : `queued behind ${next.name}`;
}

/** Why the operation could not start even if it were first in the queue. */
function obstacleOf(rules: OperationRules, input: PlannerInput, request: OperationRequest): string | null {
  const { state, desired } = input;
  if (isRunning(state, request.uid)) return null;
  const other = meetingOf(input, kindOf(rules, input, request)).waitsFor;
  if (other?.command !== undefined)
    return `waiting for ${other.name} to finish; ${endWaitText(other.command)}`;
  // A pause, a suspension or the rule's own reason says more than the members' stages do.
  if (other !== undefined && other.kind !== 'Rollout' && other.kind !== 'Scaling') return other.text;
  if (desired.paused) return `the cluster is paused; the operation starts after ${unpauseText(desired)}`;
  if (desired.suspend && !isSuspension(request))
    return `the cluster is suspended; the operation starts after ${resumeText(desired)}`;
  return rules.forRequest(input, request)?.waitFor?.(input, request) ?? other?.text ?? null;
}
