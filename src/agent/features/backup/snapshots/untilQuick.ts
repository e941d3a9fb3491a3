import type { Millis } from '../../../../base/units.ts';

/** A round that took more than this share of the previous round's time is the last, because further rounds would gain little. */
const ROUND_GAIN = 0.8;

/**
 * Repeats work that catches up with a running server, such as a flush of its files, until a round takes less than `quick`.
 * The server keeps writing during a round, so the next round has only those writes to handle, and is usually shorter.
 * Returns the duration of the last round, which estimates how long the same work would take during a hold.
 */
export async function untilQuick(quick: Millis, round: () => Promise<unknown>): Promise<Millis> {
  for (let previous = Number.POSITIVE_INFINITY; ;) {
    const began = performance.now();
    await round();
    const took = performance.now() - began;
    if (took < quick || took > ROUND_GAIN * previous) return took;
    previous = took;
  }
}
