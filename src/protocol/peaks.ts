/**
 * The worst value of each metric in each interval, as 16-bit codes. A worse value has a higher code and 0 is unknown, so
 * merging takes the maximum, and can be repeated in any order. Agents send the codes and the store keeps them, so the
 * lists of metrics and the scale must not change.
 */
import type { Millis } from '../base/units.ts';
import type { Sample } from './monitor.ts';
import { SAMPLE_INTERVAL } from './sampleInterval.ts';

/** Agents without the feature `metricDetails` send only these. */
export const BASIC_METRICS = [
  'operationsPerSecond',
  'connections',
  'readLatencyMillis',
  'writeLatencyMillis',
  'cpuPercent',
  'memoryBytes',
  'cachePercent',
  'lagSeconds',
  'diskFreeBytes',
] as const;

export const DETAIL_METRICS = [
  'insertsPerSecond',
  'queriesPerSecond',
  'updatesPerSecond',
  'deletesPerSecond',
  'getMoresPerSecond',
  'commandsPerSecond',
  'queuedReads',
  'queuedWrites',
  'scannedPerReturned',
  'diskReadBytesPerSecond',
  'diskWriteBytesPerSecond',
  'dirtyCachePercent',
  'connectionLimit',
  'diskTotalBytes',
  'oplogWindowSeconds',
  'dataBytes',
  'primary',
] as const;

export const METRICS = [...BASIC_METRICS, ...DETAIL_METRICS] as const;
export type Metric = (typeof METRICS)[number];

/** Consecutive intervals. `start` is a multiple of `step`. */
export interface Grid {
  readonly start: Millis;
  readonly step: Millis;
  readonly count: number;
}

export interface Peaks extends Grid {
  readonly metrics: readonly string[];
  /** For each interval, one code per metric. */
  readonly codes: Uint16Array;
}

/** A logarithmic scale from 0.001 to 8 PiB, accurate to 0.04 %. */
const UNIT = 0.001;
const CODES_PER_E = 1500;
const MAX_CODE = 0xffff;

const LOWER_IS_WORSE: ReadonlySet<string> = new Set<Metric>([
  'diskFreeBytes',
  'diskTotalBytes',
  'connectionLimit',
  'oplogWindowSeconds',
]);

/** This function is its own inverse. */
const oriented = (metric: string, code: number): number =>
  LOWER_IS_WORSE.has(metric) ? MAX_CODE + 1 - code : code;

export const encode = (value: number): number =>
  Math.min(MAX_CODE, 1 + Math.round(Math.log1p(Math.max(0, value) / UNIT) * CODES_PER_E));

/** A newer control plane may ask for a metric that samples do not have. */
function codeOf(sample: Sample, metric: string): number {
  const { cacheBytes: used, cacheLimitBytes: limit } = sample;
  const value =
    metric !== 'cachePercent' ? sample[metric as keyof Sample] : used && limit ? (100 * used) / limit : null;
  return typeof value === 'number' ? oriented(metric, encode(value)) : 0;
}

/** Null is unknown. */
export function valuesOf({ codes, count, metrics }: Peaks, metric: string): (number | null)[] {
  const offset = metrics.indexOf(metric);
  return Array.from({ length: count }, (_, i) => {
    const code = offset >= 0 && codes[i * metrics.length + offset];
    return code ? Math.expm1((oriented(metric, code) - 1) / CODES_PER_E) * UNIT : null;
  });
}

export const floorTo = (time: Millis, step: Millis): Millis => Math.floor(time / step) * step;
export const endOf = ({ start, step, count }: Grid): Millis => start + step * count;

/** The intervals that hold both times and those between. */
export function gridOver(since: Millis, until: Millis, step: Millis): Grid {
  const start = floorTo(since, step);
  return { start, step, count: Math.max(0, Math.floor((until - start) / step) + 1) };
}

export const emptyPeaks = ({ start, step, count }: Grid, metrics: readonly string[] = METRICS): Peaks => ({
  start,
  step,
  count,
  metrics,
  codes: new Uint16Array(count * metrics.length),
});

/** Codes are little-endian, like every platform that Belay runs on. The copy aligns them. */
export const codesFrom = (bytes: Uint8Array): Uint16Array => new Uint16Array(new Uint8Array(bytes).buffer);

/** Merges each interval into all that it overlaps. Intervals and metrics that the target lacks are left out. */
export function mergePeaks(target: Peaks, source: Peaks): void {
  const { metrics, codes } = target;
  const columns = metrics === source.metrics ? null : metrics.map((metric) => source.metrics.indexOf(metric));
  for (let from = 0; from < source.count; from++) {
    const offset = source.start + from * source.step - target.start;
    const end = Math.min(target.count, (offset + source.step) / target.step);
    for (let to = Math.max(0, Math.floor(offset / target.step)); to < end; to++)
      for (let i = 0; i < metrics.length; i++) {
        const column = columns?.[i] ?? i;
        const code = column < 0 ? 0 : (source.codes[from * source.metrics.length + column] ?? 0);
        codes[to * metrics.length + i] = Math.max(codes[to * metrics.length + i] ?? 0, code);
      }
  }
}

/** `shift` is added to the times of the samples. */
export function peaksOf(
  samples: readonly Sample[],
  grid: Grid,
  shift: Millis = 0,
  metrics: readonly string[] = METRICS,
): Peaks {
  const peaks = emptyPeaks(grid, metrics);
  samples.forEach((sample, i) => {
    if (sample.at + shift < grid.start) return;
    const codes = Uint16Array.from(metrics, (metric) => codeOf(sample, metric));
    // A late sample also counts at the time when it was due, so that it leaves no gap.
    const due = (samples[i - 1]?.at ?? 0) + SAMPLE_INTERVAL;
    for (const at of Math.abs(sample.at - due) < SAMPLE_INTERVAL ? [due, sample.at] : [sample.at])
      mergePeaks(peaks, { start: Math.floor(at + shift), step: 1, count: 1, metrics, codes });
  });
  return peaks;
}
