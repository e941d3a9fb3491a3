import type { Clock } from './clock.ts';
import { BelayError, type RetryClass } from './error.ts';
import type { Millis } from './units.ts';

/** Timeout for one source of an observation. */
export const OBSERVATION_LIMIT: Millis = 4_000;

/** Rejects with `NoAnswer` after `limit`. A late result is dropped. */
export function within<T>(
  clock: Clock,
  limit: Millis,
  what: string,
  promise: Promise<T>,
  retry: RetryClass = 'later',
): Promise<T> {
  return new Promise((resolve, reject) => {
    const cancel = clock.at(clock.now() + limit, () =>
      reject(new BelayError('NoAnswer', `${what}: no response within ${limit / 1000} s`, { retry })),
    );
    promise.then(resolve, reject).finally(cancel);
  });
}
