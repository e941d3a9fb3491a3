import type { Millis } from './units.ts';

/** Injected so that tests and the deterministic simulation control time. */
export interface Clock {
  now(): Millis;
  /** Calls once at or just after `time` and returns a cancel function. Timers do not keep the process alive. */
  at(time: Millis, call: () => void): () => void;
  /** Monotonic time, for durations. Defaults to `now`. */
  monotonic?(): Millis;
}

export const pause = (clock: Clock, duration: Millis): Promise<void> =>
  new Promise((resolve) => clock.at(clock.now() + duration, resolve));
