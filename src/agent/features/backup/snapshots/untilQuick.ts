import type { Millis } from '../../../../base/units.ts';

/** A round that took more than this share of the previous one is the last. */
const ROUND_GAIN = 0.8;

/** Repeats work of which each round leaves only what has arrived during that round. Returns the time of the last round. */
export async function untilQuick(quick: Millis, round: () => Promise<unknown>): Promise<Millis> {
  for (let previous = Number.POSITIVE_INFINITY; ;) {
    const began = performance.now();
    await round();
    const took = performance.now() - began;
    if (took < quick || took > ROUND_GAIN * previous) return took;
    previous = took;
  }
}
