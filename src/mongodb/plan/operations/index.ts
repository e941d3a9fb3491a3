/** Starts, tracks and finishes operations. Each cluster runs one at a time, in creation order; repairs start at once. */

import { belay } from '../../../base/commandLine.ts';
import type { Millis } from '../../../base/units.ts';
import { type OperationSpec, type OperationType, parseDuration } from '../../../model/index.ts';
import { capabilitiesOf } from '../../../model/platforms.ts';
import { restartBlock } from '../changes/rollout/availability.ts';
import { needOf } from '../changes/rollout/rollout.ts';
import { isHealthy, views } from '../core/interpret.ts';
import { busyText } from '../core/operations/busy.ts';
import { runningOperations, withOperations, withUpdatedOperation } from '../core/operations/running.ts';
import type { PlannerInput } from '../core/planner.ts';
import { resumeText } from '../core/remedyScope.ts';
import { groupsOf } from '../core/topology.ts';
import type {
  Desired,
  EndedOperation,
  MemberStage,
  Observed,
  OperationRequest,
  RunningOperation,
  State,
  WindowOverride,
} from '../core/types.ts';
import { activeOverride } from '../core/windows.ts';
import { ABORT_ADOPTION, FINISH_ADOPTION, RESUME_ADOPTION } from '../external/adoption/operations.ts';
import { adoptionObstacle } from '../external/adoption/state.ts';
import { REPLACE_VOLUME } from '../lifecycle/pods/replace.ts';
import { exclusiveRestore } from '../protection/restore/state.ts';
import { RESUME_EXPIRY } from '../protection/restore/ttlExpiry.ts';
import { blockText } from '../status/advice/explain.ts';
import { START_BALANCER, STOP_BALANCER } from './balancer.ts';
import { FORCE_RECONFIG } from './forceReconfig.ts';
import { frozenTargets, KILL } from './kill.ts';
import { MOVE } from './move.ts';
import { RAISE_FCV } from './raiseFcv.ts';
import { REPLACE } from './replace.ts';
import { RESTART } from './restart.ts';
import { RESYNC } from './resync.ts';
import { ROTATE_KEYFILE } from './rotateKeyfile.ts';
import { ROTATE_TLS } from './rotateTls.ts';
import { ROTATE_USERS } from './rotateUsers.ts';
import type { OperationRule } from './rule.ts';
import { RESUME, SUSPEND } from './suspension.ts';
import { SWITCHOVER } from './switchover.ts';

const RULES: Readonly<Partial<Record<OperationType, OperationRule>>> = {
  Restart: RESTART,
  RotateTLS: ROTATE_TLS,
  RotateUsers: ROTATE_USERS,
  RotateKeyfile: ROTATE_KEYFILE,
  Replace: REPLACE,
  Move: MOVE,
  Resync: RESYNC,
  Switchover: SWITCHOVER,
  RaiseFCV: RAISE_FCV,
  ForceReconfig: FORCE_RECONFIG,
  Suspend: SUSPEND,
  Resume: RESUME,
  FinishAdoption: FINISH_ADOPTION,
  AbortAdoption: ABORT_ADOPTION,
  ResumeAdoption: RESUME_ADOPTION,
  ResumeExpiry: RESUME_EXPIRY,
  StartBalancer: START_BALANCER,
  StopBalancer: STOP_BALANCER,
};

function ruleFor(input: PlannerInput, request: OperationRequest): OperationRule | undefined {
  const { type } = request.spec;
  if (type === 'Replace' && capabilitiesOf(input.desired).externalRuntimes) return REPLACE_VOLUME;
  return frozenTargets(input, request) === null ? RULES[type] : KILL;
}

const ruleOf = ({ type, work }: RunningOperation): OperationRule | undefined =>
  work.kind === 'Kill' ? KILL : work.kind === 'ReplaceVolume' ? REPLACE_VOLUME : RULES[type];

const isRepair = (input: PlannerInput, request: OperationRequest): boolean =>
  ruleFor(input, request)?.isRepair?.(input, request) === true;

const isRunning = (state: State, uid: string): boolean => runningOperations(state).some((o) => o.uid === uid);

/** Admission rejects other types. */
export const OPERATION_TYPES: readonly OperationType[] = [
  ...(Object.keys(RULES) as readonly OperationType[]),
  'OverrideWindows',
];

/** Why the operation is impossible as requested, or null. */
export function operationRefusal(input: Omit<PlannerInput, 'all'>, request: OperationRequest): string | null {
  const { spec } = request;
  if (spec.type === 'OverrideWindows') {
    if (input.desired.windows.length === 0) return 'the cluster has no maintenance windows';
    const none = spec.end === true && activeOverride(input.desired, input.state, input.now) === null;
    return none ? 'no maintenance window override is active' : null;
  }
  const full = { ...input, all: views(input.state, input.observed) };
  const rule = ruleFor(full, request);
  if (rule === undefined) return 'is not supported in this version of Belay';
  const shared = AFTER_ADOPTION.has(spec.type) ? adoptionObstacle(input.state, input.desired) : null;
  return shared ?? rule.refuse(full, request);
}

/** These would shut out the external members, or stop the members that they depend on. */
const AFTER_ADOPTION: ReadonlySet<OperationType> = new Set(['RotateKeyfile', 'RaiseFCV', 'Suspend']);

/**
 * Why a new operation would have no effect, or null. Checked only at admission: one that reverts an earlier operation
 * may have no work left when it starts, and succeeds.
 */
export function operationIdle(input: Omit<PlannerInput, 'all'>, { spec }: OperationRequest): string | null {
  if (spec.type !== 'Suspend' && spec.type !== 'Resume') return null;
  const { desired, state, observed } = input;
  const suspend = spec.type === 'Suspend';
  const open = observed.requests.filter((r) => !r.cancelRequested && !isEnded(state, r.uid));
  // This operation would revert an unfinished opposite one.
  const opposed = open.some((r) => r.spec.type === (suspend ? 'Resume' : 'Suspend'));
  if (opposed || desired.suspend !== suspend) return null;
  if (suspend)
    return state.suspended ? 'the cluster is already suspended' : 'the cluster is already being suspended';
  return state.suspended || state.phase === 'suspended'
    ? 'the cluster is already being resumed'
    : 'the cluster is not suspended';
}

/**
 * Whether the running operation prevents scaling this group. A group without fault tolerance may still grow, because
 * the operation may need the new members.
 */
export const holdsMembership = (state: State, desired: Desired, group: string): boolean =>
  state.operation !== null &&
  ruleOf(state.operation)?.movesMembers === false &&
  !growsFromFew(state, desired, group);

/** The smallest group sizes that tolerate one unavailable member. */
const ENOUGH = 3;
const ENOUGH_ROUTERS = 2;

function growsFromFew({ members }: State, desired: Desired, name: string): boolean {
  const group = groupsOf(desired).find((g) => g.name === name);
  const full = members.filter((m) => m.replicaSet === name && FULL.has(m.stage)).length;
  const enough = group?.role === 'router' ? ENOUGH_ROUTERS : ENOUGH;
  return group !== undefined && full > 0 && full < enough && full < group.component.members.length;
}
const FULL: ReadonlySet<MemberStage> = new Set(['active', 'reloading', 'upgrading']);

export function updateOperations(state: State, desired: Desired, observed: Observed, now: Millis): State {
  const input = (current: State): PlannerInput => ({
    observed,
    desired,
    state: current,
    now,
    all: views(current, observed),
  });
  let next = pruneEnded(state, observed);
  if (desired.deleting !== null) return cancelAll(next, observed, now);
  next = cancelWaiting(next, observed, now);
  next = overrideWindows(next, desired, observed, now);
  for (const operation of runningOperations(next)) next = advanceRunning(input(next), operation);
  return beginNext(input(next));
}

/** Drops finished operations from the state once their documents show the result. */
function pruneEnded(state: State, observed: Observed): State {
  const open = new Set(observed.requests.map((r) => r.uid));
  const ended = state.ended.filter((e) => open.has(e.uid));
  return ended.length === state.ended.length ? state : { ...state, ended };
}

const isEnded = (state: State, uid: string): boolean => state.ended.some((e) => e.uid === uid);

const end = (state: State, entry: EndedOperation): State => ({ ...state, ended: [...state.ended, entry] });

const endedBeforeStart = (
  uid: string,
  how: Pick<EndedOperation, 'state' | 'message'>,
  now: Millis,
): EndedOperation => ({ uid, ...how, startedAt: null, finishedAt: now, completed: [] });

/** Cancels all operations of a cluster that is being deleted. */
function cancelAll(state: State, observed: Observed, now: Millis): State {
  let next = state;
  for (const operation of runningOperations(state))
    next = stop(next, operation, { state: 'Cancelled', message: 'the cluster is being deleted' }, now);
  for (const { uid } of observed.requests)
    if (!isEnded(next, uid))
      next = end(
        next,
        endedBeforeStart(uid, { state: 'Cancelled', message: 'the cluster is being deleted' }, now),
      );
  return next;
}

/** An override applies immediately, without queueing behind other operations. */
function overrideWindows(state: State, desired: Desired, observed: Observed, now: Millis): State {
  let next = state;
  for (const request of observed.requests) {
    const { uid, spec } = request;
    if (spec.type !== 'OverrideWindows' || isEnded(next, uid)) continue;
    const { windowOverride: before, ...rest } = next;
    const override = spec.end === true ? null : longer(before, overrideOf(request, spec, now));
    const message = overrideText(desired, override, override === before, spec);
    const how = { state: 'Succeeded', message } as const;
    const over = { ...endedBeforeStart(uid, how, now), startedAt: now };
    next = end(override === null ? (rest as State) : { ...next, windowOverride: override }, over);
  }
  return next;
}

/** `isKept`: the active override lasts longer, so the new one has no effect. */
function overrideText(
  desired: Desired,
  override: WindowOverride | null,
  isKept: boolean,
  { duration, reason, mongodbResourceRef }: Extract<OperationSpec, { readonly type: 'OverrideWindows' }>,
): string {
  const because = reason === undefined ? '' : `: ${reason}`;
  if (override === null) return `maintenance windows apply again${because}`;
  const told = `maintenance windows are overridden until ${new Date(override.until).toISOString()}`;
  if (!isKept) return `${told}${because}`;
  return `${told} by ${override.operation}, so an override of ${duration} has no effect; to end it early: ${belay(desired.namespace, 'override-windows', mongodbResourceRef.name, '--end')}`;
}

function overrideOf(
  { name, requestedBy }: OperationRequest,
  { duration, reason }: Extract<OperationSpec, { readonly type: 'OverrideWindows' }>,
  now: Millis,
): WindowOverride {
  const lasts = parseDuration(duration);
  const until = now + (lasts.ok ? lasts.value : 0);
  return {
    until,
    operation: name,
    ...(reason === undefined ? {} : { reason }),
    ...(requestedBy === undefined ? {} : { requestedBy }),
  };
}

/** An override never shortens an earlier one, which may be another user's. */
const longer = (before: WindowOverride | undefined, next: WindowOverride): WindowOverride =>
  before != null && before.until >= next.until ? before : next;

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

function stop(
  state: State,
  { uid, startedAt, completed }: RunningOperation,
  how: Pick<EndedOperation, 'state' | 'message'>,
  now: Millis,
): State {
  const others = runningOperations(state).filter((other) => other.uid !== uid);
  return end(withOperations(state, others), { uid, ...how, startedAt, finishedAt: now, completed });
}

function advanceRunning(input: PlannerInput, before: RunningOperation): State {
  const { state, now, observed } = input;
  const rule = ruleOf(before);
  if (rule === undefined) return state;
  const { completed, ended, left: rest } = rule.progress(input, before);
  const operation = { ...before, completed };
  if (ended !== null) return stop(rest ?? state, operation, ended, now);
  const back = supersededBy(input, operation);
  if (back !== undefined)
    return stop(state, operation, { state: 'Cancelled', message: `superseded by ${back.name}` }, now);
  const moved = completed.join() === before.completed.join() ? state : withUpdatedOperation(state, operation);
  // A deleted document counts as a cancellation.
  if (observed.requests.some((r) => r.uid === operation.uid && !r.cancelRequested)) return moved;
  const left = rule.cancel({ ...input, state: moved }, operation);
  if (typeof left === 'string') return moved;
  return stop(left, operation, { state: 'Cancelled', message: 'cancelled on request' }, now);
}

/** A later Resume supersedes a running Suspend, which may itself be waiting, and vice versa. */
function supersededBy(
  { state, observed }: PlannerInput,
  operation: RunningOperation,
): OperationRequest | undefined {
  if (operation.work.kind !== 'Suspension') return undefined;
  const opposite = operation.work.suspend ? 'Resume' : 'Suspend';
  const own = observed.requests.find((r) => r.uid === operation.uid);
  return observed.requests.find(
    (r) =>
      r.spec.type === opposite &&
      !r.cancelRequested &&
      !isEnded(state, r.uid) &&
      r.createdAt >= (own?.createdAt ?? operation.startedAt),
  );
}

function beginNext(input: PlannerInput): State {
  const { state, observed, now } = input;
  const open = observed.requests.filter((r) => !isEnded(state, r.uid) && !isRunning(state, r.uid));
  // Operations that wait for the cluster to resume must not block the Resume.
  const request = input.desired.suspend ? open.find(isSuspension) : nextOf(input, open);
  if (request === undefined || (state.operation !== null && !isRepair(input, request))) return state;
  const rule = ruleFor(input, request);
  const never = operationRefusal(input, request);
  if (rule === undefined || never !== null)
    return end(state, endedBeforeStart(request.uid, { state: 'Failed', message: never ?? '' }, now));
  if (operationWaitsFor(input, request) !== null) return state;
  const { begun, state: next } = rule.begin(input, request);
  const operation = {
    uid: request.uid,
    name: request.name,
    type: request.spec.type,
    startedAt: now,
    completed: [],
    ...begun,
  };
  return withOperations(next, [...runningOperations(next), operation]);
}

/**
 * Creation order, except that a repair overtakes an operation that cannot start: a restart that waits for a lost member
 * must not block its replacement.
 */
function nextOf(input: PlannerInput, open: readonly OperationRequest[]): OperationRequest | undefined {
  const [first, ...others] = open;
  if (first === undefined || obstacleOf(input, first) === null) return first;
  return (
    others.find((r) => (r.spec.type === 'Replace' || isRepair(input, r)) && obstacleOf(input, r) === null) ??
    first
  );
}

/** `keeps`: why the operation cannot be cancelled now, or null. */
export function operationProgress(
  input: PlannerInput,
  operation: RunningOperation,
): { readonly current?: string; readonly percent?: number; readonly keeps: string | null } {
  const rule = ruleOf(operation);
  if (rule === undefined) return { keeps: null };
  const { current, percent } = rule.progress(input, operation);
  const left = rule.cancel(input, operation);
  return {
    ...(current === undefined ? {} : { current }),
    ...(percent === undefined ? {} : { percent }),
    keeps: typeof left === 'string' ? left : null,
  };
}
const isSuspension = ({ spec }: OperationRequest): boolean =>
  spec.type === 'Suspend' || spec.type === 'Resume';

/** `operationWaitsFor` for callers without member views. */
export const operationWait = (input: Omit<PlannerInput, 'all'>, request: OperationRequest): string | null =>
  operationWaitsFor({ ...input, all: views(input.state, input.observed) }, request);

/** Why the operation cannot start now; null if it can or is running. */
export function operationWaitsFor(input: PlannerInput, request: OperationRequest): string | null {
  const own = obstacleOf(input, request);
  if (own !== null || input.state.operation !== null || input.desired.suspend) return own;
  const open = input.observed.requests.filter((r) => !isEnded(input.state, r.uid));
  const next = nextOf(input, open);
  return next === undefined || next.uid === request.uid ? null : `queued behind ${next.name}`;
}

/** Why the operation could not start even if it were first in the queue. */
function obstacleOf(input: PlannerInput, request: OperationRequest): string | null {
  const { state, desired } = input;
  const { operation } = state;
  if (isRunning(state, request.uid)) return null;
  if (operation !== null && !isRepair(input, request))
    return `waiting for operation ${operation.name} to finish`;
  const restore = exclusiveRestore(state);
  if (restore !== null) return `restore ${restore} is running`;
  if (desired.paused) return 'the cluster is paused';
  if (desired.suspend && !isSuspension(request))
    return `the cluster is suspended; the operation starts after ${resumeText(desired)}`;
  const rule = ruleFor(input, request);
  return rule?.waitFor(input, request) ?? (rule?.movesMembers ? null : unsettled(input, request.spec));
}

/**
 * A member with a pending change gets new passwords only with its restart. If the spec never allows that restart, the
 * rotation would wait forever and block the scaling that would allow it.
 */
function rotationObstacle(input: PlannerInput): string | null {
  for (const view of input.all) {
    const { role, replicaSet } = view.member;
    const need = needOf(input, view.member);
    const members = input.all.filter((v) => v.member.replicaSet === replicaSet);
    if (role === 'router' || (need !== 'reload' && need !== 'upgrade') || !isHealthy(view, members)) continue;
    const never = restartBlock(input, view, members);
    if (never !== null) return blockText(input, never);
  }
  return null;
}

/** Operations start only on a settled cluster. Those that change membership have their own checks. */
function unsettled(input: PlannerInput, spec: OperationSpec): string | null {
  const { state } = input;
  const held = spec.type === 'RotateUsers' ? rotationObstacle(input) : null;
  if (held !== null) return held;
  if (state.replicaSets.some((r) => r.stage !== 'ready')) return 'the cluster is not initialized yet';
  const busy = state.members.filter((m) => m.stage !== 'active' && !m.excluded);
  // Ignore the cleanup of retired members.
  const pending = state.pending.filter((p) => state.members.some((m) => m.name === p.member && !m.excluded));
  if (busy.length === 0 && pending.length === 0) return null;
  const who = busy.map(busyText).join(', ');
  return who === '' ? 'an infrastructure operation is in progress' : who;
}
