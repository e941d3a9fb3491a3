import { expect, test } from 'vitest';
import { noisySample } from '../../../../test/support/history.ts';
import { HOUR, MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import {
  BASIC_METRICS,
  DETAIL_METRICS,
  emptyPeaks,
  gridOver,
  mergePeaks,
  type Peaks,
  peaksOf,
  valuesOf,
} from '../../../protocol/peaks.ts';
import { combineMember, combineSizes } from './combine.ts';
import { measuredSizes } from './sizes.ts';

const drawn = (peaks: Peaks, metric: string): string =>
  valuesOf(peaks, metric)
    .map((value) => (value === null ? '.' : 'x'))
    .join('');

function combined(step: Millis, until: Millis, stored: readonly Millis[], held: readonly Millis[]): Peaks {
  const grid = gridOver(0, until, step);
  const samples = (times: readonly Millis[]) => times.map((at) => noisySample(at));
  const read = (storedStep: Millis, metrics: readonly string[]): Peaks => {
    const peaks = emptyPeaks(grid, metrics);
    mergePeaks(peaks, peaksOf(samples(stored), gridOver(0, until, storedStep)));
    return peaks;
  };
  const [basic, details] = [read(MINUTE, BASIC_METRICS), read(5 * MINUTE, DETAIL_METRICS)];
  return combineMember(grid, peaksOf(samples(held), grid), basic, details);
}

test('a gap lasts until the first sample of a restarted agent', () => {
  const peaks = combined(15 * SECOND, 165 * SECOND, [45 * SECOND, 165 * SECOND], [165 * SECOND]);
  expect([drawn(peaks, 'connections'), drawn(peaks, 'primary')]).toEqual(['xxxx.......x', 'xxxx.......x']);
});

test("details reach the agent's first sample, and end in the minute in which the member was lost", () => {
  const minutes = [0, 1, 2, 3, 4, 5, 6].map((minute) => minute * MINUTE + 40 * SECOND);
  expect(drawn(combined(MINUTE, 9 * MINUTE, minutes, minutes.slice(3)), 'primary')).toBe('xxxxxxx...');
  expect(drawn(combined(MINUTE, 9 * MINUTE, minutes, []), 'primary')).toBe('xxxxxxx...');
});

test('a measured size holds until the next measurement, and replaces the stored one', () => {
  const grid = gridOver(0, 5 * MINUTE, MINUTE);
  const size = (name: string, bytes: number, ageMillis: Millis) => ({
    ageMillis,
    largest: [{ name, bytes }],
  });
  const held = measuredSizes([size('shop', 10, 3 * MINUTE), size('logs', 20, MINUTE)], 5 * MINUTE);
  const stored = measuredSizes([size('shop', 30, HOUR)], HOUR);
  const samples = [1, 2, 3, 4, 5].map((minute) => noisySample(minute * MINUTE));
  const sizes = combineSizes(grid, held, stored, [peaksOf(samples, grid)]);
  expect(sizes.metrics.map((name) => [name, valuesOf(sizes, name).map((n) => n && Math.round(n))])).toEqual([
    ['/shop', [null, 30, 10, 10, null, null]],
    ['/logs', [null, null, null, null, 20, 20]],
  ]);
});
