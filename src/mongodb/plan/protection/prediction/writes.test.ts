import { expect, test } from 'vitest';
import { DAY, HOUR, MINUTE, type Millis } from '../../../../base/units.ts';
import type { WriteLog } from '../backup/types.ts';
import { countedUntil, reachesBackTo, usualDay, withCount, writesBetween } from './writes.ts';

const count = (since: Millis, until: Millis, entries: number) => ({
  ...{ since, until },
  ...{ entries, oplogBytes: entries, storedBytes: entries },
});

/** One agent counts these entries, each in one hour. */
function logOf(hours: readonly number[], marks: readonly Millis[] = []): WriteLog {
  let [log, total] = [undefined as WriteLog | undefined, 0];
  for (const [index, entries] of hours.entries()) {
    total += entries;
    log = withCount(log, count(0, (index + 1) * HOUR, total), marks, (index + 1) * HOUR);
  }
  return log!;
}

const days = (...totals: readonly number[]): readonly number[] =>
  totals.flatMap((total) => Array<number>(24).fill(total / 24));

test.each([
  ['is unknown for three days', [2400, 2400], undefined],
  ['leaves out the first day', [1e9, 2400, 2400], 2400],
  ['leaves out a later load', [0, 1e9, 2400, 2400], 2400],
  ['includes a weekly job', [0, 16_800, 0, 0, 0, 0, 0, 0, 16_800, 0, 0, 0, 0, 0, 0], 2400],
])('the usual day %s', (_, totals, entries) => {
  expect(usualDay(logOf(days(...totals)))?.entries).toBe(entries);
});

test('the log stays small, and exact at its marks', () => {
  const mark = 40 * DAY + 2 * HOUR;
  const log = logOf([...days(...Array(40).fill(24)), 1, 1e6, ...days(24, 24)], [mark]);
  expect(writesBetween(log, mark, countedUntil(log)).entries).toBe(48);
  expect(log.samples.length).toBeLessThan(22);
});

test('another agent continues the count, and nothing counts twice', () => {
  const first = logOf([100]);
  const total = (next: ReturnType<typeof count>): number =>
    writesBetween(withCount(first, next, [], DAY), 0, DAY).entries;
  expect(total(count(HOUR, 2 * HOUR, 50))).toBe(150);
  expect(total(count(HOUR / 2, 1.5 * HOUR, 50))).toBe(125);
  expect(total(count(MINUTE, HOUR, 90))).toBe(100);
});

test('an uncounted span gets the usual writes, or begins the log again', () => {
  const after = (log: WriteLog): WriteLog => withCount(log, count(4 * DAY, 4 * DAY + 1, 1), [], 5 * DAY);
  expect(writesBetween(after(logOf(days(240, 240, 240))), 0, 5 * DAY).entries).toBe(961);
  expect(reachesBackTo(after(logOf(days(240))), 0)).toBe(false);
});

test('the log of a clock that was ahead begins again', () => {
  expect(countedUntil(withCount(logOf(days(24, 24)), count(HOUR, 2 * HOUR, 1), [], 2 * HOUR))).toBe(2 * HOUR);
});
