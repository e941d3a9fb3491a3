/**
 * Pending actions block lower priorities only while their task is refreshed. A task that misses its refresh deadline
 * is stale until the next refresh. Held locks are not affected.
 */
import type { Millis } from '../../base/units.ts';
import { DEFAULT_RETRY, STALE_AFTER } from './limits.ts';
import type { Entry } from './types.ts';

/** The refresh deadline. Entries stored by older versions have none. */
export const refreshDeadline = ({ askBy, refreshedAt }: Pick<Entry, 'askBy' | 'refreshedAt'>): Millis =>
  askBy ?? refreshedAt + DEFAULT_RETRY + STALE_AFTER;

/** Records a refresh that returned this retry time. */
export function withRefresh<T extends Pick<Entry, 'stale'>>(
  entry: T,
  retryAt: Millis,
): T & { askBy: Millis } {
  const { stale: _, ...rest } = entry;
  return { ...(rest as T), askBy: retryAt + STALE_AFTER };
}

/** Gives the owner time to refresh after one of the task's locks has ended. */
export function withGracePeriod(entry: Entry, at: Millis): Entry {
  return entry.pending.length === 0
    ? entry
    : { ...entry, askBy: Math.max(refreshDeadline(entry), at + STALE_AFTER) };
}

/** When the entry becomes stale; infinite if it holds a lock, has nothing pending or is already stale. */
export const staleAt = (entry: Entry): Millis =>
  entry.pending.length === 0 || entry.held.length > 0 || entry.stale === true
    ? Number.POSITIVE_INFINITY
    : refreshDeadline(entry);
