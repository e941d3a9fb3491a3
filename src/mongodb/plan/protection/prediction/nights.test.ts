import { expect, test } from 'vitest';
import { NIGHTLY, Nights } from '../../../../../test/support/plan/nights.ts';
import { OUTAGE, PASSED } from '../../../../../test/support/plan/proving.ts';
import { DAY, GIB, HOUR, MINUTE } from '../../../../base/units.ts';
import { restoreMillisAt } from '../../../../model/display/predictionText.ts';
import { offeredTimes } from '../../preview/lostTime.ts';
import { timeOf } from '../backup/catalog/restorePoints.ts';
import { creationSteps } from '../backup/catalog/schedules.ts';
import { backupSummary } from '../backup/status.ts';
import { predictedProblems, predictions } from './status.ts';

const warningsOf = (db: Nights): readonly string[] =>
  predictedProblems(db.scene(), predictions(db.scene())).map(({ message }) => message);

/** Begins the third night, whose proof has not run yet. */
function inThirdNight(): Nights {
  const db = new Nights();
  expect(db.nights(2)).toBe('..');
  db.untilNight();
  return db;
}

test('a quiet database takes a snapshot each week, and keeps three for two weeks', () => {
  const db = new Nights();
  const expected = db.next;
  expect(db.nights(7)).toBe('......S');
  expect(expected).toMatchObject({ reason: 'Age' });
  expect(Math.max(...db.taken.keys()) - timeOf(expected?.at)).toBeLessThan(5 * MINUTE);
  expect(db.nights(22)).toBe('......S......S......S.');
  expect([db.backups.length, db.problems]).toEqual([3, []]);
  const { lastSuccessful, schedules } = backupSummary(db.scene(), db.plan()).backup ?? {};
  expect(db.now - timeOf(lastSuccessful?.provenUntil)).toBeLessThan(MINUTE);
  expect(schedules?.[0]?.provenUntil).toBe(lastSuccessful?.provenUntil);
  const [{ monthly, nightly } = {}] = predictions(db.scene());
  expect([monthly?.uploadedBytes, nightly?.uploadedBytes]).toEqual([73e6, 73e6]);
});

test('a clock that jumps a year ahead expires no more than with nightly snapshots', () => {
  const db = new Nights();
  db.nights(24);
  const start = db.prunedTo;
  db.wait(365 * DAY);
  db.settle();
  expect(db.prunedTo).toBe(start);
});

test.each<[string, (db: Nights) => void, string]>([
  ['agents of 0.8.0', (db) => Object.assign(db, { features: ['withholding'] }), 'upgrade it'],
  ['no proofs', (db) => Object.assign(db.desired.backup!, { proof: { enabled: false } }), 'enabled is false'],
  ['many writes', (db) => Object.assign(db, { perDay: 1e6 }), 'more than half of a restore'],
  ['a window of one day', (db) => Object.assign(db.desired.backup!.continuous!, { window: DAY }), 'window'],
])('with %s, each night has a snapshot', (_, change, reason) => {
  const db = new Nights();
  change(db);
  expect(db.nights(4)).toBe('SSSS');
  db.wait(2 * HOUR);
  expect(db.next?.message).toContain(reason);
});

test('a declared schedule takes its snapshots as before', () => {
  const db = new Nights({ schedules: [{ ...NIGHTLY, name: 'nightly' }] });
  expect([db.nights(3), db.next]).toEqual(['SSS', undefined]);
});

test('a first load causes one snapshot, in the next night', () => {
  const db = new Nights();
  db.entries += 1e8;
  db.wait(10 * MINUTE);
  expect([creationSteps(db.scene()), db.next?.reason]).toEqual([[], 'Replay']);
  expect(db.nights(8)).toBe('S......S');
});

test('a snapshot is taken before the oplog is too short to seed a member from the last one', () => {
  const db = new Nights();
  db.desired = { ...db.desired, initialSync: 'Snapshot' };
  const database = { ...db.scene().all[0]!.database!, oplog: { sizeMB: 8, isShort: false } };
  const scene = db.scene.bind(db);
  db.scene = () => {
    const input = scene();
    return { ...input, all: input.all.with(0, { ...input.all[0]!, database }) };
  };
  db.wait(HOUR);
  expect(db.next?.reason).toBe('Seeding');
  expect((timeOf(db.next?.at) - db.now) / DAY).toBeCloseTo(3, 0);
});

test.each<[string, (db: Nights) => unknown]>([
  ['ends without a result', (db) => db.prove(() => OUTAGE)],
  ['restores no data', (db) => db.prove(() => ({ ...PASSED, state: 'Partial' }))],
  [
    'cannot start for an hour',
    (db) => {
      db.facts = { volume: { id: 'v', totalBytes: 9 * GIB, freeBytes: GIB } };
      db.state = { ...db.state, proofs: { results: [] } };
      db.wait(2 * HOUR);
    },
  ],
])("if a night's proof %s, a snapshot follows at once", (_, run) => {
  const db = inThirdNight();
  expect(creationSteps(db.scene())).toEqual([]);
  run(db);
  expect(creationSteps(db.scene())).toMatchObject([{ schedule: NIGHTLY.name }]);
});

test('an entry that cannot be replayed leaves the times that earlier nights have proven', () => {
  const db = inThirdNight();
  db.unreplayable = db.now - HOUR;
  const proven = db.backups[0]?.status.proof?.provenTimes?.at(-1);
  db.settle();
  db.wait(HOUR);
  db.settle();
  expect(db.ranges.flatMap(({ from, to }) => [from, to]).slice(1, 3)).toEqual([
    proven,
    db.backups[1]?.status.restoreTo,
  ]);
  expect(db.problems).toEqual([]);
  // The deletion of that snapshot would list them as lost.
  expect(offeredTimes([db.backups[0]!.status])).toMatchObject([{ to: timeOf(proven) }]);
});

test('a copy has its own nights, and its own proofs', () => {
  const db = new Nights();
  const backup = db.desired.backup!;
  const schedules = [NIGHTLY, { ...NIGHTLY, name: '@daily/second', storage: 'second' }];
  const continuous = { ...backup.continuous!, copies: [{ storage: 'second', window: 3 * DAY }] };
  db.desired = { ...db.desired, backup: { ...backup, schedules, continuous } };
  db.wait();
  db.settle();
  expect(db.nights(4)).toBe('..S.');
  const newest = (storage: string) => db.backups.findLast(({ status }) => status.storage === storage)?.status;
  expect(['main', 'second'].map((name) => newest(name)?.proof?.provenTimes?.length)).toEqual([4, 1]);
});

test('maxRestoreTime is kept through a rising load, also by day', () => {
  const db = new Nights({ maxRestoreTime: '5m' });
  expect(db.nights(3)).toBe('...');
  db.perDay = 5e6;
  let longest = 0;
  for (let step = 0; step < 100; step++) {
    db.wait(10 * MINUTE);
    longest = Math.max(longest, restoreMillisAt(predictions(db.scene())[0]!, db.now));
    db.settle();
  }
  expect(longest / (5 * MINUTE)).toBeCloseTo(1, 1);
  expect([db.taken.size, warningsOf(db)]).toEqual([3, []]);
});

test.each([
  ['30s', 1e4, 'without any replay'],
  ['50s', 1e8, 'between the closest snapshots'],
])(
  'a maxRestoreTime of %s with %i writes a day is reported as out of reach',
  (maxRestoreTime, perDay, cause) => {
    const db = new Nights({ maxRestoreTime });
    db.perDay = perDay;
    db.wait(HOUR);
    expect(warningsOf(db)).toEqual([expect.stringContaining(cause)]);
  },
);

test('a limit that the download alone exceeds causes no further snapshots', () => {
  expect(new Nights({ maxRestoreTime: '30s' }).nights(7)).toBe('......S');
});
