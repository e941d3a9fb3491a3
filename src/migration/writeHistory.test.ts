import { expect, test } from 'vitest';
import { HOUR, MINUTE, type Millis, SECOND } from '../base/units.ts';
import { UNKNOWN_USER } from './feed/types.ts';
import { WriteHistory } from './writeHistory.ts';

function written(times: readonly Millis[], user = 'app'): WriteHistory {
  const history = new WriteHistory(-HOUR);
  for (const time of times) history.record('shop.orders', user, time);
  return history;
}

/** How long after its last write a cutover waits for a client that is not connected. */
function waitAfter(times: readonly Millis[], isIgnored = false): Millis {
  const history = written(times);
  let wait = 0;
  while (Object.keys(history.expectedWrites(times.at(-1)! + wait, () => isIgnored)).length > 0)
    wait += SECOND;
  return wait;
}

const every = (period: Millis, count: number): Millis[] =>
  Array.from({ length: count }, (_, n) => n * period);

test.each([10 * SECOND, MINUTE, 5 * MINUTE])(
  'a write every %d ms is awaited until it is missed',
  (period) => {
    for (const count of [2, 10]) {
      expect(waitAfter(every(period, count))).toBeGreaterThan(period + SECOND);
      expect(waitAfter(every(period, count))).toBeLessThanOrEqual(period + 15 * SECOND);
    }
  },
);

test('a job with several writes in each run has the period of its runs', () => {
  const runs = every(MINUTE, 3).flatMap((start) => [start, start + SECOND, start + 2 * SECOND]);
  expect(waitAfter(runs)).toBeGreaterThan(MINUTE);
});

test('a stopped application is awaited for 15 seconds, however rarely it wrote', () => {
  const irregular = [0, 40, 230, 260, 500].map((seconds) => seconds * SECOND);
  for (const times of [[0], every(500, 100), irregular, every(HOUR, 3)])
    expect(waitAfter(times)).toBe(15 * SECOND);
  expect(waitAfter(every(MINUTE, 3), true)).toBe(15 * SECOND);
});

test('a run that has just started cannot know that the writes have stopped', () => {
  expect(new WriteHistory(0).expectedWrites(10 * SECOND, () => false)).toEqual({ isJustWritten: true });
});

test('the user of a write stays a writer for longer than an unknown one', () => {
  expect([...written([0]).writers(30 * MINUTE)]).toEqual(['app']);
  expect([...written([0], UNKNOWN_USER).writers(2 * MINUTE)]).toEqual([UNKNOWN_USER]);
  expect([...written([0], UNKNOWN_USER).writers(4 * MINUTE)]).toEqual([]);
});
