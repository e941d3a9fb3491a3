import { expect, test } from 'vitest';
import { DAY, HOUR, SECOND } from '../../../../base/units.ts';
import { WriteRateMeter } from './writeRate.ts';

const writes = (entries: number) => ({ entries, oplogBytes: 200 * entries, storedBytes: 50 * entries });

test('the rate appears after a minute, ignores small changes, and forgets a burst', () => {
  const meter = new WriteRateMeter();
  const add = (span: number, amounts: ReturnType<typeof writes>): void => {
    const since = meter.written?.until ?? 0;
    meter.add({ since, until: since + span, ...amounts });
  };
  add(50 * SECOND, writes(500));
  expect(meter.rate).toBeUndefined();
  add(50 * SECOND, writes(500));
  add(10 * SECOND, writes(150));
  expect(meter.rate).toEqual(writes(10));
  add(0, writes(1e6));
  expect(meter.rate?.entries).toBeGreaterThan(9000);
  for (let hour = 0; hour < (4 * DAY) / HOUR; hour++) add(HOUR, writes(36_000));
  expect(meter.rate?.entries).toBeLessThan(13);
});

test('the count covers one unbroken span of the oplog', () => {
  const meter = new WriteRateMeter();
  meter.add({ since: 1, until: 2, ...writes(5) });
  meter.add({ since: 2, until: 4, ...writes(7) });
  expect(meter.written).toEqual({ since: 1, until: 4, ...writes(12) });
  meter.add({ since: 9, until: 10, ...writes(1) });
  expect(meter.written).toEqual({ since: 9, until: 10, ...writes(1) });
});
