/** Time limits. Their timers never keep the process alive. */

import type { Clock } from '../base/clock.ts';
import { type Millis, SECOND } from '../base/units.ts';

export { systemClock } from '../engine/systemClock.ts';

/** The default limit for a response from a server. */
export const OBSERVE_TIMEOUT: Millis = 4 * SECOND;

export class NoResponse extends Error {}

/** Rejects if there is no answer within the limit. */
export function bounded<T>(clock: Clock, answer: Promise<T>, limit: Millis = OBSERVE_TIMEOUT): Promise<T> {
  return new Promise((resolve, reject) => {
    const cancel = clock.at(clock.now() + limit, () =>
      reject(new NoResponse(`no response within ${limit} ms`)),
    );
    answer.then(resolve, reject).finally(cancel);
  });
}

/** The answer, or the signal's reason if there is none `grace` after the abort. */
export function abortable<T>(answer: Promise<T>, signal: AbortSignal, grace: Millis = 0): Promise<T> {
  return new Promise((resolve, reject) => {
    const aborted = (): void => void setTimeout(() => reject(signal.reason), grace).unref();
    if (signal.aborted) aborted();
    else signal.addEventListener('abort', aborted);
    answer.then(resolve, reject).finally(() => signal.removeEventListener('abort', aborted));
  });
}
