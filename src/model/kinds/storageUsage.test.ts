import { expect, test } from 'vitest';
import { DAY, HOUR } from '../../base/units.ts';
import { nextUsage } from './storageUsage.ts';

test('growth is the mean of the last week, from the second day on', () => {
  let usage = nextUsage(undefined, 1000, 0);
  expect(nextUsage(usage, 5000, HOUR).dailyGrowthBytes).toBeUndefined();
  for (let hour = 1; hour <= 30 * 24; hour++) usage = nextUsage(usage, 9000 + hour, hour * HOUR);
  expect([usage.dailyGrowthBytes, usage.samples.length]).toEqual([24, 8]);
});

test('neither the first backup nor a wrong clock counts as growth', () => {
  expect(nextUsage(nextUsage(undefined, 0, 0), 1000, DAY).dailyGrowthBytes).toBeUndefined();
  expect(nextUsage(nextUsage(undefined, 1, 99 * DAY), 1000, DAY)).toEqual(nextUsage(undefined, 1000, DAY));
});
