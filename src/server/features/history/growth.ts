/** Estimates how fast a volume fills. A single step, such as a restore or a larger disk, and a daily cycle are not growth. */
import type { Bytes } from '../../../base/units.ts';

/** The hours of history that the estimate uses. */
export const GROWTH_HOURS = 96;

type Free = readonly (Bytes | null)[];

/** Bytes per day, or null if too little is known. `hourly` has the least free space of each hour, oldest first. */
export function dailyGrowth(hourly: Free): Bytes | null {
  const free = hourly.toReversed();
  const known = [overHours(free), overDays(free)].filter(Number.isFinite);
  return known.length === 0 ? null : Math.max(0, ...known);
}

/** The slowest of the last three periods of two hours. */
function overHours(free: Free): Bytes {
  const drop = (from: number, to: number): Bytes => (free[from] ?? Number.NaN) - (free[to] ?? Number.NaN);
  const steady = 12 * Math.min(drop(2, 0), drop(4, 2), drop(6, 4));
  const isDaily = drop(30, 24) > drop(6, 0) / 2;
  return isDaily ? Math.min(steady, drop(24, 0)) : steady;
}

/** The slowest of the last three days, except one on which space was added. This finds the growth of a nightly job. */
function overDays(free: Free): Bytes {
  const low = (day: number): Bytes =>
    Math.min(...free.slice(24 * day, 24 * day + 24).filter((bytes) => bytes !== null));
  const drops = [0, 1, 2].map((day) => low(day + 1) - low(day)).filter(Number.isFinite);
  if (drops.length < 3) return Number.NaN;
  const [least = 0, middle = 0] = drops.sort((a, b) => a - b);
  return least < -middle / 4 ? middle : least;
}
