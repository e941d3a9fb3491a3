/** The layout of metric history in the store: blocks of a fixed number of intervals, in a fine and a coarse tier. */
import { DAY, HOUR, MINUTE, type Millis } from '../../../base/units.ts';
import {
  BASIC_METRICS,
  DETAIL_METRICS,
  emptyPeaks,
  endOf,
  floorTo,
  type Grid,
  mergePeaks,
  type Peaks,
} from '../../../protocol/peaks.ts';
import type { MetricBlock, MetricStore } from '../../../store/sql-metrics.ts';

export interface Tier {
  readonly name: string;
  readonly step: Millis;
  readonly keep: Millis;
}
export const MINUTES: Tier = { name: 'm', step: MINUTE, keep: 48 * HOUR };
export const HOURS: Tier = { name: 'h', step: HOUR, keep: 35 * DAY };

/** Metrics that are stored together. Other metrics need other tiers, because a block does not name its metrics. */
interface Layout {
  readonly metrics: readonly string[];
  readonly fine: Tier;
  readonly coarse: Tier;
}
const BASIC: Layout = { metrics: BASIC_METRICS, fine: MINUTES, coarse: HOURS };
export const DETAILS: Layout = {
  metrics: DETAIL_METRICS,
  fine: { ...MINUTES, name: 'd5', step: 5 * MINUTE },
  coarse: { ...HOURS, name: 'dh' },
};

/** Intervals in a block. A page of SQLite then holds four basic blocks, or two with details. */
const BLOCK = 48;

export interface Group {
  /** The uid of the database. */
  readonly uid: string;
  readonly group: string;
}
export interface Series extends Group {
  readonly name: string;
}

/** The member's name follows, so one range of ids has a period of the whole group. */
const prefixOf = ({ uid, group }: Group, { name, step }: Tier, time: Millis): string =>
  `${uid}/${group}/${name}/${String(Math.floor(time / (step * BLOCK))).padStart(7, '0')}/`;

/** The id, expiry and intervals of the block that holds this time. */
export function blockAt(series: Series, tier: Tier, time: Millis): Grid & Omit<MetricBlock, 'codes'> {
  const { step, keep } = tier;
  const start = floorTo(time, step * BLOCK);
  const id = prefixOf(series, tier, start) + series.name;
  return { id, expiresAt: start + step * BLOCK + keep, start, step, count: BLOCK };
}

/** Spreads peaks by the minute over the blocks of all tiers. */
export function blocksOf(parts: Iterable<readonly [Series, Peaks]>): readonly MetricBlock[] {
  const blocks = new Map<string, MetricBlock & Peaks>();
  for (const [series, peaks] of parts)
    for (const { metrics, fine, coarse } of [BASIC, DETAILS])
      for (const tier of [fine, coarse])
        for (let time = peaks.start; time < endOf(peaks);) {
          const place = blockAt(series, tier, time);
          const block = blocks.get(place.id) ?? { ...place, ...emptyPeaks(place, metrics) };
          blocks.set(place.id, block);
          mergePeaks(block, peaks);
          time = endOf(block);
        }
  return [...blocks.values()].filter(({ codes }) => codes.some(Boolean));
}

/** The blocks of a tier that overlap the grid, with their members' names. */
export async function readTier(
  store: MetricStore,
  group: Group,
  tier: Tier,
  grid: Grid,
): Promise<readonly (Grid & { readonly name: string; readonly codes: Uint16Array })[]> {
  const span = tier.step * BLOCK;
  const [from, to] = [prefixOf(group, tier, grid.start), prefixOf(group, tier, endOf(grid) - 1 + span)];
  return (await store.readBlocks(from, to)).map(({ id, codes }) => {
    const [block, name = ''] = id.split('/').slice(-2);
    return { name, start: Number(block) * span, step: tier.step, count: BLOCK, codes };
  });
}

/** By member. A stored interval that is longer than the grid's step fills several. */
export async function readStored(
  store: MetricStore,
  group: Group,
  grid: Grid,
  { metrics, fine, coarse }: Layout = BASIC,
): Promise<Map<string, Peaks>> {
  const members = new Map<string, Peaks>();
  for (const block of await readTier(store, group, grid.step % HOUR === 0 ? coarse : fine, grid)) {
    const peaks = members.get(block.name) ?? emptyPeaks(grid, metrics);
    members.set(block.name, peaks);
    mergePeaks(peaks, { ...block, metrics });
  }
  return members;
}
