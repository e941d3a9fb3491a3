/**
 * Combines the stored history with the samples that the agents hold. A stored interval can be longer than a chart's, so
 * it is used only until the agents' samples begin, and not for times at which the member did not answer.
 */
import { MINUTE, type Millis } from '../../../base/units.ts';
import { emptyPeaks, floorTo, type Grid, mergePeaks, type Peaks, valuesOf } from '../../../protocol/peaks.ts';
import { DETAILS } from './blocks.ts';
import { largestOf, SIZES } from './sizes.ts';

/** The start of the first interval with a value. */
function firstTime({ start, step, metrics, codes }: Peaks): Millis {
  const first = codes.findIndex(Boolean);
  return first < 0 ? Number.POSITIVE_INFINITY : start + Math.floor(first / metrics.length) * step;
}

/** A copy in which the other intervals are unknown. */
function keeping(peaks: Peaks, isKept: (time: Millis, index: number) => boolean): Peaks {
  const { start, step, count, metrics } = peaks;
  const codes = peaks.codes.slice();
  for (let i = 0; i < count; i++)
    if (!isKept(start + i * step, i)) codes.fill(0, i * metrics.length, (i + 1) * metrics.length);
  return { ...peaks, codes };
}

/** For each interval, whether any of the members answered in it. */
function answered(members: readonly Peaks[], { count }: Grid): readonly boolean[] {
  const curves = members.map((peaks) => valuesOf(peaks, 'connections'));
  return Array.from({ length: count }, (_, i) => curves.some((values) => values[i] !== null));
}

/** `basic` and `details` are on the grid. */
export function combineMember(grid: Grid, held?: Peaks, basic?: Peaks, details?: Peaks): Peaks {
  const peaks = emptyPeaks(grid);
  if (held) mergePeaks(peaks, held);
  const heldFrom = firstTime(peaks);
  // The stored minute of a restarted agent's first sample would hide the gap before that sample.
  const basicUntil = grid.step < MINUTE ? floorTo(heldFrom, MINUTE) : Number.POSITIVE_INFINITY;
  if (basic)
    mergePeaks(
      peaks,
      keeping(basic, (time) => time < basicUntil),
    );
  const isUp = answered([peaks], grid);
  const detailsUntil = grid.step < DETAILS.fine.step ? heldFrom : Number.POSITIVE_INFINITY;
  if (details)
    mergePeaks(
      peaks,
      keeping(details, (time, i) => time < detailsUntil && isUp[i] === true),
    );
  return peaks;
}

/** `members` are the results of `combineMember` for the replica set. */
export function combineSizes(
  grid: Grid,
  held: readonly Peaks[],
  stored: readonly Peaks[],
  members: readonly Peaks[],
): Peaks {
  const recent = largestOf(held, grid);
  const until = grid.step < SIZES.step ? firstTime(recent) : Number.POSITIVE_INFINITY;
  const earlier = keeping(largestOf(stored, grid), (time) => time < until);
  const isUp = answered(members, grid);
  return keeping(largestOf([earlier, recent], grid), (_, i) => isUp[i] === true);
}
