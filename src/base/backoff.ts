import type { Millis } from './units.ts';

/** The delay before attempt `failures + 1`. */
export function backoff(failures: number, first: Millis, cap: Millis): Millis {
  return Math.min(cap, first * 2 ** Math.min(failures - 1, 20));
}
