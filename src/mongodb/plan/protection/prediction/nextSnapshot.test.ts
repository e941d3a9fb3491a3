import { expect, test } from 'vitest';
import { DAY, HOUR, MINUTE } from '../../../../base/units.ts';
import { nextSnapshot, type SnapshotFacts, usualInterval } from './nextSnapshot.ts';

const perDay = (amount: number) => ({ amount: 0, perDay: amount });

/** A snapshot has just been taken at night, and its restore takes an hour. */
const FRESH: SnapshotFacts = {
  ...{ now: 0, night: DAY, scheduledAt: 0, countedUntil: 0, window: 14 * DAY, filesMillis: HOUR },
  ...{ obstacle: null, failedNight: null, limit: null },
  ...{ replay: perDay(0), reading: perDay(0), oplogShare: perDay(0) },
};
const limit = (maxMillis: number) => ({ maxMillis, snapshotMillis: 59 * MINUTE, lastEndedAt: 0 });

test.each<[string, Partial<SnapshotFacts>, number, string]>([
  ['no writes', {}, 7, 'Age'],
  ['a short window', { window: 3 * DAY }, 3, 'Age'],
  ['a snapshot from the future', { scheduledAt: 30 * DAY }, 1, 'Age'],
  ['a long replay', { replay: perDay(25 * MINUTE) }, 2, 'Replay'],
  ['a replay that is most of a short restore', { filesMillis: 1000, replay: perDay(15_000) }, 7, 'Age'],
  ['a slow read of the oplog', { reading: perDay(MINUTE) }, 3, 'CollectionRestore'],
  ['a short oplog', { oplogShare: perDay(0.15) }, 5, 'Seeding'],
  ['a break', { obstacle: 'Break' }, 1, 'Break'],
  ['a failed proof', { failedNight: 0 }, 0, 'Unproven'],
  ['a generous limit', { replay: perDay(HOUR), limit: limit(6 * HOUR) }, 4, 'RestoreTime'],
  ['a tight limit', { replay: perDay(4 * HOUR), limit: limit(2 * HOUR) }, 5 / 24, 'RestoreTime'],
  ['a limit below the download', { limit: limit(MINUTE) }, 7, 'Age'],
])('with %s, the next snapshot is due after the right time', (_, change, days, reason) => {
  expect(nextSnapshot({ ...FRESH, ...change })).toEqual({ at: expect.closeTo(days * DAY), reason });
});

test('a night that was missed is due now, or becomes a proof', () => {
  expect(nextSnapshot({ ...FRESH, now: 3.5 * DAY }).at).toBe(7 * DAY);
  expect(nextSnapshot({ ...FRESH, now: 20.5 * DAY }).at).toBe(20 * DAY);
});

test('snapshots for a limit leave a pause as long as one of them', () => {
  const replay = { amount: DAY, perDay: HOUR };
  expect(nextSnapshot({ ...FRESH, replay, limit: limit(2 * HOUR) }).at).toBe(59 * MINUTE);
});

test('the usual interval disregards what has happened since the last snapshot', () => {
  const facts = { ...FRESH, obstacle: 'Break', replay: { amount: DAY, perDay: 15 * MINUTE } } as const;
  expect([usualInterval(facts, true), usualInterval(facts, false)]).toEqual([4 * DAY, DAY]);
});
