import { expect, test, vi } from 'vitest';
import { ManualClock } from '../../../../test/support/engine/clock.ts';
import { DAY, HOUR, MINUTE, SECOND } from '../../../base/units.ts';
import { SAMPLE_INTERVAL } from '../../../protocol/sampleInterval.ts';
import { DatabaseSizes } from './databaseSizes.ts';

const TENANTS = Array.from({ length: 5000 }, (_, n) => ({ name: `tenant${n}`, bytes: n }));

test.each([
  [0, 24],
  [3 * SECOND, 5],
  [10 * MINUTE, 2],
])('a measurement that takes %i ms runs %i times in two hours', async (duration, times) => {
  const clock = new ManualClock();
  const measure = vi.fn(async () => {
    clock.jump(duration);
    return TENANTS;
  });
  const sizes = new DatabaseSizes(clock, measure);
  for (const end = clock.now() + 2 * HOUR; clock.now() < end; clock.jump(SAMPLE_INTERVAL))
    await sizes.refresh(DAY);
  expect(measure).toHaveBeenCalledTimes(times);
  expect(sizes.totalBytes).toBe((4999 * 5000) / 2);
  expect(sizes.within(0).map(({ largest }) => largest)).toEqual([TENANTS.slice(-7).reverse()]);
});

test('the size is unknown after a failed measurement, and a hanging one is not repeated', async () => {
  const clock = new ManualClock();
  const measure = vi.fn(async () => TENANTS);
  const sizes = new DatabaseSizes(clock, measure);
  await sizes.refresh(0);
  measure.mockRejectedValueOnce(new Error('refused')).mockReturnValue(new Promise(() => {}));
  for (let i = 0; i < 5; i++) {
    void sizes.refresh(0);
    await clock.advance(MINUTE);
  }
  expect([sizes.totalBytes, measure.mock.calls.length]).toEqual([null, 3]);
});
