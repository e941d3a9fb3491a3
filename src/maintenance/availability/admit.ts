/**
 * Belay's own locks. A restart, step-down, upgrade or removal of a member requests a lock like a user's task, and
 * waits for the same reasons.
 */

import type { LockRequest } from '../../base/lock.ts';
import type { Millis } from '../../base/units.ts';
import type { LockManager } from './lockManager.ts';
import type { LockResult, RequestInput } from './requests.ts';
import { resolve } from './resolve.ts';
import { refuse } from './rules/context.ts';
import { type Action, type Entry, INTERNAL_PREFIX, type Permission, type Refusal } from './types.ts';

const MAKER = Symbol('maintenance service');

/** Proof that a member may be stopped. Only this module can create one. */
export class Grant {
  readonly id: string;
  readonly node: string;
  readonly deadline: Millis;

  constructor(maker: symbol, permission: Permission, node: string) {
    if (maker !== MAKER) throw new TypeError('only the maintenance service grants');
    this.id = permission.id;
    this.node = node;
    this.deadline = permission.deadline ?? Number.POSITIVE_INFINITY;
  }

  /** False from the deadline on. */
  holdsAt(now: Millis): boolean {
    return now < this.deadline;
  }
}

export type Admission =
  | { readonly kind: 'granted'; readonly grant: Grant }
  /** The request stays queued ahead of lower priorities as long as it is repeated. */
  | { readonly kind: 'refused'; readonly refusal: Refusal; readonly retryAt: Millis };

/** The node key of a managed member. */
export const memberKey = (namespace: string, member: string): string => `${namespace}/${member}`;

/** The owner of Belay's own locks. */
export const ENGINE_OWNER = 'belay';
const uidOf = (id: string): string => `${INTERNAL_PREFIX}${id}`;

/** The entry is Belay's own request, not a user's task. */
export const isInternal = (entry: Entry): boolean => entry.uid?.startsWith(INTERNAL_PREFIX) === true;

/** Locks one member. Repeating a granted request returns its lock; a pending one is retried. `dry` changes nothing. */
export function admitMember(
  manager: LockManager,
  request: LockRequest,
  now: Millis,
  options: { readonly dry?: boolean } = {},
): Admission {
  manager.expire(now);
  const uid = uidOf(request.id);
  const known = manager.task(uid);
  const held = known?.held.find(
    (p) => p.action.scope.kind === 'node' && p.action.scope.node === request.node,
  );
  if (held !== undefined) return { kind: 'granted', grant: new Grant(MAKER, held, request.node) };
  const dry = options.dry === true;
  // A different priority, mode or member replaces the pending request.
  if (known !== undefined && !isSameRequest(known, request) && !dry) manager.drop(known.id);
  const waiting = manager.task(uid);
  const result =
    waiting === undefined
      ? manager.request(requestOf(request, uid, dry), now)
      : manager.check(waiting.id, now, { dry });
  return admissionOf(manager, request, result, now);
}

/** The database and purpose of Belay's own request; null for a user's task. */
export const holdOf = (entry: Entry): Entry['hold'] | null => (isInternal(entry) ? entry.hold : null);

/** The entry has the request's priority, mode and member. */
export const isSameRequest = (entry: Entry, request: LockRequest): boolean =>
  entry.priority === request.priority &&
  entry.mode === request.mode &&
  entry.stallsWrites === request.stallsWrites &&
  entry.pending.every(({ action }) => action.scope.kind === 'node' && action.scope.node === request.node);

const lockOf = ({ node, duration }: LockRequest): Action => ({
  type: 'lock',
  scope: { kind: 'node', node },
  duration,
});

const requestOf = (request: LockRequest, uid: string, dry: boolean): RequestInput => ({
  uid,
  owner: ENGINE_OWNER,
  description: `${request.holder}: ${request.why}`,
  hold: { holder: request.holder, why: request.why },
  mode: request.mode,
  priority: request.priority,
  ...(request.stallsWrites && { stallsWrites: true }),
  partial: true,
  actions: [{ action: lockOf(request), at: [0, 0] }],
  schedule: true,
  dry,
});

function admissionOf(manager: LockManager, request: LockRequest, result: LockResult, now: Millis): Admission {
  const [granted] = result.granted;
  if (granted !== undefined) return { kind: 'granted', grant: new Grant(MAKER, granted, request.node) };
  const refusal = result.refusal ?? unknownMember(manager, request);
  return { kind: 'refused', refusal, retryAt: result.retryAt ?? now };
}

function unknownMember(manager: LockManager, request: LockRequest): Refusal {
  const target = resolve(manager.fleet, lockOf(request));
  if (target.kind === 'none') return target.refusal;
  return refuse('DISALLOW_TEMP', 'Locked', `${request.node} cannot be locked now`);
}

/** Releases the lock or drops the pending request, if there is one. */
export function releaseMember(manager: LockManager, id: string): void {
  const entry = manager.task(uidOf(id));
  if (entry !== undefined) manager.drop(entry.id);
}
