import { expect, test } from 'vitest';
import { ManualClock } from '../../test/support/engine/clock.ts';
import { StoreClock } from './clock.ts';

test("follows the server's time through a local jump and a slow reply", async () => {
  const server = new ManualClock();
  let skew = -60_000;
  const clock = new StoreClock({
    now: () => server.now() + skew,
    monotonic: () => server.now(),
    at: (time, call) => server.at(time - skew, call),
  });
  await clock.align(async () => server.now());
  expect([clock.now(), clock.skew]).toEqual([server.now(), -60_000]);
  skew = 60_000;
  const due = clock.now() + 1_000;
  let rang = 0;
  clock.at(due, () => {
    rang = server.now();
  });
  await clock.align(async () => {
    const time = server.now();
    await server.advance(3_000);
    return time;
  });
  expect([clock.now(), rang]).toEqual([server.now(), due]);
});
