import { expect, test } from 'vitest';
import { timestampAt } from '../collections/oplog/timestamp.ts';
import { Lag } from './lag.ts';

/** A round that has read the feed to its end. The times are the source's, in seconds. */
const round = (committed: number, acknowledged: number) => ({
  position: { kind: 'oplog', history: '1', time: String(timestampAt(committed * 1000)) } as const,
  lastWrite: timestampAt(acknowledged * 1000),
  lagMillis: 0,
  reachedEnd: true,
});

test('a write on its way to the majority is no lag, also after a long pause', () => {
  const lag = new Lag(0);
  lag.record(round(100, 100), 0);
  lag.record(round(100, 109), 9_000);
  expect(lag).toMatchObject({ followedUntil: 9_000, lacksMajority: false });
  lag.record(round(109, 110), 9_500);
  expect(lag).toMatchObject({ followedUntil: 9_500, lacksMajority: false });
});

test('the lag grows from the first write that no majority has, and ends when it has them', () => {
  const lag = new Lag(0);
  lag.record(round(100, 100), 0);
  lag.record(round(100, 101), 1_000);
  lag.record(round(100, 190), 90_000);
  expect(lag).toMatchObject({ followedUntil: 1_000, lacksMajority: true });
  lag.record(round(191, 191), 91_000);
  expect(lag).toMatchObject({ followedUntil: 91_000, lacksMajority: false });
});

test('a run that starts during a stall is behind at once', () => {
  const lag = new Lag(500_000);
  lag.record(round(100, 190), 500_000);
  expect(lag).toMatchObject({ followedUntil: 410_000, lacksMajority: true });
});
