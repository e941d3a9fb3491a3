import { expect, test } from 'vitest';
import { DAY } from '../../base/units.ts';
import { MAX_LOG_LINES } from '../../protocol/monitor.ts';
import { lastWindow, type ReadLog, readWindow } from './logPeriod.ts';

const lineAt = (time: number, n: number): string =>
  JSON.stringify({ t: { $date: new Date(time).toISOString() }, n });

/** A quiet day, 20,000 lines in four seconds, 2,500 in one millisecond, and a quiet hour. */
const TIMES = [
  ...Array.from({ length: 100 }, (_, i) => (i * DAY) / 100),
  ...Array.from({ length: 20_000 }, (_, i) => DAY + Math.floor(i / 5)),
  ...Array.from({ length: 2500 }, () => DAY + 5000),
  ...Array.from({ length: 60 }, (_, i) => DAY + 60_000 * (i + 1)),
];
const LINES = TIMES.map(lineAt);

async function readBackwards(since: number, until: number | undefined, enough: number) {
  let linesRead = 0;
  const read: ReadLog = async ({ tail, cursor, ...range }) => {
    const from = tail
      ? LINES.length - tail
      : Number(cursor ?? TIMES.filter((time) => time < range.since!).length);
    const end = TIMES.filter((time) => time <= (range.until ?? Infinity)).length;
    const to = Math.min(end, from + MAX_LOG_LINES);
    linesRead += to - from;
    return { lines: LINES.slice(from, to), cursor: String(to), more: to < end, gap: false };
  };
  let found: readonly string[] = [];
  for (let window = await lastWindow(read, until); window.until >= since && found.length < enough;) {
    const { lines, next } = await readWindow(read, since, window);
    [found, window] = [[...lines, ...found], next];
  }
  return { found, linesRead };
}

test('a period is read from its end, with each line once and in order', async () => {
  expect((await readBackwards(0, undefined, Infinity)).found).toEqual(LINES);
  const [since, until] = [DAY + 1000, DAY + 2000];
  const within = LINES.filter((_, i) => TIMES[i]! >= since && TIMES[i]! <= until);
  expect((await readBackwards(since, until, Infinity)).found).toEqual(within);
});

test('the newest lines of a period need only a few pages', async () => {
  const { found, linesRead } = await readBackwards(0, DAY + 3999, 300);
  expect(found.at(-1)).toBe(LINES[20_099]);
  expect(linesRead).toBeLessThan(4 * MAX_LOG_LINES);
});
