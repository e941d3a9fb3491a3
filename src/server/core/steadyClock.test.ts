import { expect, test } from 'vitest';
import { DAY, HOUR, MINUTE, SECOND } from '../../base/units.ts';
import { steadyClock } from './steadyClock.ts';

function machine() {
  const state = { elapsed: 0, error: 0, suspended: 0, timers: [] as number[], warnings: 0 };
  const realTime = (): number => DAY + state.elapsed + state.suspended;
  const system = {
    now: () => realTime() + state.error,
    monotonic: () => state.elapsed,
    at: (time: number) => {
      state.timers.push(time - system.now());
      return () => {};
    },
  };
  const clock = steadyClock(system, { warn: () => state.warnings++ }, () => state.elapsed + state.suspended);
  return { state, clock, errorOf: () => clock.now() - realTime() };
}

test.each([HOUR, -HOUR])(
  'a clock that is wrong by %i ms for a moment changes no time and no timer',
  (error) => {
    const { state, clock, errorOf } = machine();
    for (let round = 0; round < 3; round++) {
      state.error = error;
      expect(errorOf()).toBe(0);
      state.elapsed += MINUTE;
      clock.at(clock.now() + SECOND, () => {});
      state.error = 0;
      expect(errorOf()).toBe(0);
    }
    expect([state.timers, state.warnings]).toEqual([[SECOND, SECOND, SECOND], 3]);
  },
);

test('a jump that lasts is followed after two minutes, and a small correction at once', () => {
  const { state, errorOf } = machine();
  state.error = SECOND;
  expect(errorOf()).toBe(SECOND);
  state.error = HOUR;
  expect(errorOf()).toBe(SECOND);
  state.elapsed += 2 * MINUTE;
  expect(errorOf()).toBe(HOUR);
});

test('a machine that wakes up has the right time at once', () => {
  const { state, errorOf } = machine();
  state.suspended = HOUR;
  expect([errorOf(), state.warnings]).toEqual([0, 0]);
});
