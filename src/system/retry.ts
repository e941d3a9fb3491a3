/** Repeats work after an error. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Millis } from '../base/units.ts';

/** The last error is thrown after `attempts` calls, or once `limit` has passed since the first error. */
export type RetryPolicy = ({ readonly attempts: number } | { readonly limit: Millis }) & {
  readonly isTemporary: (error: unknown) => boolean;
  /** The function gets the number of errors so far. */
  readonly pause: Millis | ((failures: number) => Millis);
  /** Called before each pause. */
  readonly onRetry?: (error: unknown) => void;
  /** After an abort, no further call begins, and the signal's reason is thrown. */
  readonly signal?: AbortSignal;
};

export async function retry<T>(policy: RetryPolicy, work: () => Promise<T>): Promise<T> {
  const { isTemporary, pause, onRetry, signal } = policy;
  let failingSince: Millis | undefined;
  for (let failures = 1; ; failures++) {
    signal?.throwIfAborted();
    try {
      return await work();
    } catch (error) {
      signal?.throwIfAborted();
      failingSince ??= performance.now();
      const isLast =
        'attempts' in policy ? failures >= policy.attempts : performance.now() - failingSince > policy.limit;
      if (!isTemporary(error) || isLast) throw error;
      onRetry?.(error);
    }
    await sleep(typeof pause === 'number' ? pause : pause(failures), undefined, { signal }).catch(() => {});
  }
}
