/** Remembers recently expired locks, so that a client that still refreshes their task can be offered them again. */
import type { Millis } from '../../base/units.ts';
import { EXPIRED_LOCK_TTL, EXPIRED_LOCKS_KEPT } from './limits.ts';
import { type Entry, type ExpiredLock, INTERNAL_PREFIX, type Permission } from './types.ts';

export class ExpiredLocks {
  /** Replaced on every change, so that a change can be detected by reference. */
  all: readonly ExpiredLock[] = [];

  add(entry: Entry, locks: readonly Permission[], now: Millis): void {
    const { uid, owner, description, mode, priority, partial, maxInFlight, stepDown = false } = entry;
    if (uid === null || uid.startsWith(INTERNAL_PREFIX)) return;
    const task = { uid, owner, description, mode, priority, partial, maxInFlight, stepDown };
    const added = locks.map(({ id, action, deadline }) => ({ id, action, expiredAt: deadline ?? now, task }));
    this.all = [...this.all, ...added].filter((lock) => isRecent(lock, now)).slice(-EXPIRED_LOCKS_KEPT);
  }

  ofTask(uid: string, now: Millis): readonly ExpiredLock[] {
    return this.all.filter((lock) => lock.task.uid === uid && isRecent(lock, now));
  }

  removeTask(uid: string): void {
    this.#remove((lock) => lock.task.uid === uid);
  }

  removeLock(id: string): void {
    this.#remove((lock) => lock.id === id);
  }

  #remove(matches: (lock: ExpiredLock) => boolean): void {
    if (this.all.some(matches)) this.all = this.all.filter((lock) => !matches(lock));
  }
}

const isRecent = ({ expiredAt }: ExpiredLock, now: Millis): boolean => now < expiredAt + EXPIRED_LOCK_TTL;
