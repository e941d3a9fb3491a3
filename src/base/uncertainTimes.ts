/**
 * Periods in which oplog timestamps were not the time of day. MongoDB's cluster time never goes back, so after a clock was
 * wrong, timestamps still order the writes, but do not tell when they happened.
 */
import { type Millis, SECOND } from './units.ts';

/** Clocks that differ by less than this count as correct. */
export const CLOCK_TOLERANCE: Millis = 10 * SECOND;

/** The times between `from` and `to` are uncertain. These two are not. */
export interface Period {
  readonly from: Millis;
  readonly to: Millis;
}

export const periodAround = (periods: readonly Period[], time: Millis): Period | undefined =>
  periods.find(({ from, to }) => from < time && time < to);

/** Sorts the periods, and joins those that overlap or touch. */
export function joinPeriods(periods: readonly Period[]): readonly Period[] {
  const joined: Period[] = [];
  for (const { from, to } of periods.toSorted((a, b) => a.from - b.from)) {
    const last = joined.at(-1);
    if (last === undefined || from > last.to) joined.push({ from, to });
    else joined[joined.length - 1] = { from: last.from, to: Math.max(last.to, to) };
  }
  return joined;
}
