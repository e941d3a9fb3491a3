/** The layout of metric history in the store: blocks of a fixed size, by the minute and by the hour. */
import { DAY, HOUR, MINUTE, type Millis } from '../../../base/units.ts';
import { emptyPeaks, endOf, floorTo, type Grid, mergePeaks, type Peaks } from '../../../protocol/peaks.ts';
import type { MetricBlock, MetricStore } from '../../../store/sql-metrics.ts';

interface Tier {
  readonly name: string;
  readonly step: Millis;
  readonly keep: Millis;
}
export const MINUTES: Tier = { name: 'm', step: MINUTE, keep: 48 * HOUR };
export const HOURS: Tier = { name: 'h', step: HOUR, keep: 35 * DAY };

/** Intervals in a block. Four rows then fill a page of SQLite. */
const BLOCK = 48;

interface Group {
  /** Of the database. */
  readonly uid: string;
  readonly group: string;
}
export interface Series extends Group {
  readonly name: string;
}

/** The member's name follows, so one range of ids has a period of the whole group. */
const prefixOf = ({ uid, group }: Group, { name, step }: Tier, time: Millis): string =>
  `${uid}/${group}/${name}/${String(Math.floor(time / (step * BLOCK))).padStart(7, '0')}/`;

/** Spreads peaks by the minute over the blocks of both tiers. */
export function blocksOf(parts: Iterable<readonly [Series, Peaks]>): readonly MetricBlock[] {
  const blocks = new Map<string, MetricBlock & Peaks>();
  for (const [series, peaks] of parts)
    for (const tier of [MINUTES, HOURS]) {
      const { step, keep } = tier;
      const span = step * BLOCK;
      for (let start = floorTo(peaks.start, span); start < endOf(peaks); start += span) {
        const id = prefixOf(series, tier, start) + series.name;
        const block = blocks.get(id) ?? {
          id,
          expiresAt: start + span + keep,
          ...emptyPeaks({ start, step, count: BLOCK }),
        };
        blocks.set(id, block);
        mergePeaks(block, peaks);
      }
    }
  return [...blocks.values()].filter(({ codes }) => codes.some(Boolean));
}

/** By member. The grid's step is a number of minutes or hours. */
export async function readStored(store: MetricStore, group: Group, grid: Grid): Promise<Map<string, Peaks>> {
  const tier = grid.step % HOUR === 0 ? HOURS : MINUTES;
  const span = tier.step * BLOCK;
  const members = new Map<string, Peaks>();
  const [from, to] = [prefixOf(group, tier, grid.start), prefixOf(group, tier, endOf(grid) - 1 + span)];
  for (const { id, codes } of await store.readBlocks(from, to)) {
    const [block, name = ''] = id.split('/').slice(-2);
    const peaks = members.get(name) ?? emptyPeaks(grid);
    members.set(name, peaks);
    mergePeaks(peaks, { start: Number(block) * span, step: tier.step, count: BLOCK, codes });
  }
  return members;
}
