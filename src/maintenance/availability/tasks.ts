/** The task operations behind REST, gRPC and the CLI. */
import type { Millis } from '../../base/units.ts';
import { isInternal } from './admit.ts';
import { BELAY_BEHAVIOUR, compatOf, YDB_BEHAVIOUR } from './compat.ts';
import type { LockManager } from './lockManager.ts';
import { type LockResult, numberOf } from './requests.ts';
import { refuse } from './rules/context.ts';
import type { ActionView, FailureCause, TaskOptions, TaskReply, TaskSpec, TaskStatus } from './taskTypes.ts';
import { problemOf } from './taskValidation.ts';
import type { Code, Entry, Mode, Pending, Permission, ReasonCode } from './types.ts';

export type * from './taskTypes.ts';

/** YDB's `ACTION_REASON_…` name, or GENERIC if it has none. */
export const ydbReason = (reason: ReasonCode | 'OK' | null): string =>
  reason === null ? 'UNSPECIFIED' : (YDB_REASONS[reason] ?? 'GENERIC');

const YDB_REASONS: Readonly<Partial<Record<ReasonCode | 'OK', string>>> = {
  OK: 'OK',
  TooManyUnavailableVDisks: 'TOO_MANY_UNAVAILABLE_VDISKS',
  TooManyUnavailableStateStorageRings: 'TOO_MANY_UNAVAILABLE_STATE_STORAGE_RINGS',
  DisabledNodesLimitReached: 'DISABLED_NODES_LIMIT_REACHED',
  TenantDisabledNodesLimitReached: 'TENANT_DISABLED_NODES_LIMIT_REACHED',
  RouterLimitReached: 'TENANT_DISABLED_NODES_LIMIT_REACHED',
  SysTabletsNodeLimitReached: 'SYS_TABLETS_NODE_LIMIT_REACHED',
  WrongRequest: 'WRONG_REQUEST',
};

const STATUS: Readonly<Record<Code, TaskStatus>> = {
  ALLOW: 'SUCCESS',
  ALLOW_PARTIAL: 'SUCCESS',
  DISALLOW_TEMP: 'SUCCESS',
  ERROR_TEMP: 'UNAVAILABLE',
  DISALLOW: 'BAD_REQUEST',
  WRONG_REQUEST: 'BAD_REQUEST',
  ERROR: 'BAD_REQUEST',
  NO_SUCH_HOST: 'BAD_REQUEST',
  NO_SUCH_DEVICE: 'BAD_REQUEST',
  NO_SUCH_SERVICE: 'BAD_REQUEST',
};

const failed = (status: TaskStatus, uid: string, issue: string, cause?: FailureCause): TaskReply => ({
  status,
  issues: [issue],
  ...(cause && { cause }),
  uid,
  groups: [],
  retryAfter: null,
  createTime: null,
  lastRefreshTime: null,
  entry: null,
});

const taskNotFound = (uid: string): TaskReply =>
  failed('BAD_REQUEST', uid, `Task not found: ${uid}`, 'NotFound');

/** Creates and evaluates a task. A rejected task is not stored. */
export function createTask(
  manager: LockManager,
  spec: TaskSpec,
  now: Millis,
  options: TaskOptions = {},
): TaskReply {
  manager.expire(now);
  const problem = problemOf(manager, spec, options);
  if (problem !== null) return failed(problem[0], spec.uid, problem[1], problem[2]);
  const composite = spec.groups.length === 1 && (spec.groups[0]?.length ?? 0) > 1;
  const result = manager.request(
    {
      uid: spec.uid,
      owner: spec.owner,
      description: spec.description,
      mode: spec.mode as Mode,
      priority: spec.priority,
      partial: !composite,
      maxInFlight: spec.maxInFlight,
      stepDown: spec.stepDown === true,
      compat: options.compat === YDB_BEHAVIOUR,
      actions: spec.groups.flatMap((group, g) => group.map((action, a) => ({ action, at: [g, a] as const }))),
      schedule: true,
      dry: spec.dryRun,
    },
    now,
  );
  const status = STATUS[result.code];
  if (status !== 'SUCCESS') return failed(status, spec.uid, result.refusal?.message ?? result.code);
  if (!spec.dryRun) manager.expired.removeTask(spec.uid);
  return spec.dryRun
    ? dryReply(spec, result, composite, now, options)
    : replyOf(manager, spec.uid, result, now);
}

/** Users cannot change Belay's own locks. */
function userTask(manager: LockManager, uid: string): Entry | undefined {
  const entry = manager.task(uid);
  return entry === undefined || isInternal(entry) ? undefined : entry;
}

/** Retries the task's pending actions. */
export function refreshTask(manager: LockManager, uid: string, now: Millis): TaskReply {
  manager.expire(now);
  const entry = userTask(manager, uid);
  if (entry === undefined) return taskNotFound(uid);
  const result = manager.check(entry.id, now);
  const status = STATUS[result.code];
  // Actions stay pending even if their components have been removed, so only this status is an error.
  if (status === 'UNAVAILABLE')
    return { ...viewOf(manager, uid), status, issues: [result.refusal?.message ?? ''] };
  return replyOf(manager, uid, result, now);
}

/** The request for the expired, uncompleted actions of a task that has ended; null if there are none. */
export function expiredTask(manager: LockManager, uid: string, now: Millis): TaskSpec | null {
  manager.expire(now);
  const locks = manager.expired.ofTask(uid, now);
  if (locks[0] === undefined || manager.task(uid) !== undefined) return null;
  const { partial, ...task } = locks[0].task;
  const actions = locks.map(({ action }) => action);
  return { ...task, uid, dryRun: false, groups: partial ? actions.map((action) => [action]) : [actions] };
}

/** The task as last evaluated. */
export function getTask(manager: LockManager, uid: string, now: Millis): TaskReply {
  manager.expire(now);
  return viewOf(manager, uid);
}

/** The task with the current reasons for its pending actions. Grants nothing. */
export function currentTask(manager: LockManager, uid: string, now: Millis): TaskReply {
  manager.expire(now);
  const entry = manager.task(uid);
  // YDB returns the reasons of the last evaluation.
  if (entry === undefined || entry.pending.length === 0 || entry.compat === true) return viewOf(manager, uid);
  const { pending, retryAfter } = currentPending(manager, entry, now);
  const views = [...byId(entry.held).map(performedView), ...pending];
  return { ...base(entry, grouped(views, entry.partial)), retryAfter };
}

/** The current reasons and retry time of the pending actions, from a dry run. */
function currentPending(
  manager: LockManager,
  entry: Entry,
  now: Millis,
): { readonly pending: readonly ActionView[]; readonly retryAfter: Millis | null } {
  const result = manager.check(entry.id, now, { dry: true });
  if (result.code === 'ERROR_TEMP') return { pending: pendingViews(entry), retryAfter: null };
  const refusals = new Map(result.pending.map((p) => [`${p.at}`, p.refusal]));
  const free = refuse('DISALLOW_TEMP', 'AskAgain', 'no longer blocked', [], now);
  const pending = entry.pending.map((p) => ({ ...p, refusal: refusals.get(`${p.at}`) ?? null }));
  const shown = pending.map((p) => (refusals.has(`${p.at}`) ? p : { ...p, refusal: free }));
  return {
    pending: pendingViews({ ...entry, pending: shown }),
    retryAfter: result.granted.length > 0 ? now : result.retryAt,
  };
}

/** The uids of all tasks, or of one owner's, oldest first. */
export function listTasks(manager: LockManager, owner: string, now: Millis): readonly string[] {
  manager.expire(now);
  return [...manager.entries()].flatMap((entry) =>
    owner === '' || entry.owner === owner ? (entry.uid ?? []) : [],
  );
}

/** Deletes the task and releases its locks. */
export function dropTask(
  manager: LockManager,
  uid: string,
  now: Millis,
  options: TaskOptions = {},
): TaskReply {
  manager.expire(now);
  manager.expired.removeTask(uid);
  const entry = userTask(manager, uid);
  if (entry === undefined) return taskNotFound(uid);
  const undone = entry.held.some((p) => p.action.type !== 'lock');
  if (undone && options.tabletsReachable === false)
    return failed(
      'UNAVAILABLE',
      uid,
      'the drain or cordon cannot be reverted now: the service that performs it is unreachable',
    );
  manager.drop(entry.id, now);
  return { ...failed('SUCCESS', uid, ''), issues: [] };
}

export interface CompleteReply extends Pick<TaskReply, 'status' | 'issues' | 'cause'> {
  readonly actions: readonly { readonly id: string; readonly task: string; readonly status: TaskStatus }[];
}

/** A lock id, optionally with the task that must hold it. */
export interface ActionRef {
  readonly id: string;
  readonly task?: string;
  /** Succeed if the action has already expired or been completed. */
  readonly mayHaveEnded?: boolean;
}

/** Releases all of the locks, or none if one is unknown or belongs to another task. */
export function completeActions(
  manager: LockManager,
  asked: readonly (ActionRef | string)[],
  now: Millis,
): CompleteReply {
  manager.expire(now);
  const refs = asked.map((ref): ActionRef => (typeof ref === 'string' ? { id: ref } : ref));
  const ids = refs.map(({ id }) => id);
  const refuse = (status: TaskStatus, issue: string): CompleteReply => ({
    status,
    issues: [issue],
    actions: refs.map(({ id, task = '' }) => ({ id, task, status })),
  });
  if (ids.length === 0) return refuse('BAD_REQUEST', 'Empty actions');
  if (ids.includes(''))
    return refuse(
      'BAD_REQUEST',
      'The action is not granted yet, so it has no id; refresh the task until it is granted, or drop the task',
    );
  const { nextPermission } = manager.lockState();
  const wasIssued = (id: string): boolean => /-p-[1-9]\d*$/.test(id) && numberOf(id) < nextPermission;
  const found = ids.map((id) => manager.permission(id));
  const missing = refs.filter(({ id, task, mayHaveEnded = false }, i) => {
    const entry = manager.entry(found[i]?.entry ?? '');
    if (entry === undefined) return !(mayHaveEnded && wasIssued(id));
    return task !== undefined && task !== (entry.uid ?? entry.id);
  });
  if (missing.length > 0)
    return {
      ...refuse('BAD_REQUEST', `Unknown permission: ${missing.map(refText).join(', ')}`),
      cause: 'NotFound',
    };
  if (new Set(found.flatMap((p) => p?.owner ?? [])).size > 1)
    return refuse('UNSUPPORTED', 'Actions of different owners cannot be completed together');
  const actions = refs.map(({ id, task = '' }) => {
    const entry = manager.entry(manager.permission(id)?.entry ?? '');
    return { id, task: entry?.uid ?? entry?.id ?? task, status: 'SUCCESS' as const };
  });
  for (const id of new Set(ids)) manager.complete(id, now);
  return { status: 'SUCCESS', issues: [], actions };
}

/** Extends all of the locks to `duration` from now, or none if one is no longer held. */
export function extendActions(
  manager: LockManager,
  ids: readonly string[],
  duration: Millis,
  now: Millis,
): TaskStatus {
  manager.expire(now);
  const isHeld = (id: string): boolean => {
    const deadline = manager.permission(id)?.deadline;
    return deadline === null || (deadline !== undefined && deadline > now);
  };
  if (!ids.every(isHeld)) return 'BAD_REQUEST';
  for (const id of ids) manager.extend(id, now + duration, now);
  return 'SUCCESS';
}

/** Drops the pending actions and keeps the locks. A task without locks ends. */
export function withdrawPending(manager: LockManager, uid: string, now: Millis): TaskReply {
  manager.expire(now);
  const entry = userTask(manager, uid);
  if (entry === undefined) return taskNotFound(uid);
  manager.reject(entry.id);
  return manager.task(uid) === undefined
    ? { ...failed('SUCCESS', uid, ''), issues: [] }
    : viewOf(manager, uid);
}

const refText = ({ id, task }: ActionRef): string => (task === undefined ? id : `${id} of task ${task}`);

// ── replies ─────────────────────────────────────────────────────────────────────────────────────────────────────────

/** Lists new locks, then earlier locks, then pending actions. */
function replyOf(manager: LockManager, uid: string, result: LockResult, now: Millis): TaskReply {
  const entry = manager.task(uid) ?? result.entry;
  if (entry === null || entry === undefined) return failed('SUCCESS', uid, '');
  const fresh = new Set(result.granted.map((p) => p.id));
  // The pending actions now wait for the new locks. YDB gives no retry time in this case.
  const partly = result.granted.length > 0 && entry.pending.length > 0 && entry.compat !== true;
  const rest = {
    pending: pendingViews(entry),
    retryAfter: result.granted.length > 0 ? null : result.retryAt,
  };
  const { pending, retryAfter } = partly ? currentPending(manager, entry, now) : rest;
  const views = [
    ...result.granted.map(performedView),
    ...byId(entry.held.filter((p) => !fresh.has(p.id))).map(performedView),
    ...pending,
  ];
  return { ...base(entry, grouped(views, entry.partial)), retryAfter, granted: fresh.size > 0 };
}

function viewOf(manager: LockManager, uid: string): TaskReply {
  const entry = manager.task(uid);
  if (entry === undefined) return taskNotFound(uid);
  const views = [...byId(entry.held).map(performedView), ...pendingViews(entry)];
  return base(entry, grouped(views, entry.partial));
}

function dryReply(
  spec: TaskSpec,
  result: LockResult,
  composite: boolean,
  now: Millis,
  options: TaskOptions,
): TaskReply {
  const { compat = BELAY_BEHAVIOUR } = options;
  const { maxInFlight } = spec;
  const asked = {
    pending: result.pending,
    partial: !composite,
    maxInFlight,
    compat: compat === YDB_BEHAVIOUR,
  };
  const pending = compat.dryRunHidesPending ? [] : pendingViews(asked);
  const views = [...result.granted.map((p) => ({ ...performedView(p), id: null })), ...pending];
  return {
    status: 'SUCCESS',
    issues: result.pending.flatMap((p) => p.refusal?.message ?? []),
    uid: spec.uid,
    groups: grouped(views, !composite),
    retryAfter: result.retryAt,
    createTime: now,
    lastRefreshTime: now,
    entry: null,
  };
}

const base = (entry: Entry, groups: readonly (readonly ActionView[])[]): TaskReply => ({
  status: 'SUCCESS',
  issues: [],
  uid: entry.uid ?? entry.id,
  groups,
  retryAfter: null,
  createTime: entry.createdAt,
  lastRefreshTime: entry.refreshedAt,
  entry,
});

const grouped = (views: readonly ActionView[], partial: boolean): readonly (readonly ActionView[])[] =>
  partial ? views.map((view) => [view]) : views.length === 0 ? [] : [views];

const byId = (held: readonly Permission[]): readonly Permission[] =>
  [...held].sort((a, b) => (a.id < b.id ? -1 : a.id > b.id ? 1 : 0));

const performedView = (p: Permission): ActionView => ({
  action: p.action,
  status: p.progress === undefined ? 'PERFORMED' : 'IN_PROGRESS',
  reason: 'OK',
  details: p.progress === undefined ? '' : `Progress: ${p.progress}%`,
  deadline: p.deadline,
  id: p.id,
  at: p.at,
  refusal: null,
});

/** An unevaluated action is reported as waiting for its own task. */
function pendingViews(
  entry: Pick<Entry, 'pending' | 'partial' | 'maxInFlight' | 'compat'>,
): readonly ActionView[] {
  const { pending, partial, maxInFlight } = entry;
  const silent = compatOf(entry, BELAY_BEHAVIOUR).capUnexplained;
  return pending.map((p) => {
    const view = pendingView(p);
    if (p.refusal !== null || silent) return view;
    if (!partial) return { ...view, details: 'blocked by another action in the same group' };
    if (maxInFlight === 0) return view;
    const details = `queued: the task's limit on concurrent locks is ${maxInFlight}`;
    return { ...view, reason: 'InFlightCap' as const, details };
  });
}

const pendingView = (p: Pending): ActionView => ({
  action: p.action,
  status: 'PENDING',
  reason: p.refusal?.reason ?? null,
  details: p.refusal?.message ?? '',
  deadline: null,
  id: null,
  at: p.at,
  refusal: p.refusal,
});
