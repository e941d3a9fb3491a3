/**
 * The history of the largest databases of a replica set. A block has a fixed number of databases, so its
 * size does not depend on how many exist or come and go.
 */
import { HOUR, type Millis } from '../../../base/units.ts';
import { LARGEST_DATABASES, type SizeMeasurement } from '../../../protocol/monitor.ts';
import { codesFrom, emptyPeaks, encode, type Grid, mergePeaks, type Peaks } from '../../../protocol/peaks.ts';
import type { MetricBlock, MetricStore } from '../../../store/sql-metrics.ts';
import { blockAt, type Group, HOURS, readTier, type Tier } from './blocks.ts';

/** Sizes change slowly. By the hour, a member's history could exceed 250 KiB on PostgreSQL. */
export const SIZES: Tier = { ...HOURS, name: 's', step: 3 * HOUR };

/** A database's name has no slash, and no metric begins with one. */
const metricOf = (name: string): string => `/${name}`;
export const databaseOf = (metric: string): string => metric.slice(1);

/** One part for each measurement, which lasts until the next one, or through `now`. */
export const measuredSizes = (measurements: readonly SizeMeasurement[], now: Millis): readonly Peaks[] =>
  measurements.map(({ ageMillis, largest }, i) => ({
    start: now - ageMillis,
    step: Math.max(1, ageMillis - (measurements[i + 1]?.ageMillis ?? -1)),
    count: 1,
    metrics: largest.map(({ name }) => metricOf(name)),
    codes: Uint16Array.from(largest, ({ bytes }) => encode(bytes)),
  }));

/** Merges the parts, and keeps the databases that were largest within the grid, largest first. */
export function largestOf(parts: readonly Peaks[], grid: Grid): Peaks {
  const names = [...new Set(parts.flatMap(({ metrics }) => metrics))].sort();
  const highest = emptyPeaks({ start: grid.start, step: grid.step * grid.count, count: 1 }, names);
  for (const part of parts) mergePeaks(highest, part);
  const kept = names
    .map((name, i) => ({ name, code: highest.codes[i] ?? 0 }))
    .filter(({ code }) => code > 0)
    .sort((a, b) => b.code - a.code)
    .slice(0, LARGEST_DATABASES)
    .map(({ name }) => name);
  const largest = emptyPeaks(grid, kept);
  for (const part of parts) mergePeaks(largest, part);
  return largest;
}

/** A block is the number of databases, their codes, and their names in UTF-8, padded with NUL. */
function pack({ metrics, codes }: Peaks): Uint16Array {
  const names = metrics.join('');
  const padded = Buffer.from(Buffer.byteLength(names) % 2 === 0 ? names : `${names}\0`);
  return Uint16Array.of(metrics.length, ...codes, ...codesFrom(padded));
}

function unpack({ start, step, count }: Grid, block: Uint16Array): Peaks {
  const end = 1 + (block[0] ?? 0) * count;
  const metrics =
    Buffer.from(block.slice(end).buffer)
      .toString()
      .match(/\/[^/\0]*/g) ?? [];
  return { start, step, count, metrics, codes: block.subarray(1, end) };
}

/** Blocks with the sizes that members have at this time. The members of a group share a block. */
export function sizeBlocksOf(
  members: readonly (Group & Pick<SizeMeasurement, 'largest'>)[],
  now: Millis,
): readonly MetricBlock[] {
  const placed = members
    .filter(({ largest }) => largest.length > 0)
    .map(({ uid, group, largest }) => ({ largest, place: blockAt({ uid, group, name: '' }, SIZES, now) }));
  return [...Map.groupBy(placed, ({ place }) => place.id).values()].map((same) => {
    const { place } = same[0]!;
    const parts = same.flatMap(({ largest }) => measuredSizes([{ ageMillis: 0, largest }], now));
    return {
      id: place.id,
      expiresAt: place.expiresAt,
      codes: pack(largestOf(parts, place)),
      merge: (stored) => pack(largestOf([...parts, unpack(place, stored)], place)),
    };
  });
}

export const readStoredSizes = async (
  store: MetricStore,
  group: Group,
  grid: Grid,
): Promise<readonly Peaks[]> =>
  (await readTier(store, group, SIZES, grid)).map((block) => unpack(block, block.codes));
