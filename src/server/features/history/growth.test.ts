import { expect, test } from 'vitest';
import { makeRng } from '../../../base/rng.ts';
import { dailyGrowth, GROWTH_HOURS } from './growth.ts';

const upTo = (now: number, free: (hour: number) => number | null): number | null =>
  dailyGrowth(Array.from({ length: GROWTH_HOURS }, (_, i) => free(now - GROWTH_HOURS + 1 + i)));

test.each<[string, number, (hour: number) => number | null]>([
  ['steady growth', 24, (h) => 5000 - h],
  ['a nightly import', 50, (h) => 5000 - 50 * Math.floor(h / 24)],
  ['growth with a gap of five hours', 24, (h) => (h > 200 && h < 206 ? null : 5000 - h)],
  ['one restore', 0, (h) => (h < 200 ? 900 : 400)],
  ['an initial sync of three hours', 0, (h) => 900 - 100 * Math.min(3, Math.max(0, h - 200))],
  ['files that are deleted every night', 0, (h) => 900 - 20 * (h % 24)],
  ['a shrinking database', 0, (h) => 900 + h],
])('%s grows by %i a day, whenever it is checked', (_, expected, free) => {
  for (let now = 190; now < 300; now++)
    expect(Math.abs((upTo(now, free) ?? Number.NaN) - expected)).toBeLessThanOrEqual(expected / 4);
});

test('growth is known after seven hours, and forgotten a day after it ends', () => {
  const free = (h: number): number | null => (h < 0 ? null : 900 - Math.min(h, 100));
  expect([5, 6, 100, 124].map((now) => upTo(now, free))).toEqual([null, 24, 24, 0]);
});

test('faster growth is seen after six hours, and a larger disk does not hide growth', () => {
  expect(upTo(206, (h) => 5000 - h - 9 * Math.max(0, h - 200))).toBe(240);
  expect(upTo(230, (h) => (h < 200 ? 900 : 1900) - h)).toBe(24);
});

test('noise of 2 % of the free space never predicts a full volume within a week', () => {
  const rng = makeRng(1);
  for (let i = 0; i < 500; i++) expect(upTo(0, () => 1000 + 20 * rng.next())).toBeLessThan(1000 / 7);
});
