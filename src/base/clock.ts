import type { Millis } from './units.ts';

/** Injected so that tests and the deterministic simulation control time. */
export interface Clock {
  now(): Millis;
  /** Calls once at or just after `time` and returns a cancel function. Timers do not keep the process alive. */
  at(time: Millis, call: () => void): () => void;
  /** Monotonic time, for durations. Defaults to `now`. */
  monotonic?(): Millis;
}

/** The part of an AbortSignal that `pause` needs. Pure modules have no types of the runtime. */
type Signal = Record<'addEventListener' | 'removeEventListener', (type: 'abort', call: () => void) => void>;

/** Ends early, without an error, if the signal aborts. */
export const pause = (clock: Clock, duration: Millis, signal?: Signal): Promise<void> =>
  new Promise((resolve) => {
    const abort = (): void => {
      cancel();
      resolve();
    };
    signal?.addEventListener('abort', abort);
    const cancel = clock.at(clock.now() + duration, () => {
      signal?.removeEventListener('abort', abort);
      resolve();
    });
  });

export const monotonicNow = (clock: Clock): Millis => clock.monotonic?.() ?? clock.now();

/** Calls `work` an `interval` after its last call has ended, until the returned function is called. */
export function repeat(clock: Clock, interval: Millis, work: () => void | Promise<void>): () => void {
  let stopped = false;
  const run = async (): Promise<void> => {
    const running = work();
    if (running !== undefined) await running;
    if (!stopped) cancel = clock.at(clock.now() + interval, run);
  };
  let cancel = clock.at(clock.now() + interval, run);
  return () => {
    stopped = true;
    cancel();
  };
}

/** A clock that shows an earlier time is wrong, because Belay did not exist yet. */
export const EARLIEST_TIME: Millis = Date.UTC(2026, 0, 1);

/** Whether a wait of at most `longest` is still running. An end that lies further ahead was set before the clock was put back. */
export const isWaiting = (until: Millis, now: Millis, longest: Millis): boolean =>
  now < until && (until - now <= longest || until === Number.POSITIVE_INFINITY);
