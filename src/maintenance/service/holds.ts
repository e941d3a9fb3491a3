/** The engine's lock requests, and the expiry of locks and requests. */

import type { LockRequest } from '../../base/lock.ts';
import type { Millis } from '../../base/units.ts';
import {
  type Admission,
  admitMember,
  isInternal,
  isSameRequest,
  type LockManager,
} from '../availability/index.ts';
import { PENDING_REQUEST_REFRESH, PENDING_REQUEST_TTL } from './limits.ts';

export function acquireHold(manager: LockManager, request: LockRequest, now: Millis): Admission {
  const known = manager.task(`hold:${request.id}`);
  const fresh =
    known !== undefined && isSameRequest(known, request) && known.refreshedAt + PENDING_REQUEST_REFRESH > now;
  if (fresh) {
    const tried = admitMember(manager, request, now, { dry: true });
    if (tried.kind === 'refused') return tried;
  }
  return admitMember(manager, request, now);
}

/** Includes the requests that wait, unless `granted` is set. */
export function holdIds(manager: LockManager, prefix: string, granted: boolean): readonly string[] {
  return [...manager.entries()]
    .filter((entry) => !granted || entry.held.length > 0)
    .filter((entry) => isInternal(entry) && entry.uid?.startsWith(`hold:${prefix}`))
    .map((entry) => String(entry.uid).slice('hold:'.length));
}

/** Infinite if nothing can expire. */
export function nextSweep(manager: LockManager): Millis {
  const requests = [...manager.entries()].filter((e) => isInternal(e) && e.held.length === 0);
  return Math.min(manager.nextDeadline, ...requests.map((e) => e.refreshedAt + PENDING_REQUEST_TTL));
}

export function sweep(manager: LockManager, now: Millis): void {
  manager.expire(now);
  for (const entry of [...manager.entries()]) {
    const idle =
      isInternal(entry) && entry.held.length === 0 && entry.refreshedAt + PENDING_REQUEST_TTL <= now;
    if (idle) manager.drop(entry.id);
  }
}
