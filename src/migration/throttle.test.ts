import { expect, test } from 'vitest';
import type { Clock } from '../base/clock.ts';
import { Throttle } from './throttle.ts';

const { signal } = new AbortController();

/** Jumps to each timer. */
function jumpingClock(): Clock {
  let time = 0;
  return {
    now: () => time,
    at: (due, call) => {
      time = due;
      queueMicrotask(call);
      return () => {};
    },
  };
}

test('reads follow the limit, and idle time earns no burst', async () => {
  const clock = jumpingClock();
  const throttle = new Throttle(clock, () => 1000);
  clock.at(60_000, () => {});
  for (let batch = 0; batch < 10; batch++) expect(await throttle.pace(500, 99_000, signal)).toBe(true);
  expect(clock.now()).toBe(65_000);
});

test('a wait ends at the deadline, and when the limit is removed', async () => {
  const clock = jumpingClock();
  const throttle = new Throttle(clock, () => (clock.now() < 8_000 ? 1 : undefined));
  expect(await throttle.pace(10 ** 6, 5_000, signal)).toBe(false);
  expect([clock.now(), throttle.isAhead]).toEqual([5_000, true]);
  expect(await throttle.pace(0, 99_000, signal)).toBe(true);
  expect(clock.now()).toBe(8_000);
});
