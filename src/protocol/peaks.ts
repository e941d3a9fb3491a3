/**
 * The worst value of each metric in each interval, as 16-bit codes. A worse value has a higher code and 0 is unknown, so
 * merging takes the maximum, and can be repeated in any order. Agents send the codes and the store keeps them, so the
 * list of metrics and the scale must not change.
 */
import type { Millis } from '../base/units.ts';
import { SAMPLE_INTERVAL, type Sample } from './monitor.ts';

export const METRICS = [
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
export type Metric = (typeof METRICS)[number];

/** Consecutive intervals. `start` is a multiple of `step`. */
export interface Grid {
  readonly start: Millis;
  readonly step: Millis;
  readonly count: number;
}

export interface Peaks extends Grid {
  /** For each interval, one code per metric. */
  readonly codes: Uint16Array;
}

/** A logarithmic scale from 0.001 to 8 PiB, accurate to 0.04 %. */
const UNIT = 0.001;
const CODES_PER_E = 1500;
const MAX_CODE = 0xffff;

/** Less free space is worse. This function is its own inverse. */
const oriented = (metric: Metric, code: number): number =>
  metric === 'diskFreeBytes' ? MAX_CODE + 1 - code : code;

function encode(sample: Sample, metric: Metric): number {
  const { cacheBytes: used, cacheLimitBytes: limit } = sample;
  const value = metric !== 'cachePercent' ? sample[metric] : used && limit ? (100 * used) / limit : null;
  if (value === null) return 0;
  const code = 1 + Math.round(Math.log1p(Math.max(0, value) / UNIT) * CODES_PER_E);
  return oriented(metric, Math.min(code, MAX_CODE));
}

/** Null is unknown. */
export function valuesOf({ codes, count }: Peaks, metric: Metric): (number | null)[] {
  const offset = METRICS.indexOf(metric);
  return Array.from({ length: count }, (_, i) => {
    const code = codes[i * METRICS.length + offset];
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

export const emptyPeaks = ({ start, step, count }: Grid): Peaks => ({
  start,
  step,
  count,
  codes: new Uint16Array(count * METRICS.length),
});

/** Codes are little-endian, like every platform that Belay runs on. The copy aligns them. */
export const codesFrom = (bytes: Uint8Array): Uint16Array => new Uint16Array(new Uint8Array(bytes).buffer);

/** The target's step must be a multiple of the source's. Intervals outside the target are left out. */
export function mergePeaks(target: Peaks, source: Peaks): void {
  const width = METRICS.length;
  for (let from = 0; from < source.count; from++) {
    const to = Math.floor((source.start + from * source.step - target.start) / target.step);
    if (to < 0 || to >= target.count) continue;
    for (let i = 0; i < width; i++)
      target.codes[to * width + i] = Math.max(
        target.codes[to * width + i] ?? 0,
        source.codes[from * width + i] ?? 0,
      );
  }
}

/** `shift` is added to the times of the samples. */
export function peaksOf(samples: readonly Sample[], grid: Grid, shift: Millis = 0): Peaks {
  const peaks = emptyPeaks(grid);
  samples.forEach((sample, i) => {
    if (sample.at + shift < grid.start) return;
    const codes = Uint16Array.from(METRICS, (metric) => encode(sample, metric));
    // A late sample also counts at the time when it was due, so that it leaves no gap.
    const due = (samples[i - 1]?.at ?? 0) + SAMPLE_INTERVAL;
    for (const at of Math.abs(sample.at - due) < SAMPLE_INTERVAL ? [due, sample.at] : [sample.at])
      mergePeaks(peaks, { start: at + shift, step: SAMPLE_INTERVAL, count: 1, codes });
  });
  return peaks;
}
