import { expect, test } from 'vitest';
import { Archived } from '../../../../../test/support/plan/archived.ts';
import { DAY, HOUR, MINUTE, SECOND } from '../../../../base/units.ts';
import { isProblem } from '../../core/problems.ts';
import { retentionLoss } from '../../preview/retention.ts';
import { archivePruning } from './archive/retention.ts';
import { creationSteps } from './catalog/schedules.ts';
import { selectBackup } from './catalog/selection.ts';
import { backupReports } from './problems.ts';
import { backupSummary } from './status.ts';

const DEAD = { problem: { reason: 'StorageUnavailable', message: 'no answer' } };

function choose(db: Archived, storage: string, windows: Record<string, number>, window = DAY): void {
  const copies = Object.entries(windows).map(([name, length]) => ({ storage: name, window: length }));
  const continuous = { window, interval: 10 * SECOND, ...(copies.length > 0 && { copies }) };
  db.desired = { ...db.desired, backup: { ...db.desired.backup!, storage, continuous } };
}

function withCopy(window = DAY): Archived {
  const db = new Archived();
  choose(db, 'main', { second: window });
  db.wait();
  db.snapshot('second');
  return db;
}

const problemsOf = (db: Archived) =>
  backupReports(db.scene())
    .filter(isProblem)
    .map(({ code, subject }) => `${code} ${subject}`);
const summaryOf = (db: Archived) => backupSummary(db.scene(), db.plan()).backup!;
const reachOf = (db: Archived) =>
  summaryOf(db).destinations!.map(({ restorable }) => db.now - Date.parse(restorable.at(-1)!.to));

test('each new copy gets an archive and a base snapshot of its own', () => {
  const db = new Archived();
  choose(db, 'main', { second: DAY, third: DAY });
  db.wait();
  expect(db.targets).toEqual(['main', 'second', 'third']);
  expect(creationSteps(db.scene())).toMatchObject([
    { schedule: '@base/second', storage: 'second' },
    { schedule: '@base/third', storage: 'third' },
  ]);
  expect([summaryOf(db).pitr, problemsOf(db)]).toEqual([
    'Running',
    expect.arrayContaining(['WaitingForBase second', 'WaitingForBase third']),
  ]);
});

test.each(['main', 'second'])('while %s fails, the other stays current, and it catches up', (storage) => {
  const db = withCopy();
  db.failing = [storage];
  db.wait(HOUR);
  expect(problemsOf(db)).toContain(`DestinationBehind ${storage}`);
  expect(problemsOf(db).filter((text) => text.startsWith('Archive'))).toEqual([]);
  expect(reachOf(db)).toEqual(storage === 'main' ? [HOUR, 0] : [0, HOUR]);
  expect(summaryOf(db)).toMatchObject({
    pitr: 'Running',
    archive: { savedUntil: new Date(db.now).toISOString() },
  });
  db.failing = [];
  db.wait();
  expect(reachOf(db)).toEqual([0, 0]);
});

test('the writes count as unprotected only when every destination fails', () => {
  const db = withCopy();
  db.failing = ['main', 'second'];
  db.wait();
  expect(problemsOf(db)).toContain('ArchiveUploadFailing undefined');
});

test("the newest snapshot of each storage shows the archive's end, although another storage has a later one", () => {
  const db = withCopy();
  db.wait(2 * HOUR);
  db.wait(MINUTE);
  expect(db.backups.map(({ status }) => db.now - Date.parse(status.restorableUntil!))).toEqual([0, 0]);
});

test('a copy that becomes the main storage keeps its base and its range', () => {
  const db = withCopy();
  db.storage = { ...db.storage, ...DEAD };
  db.failing = ['main'];
  db.wait();
  expect(db.targets).toEqual(['second', 'main']);
  choose(db, 'second', {});
  db.wait();
  db.wait();
  expect([db.targets, creationSteps(db.scene()), db.endReasons]).toEqual([['second'], [], [undefined]]);
});

test('a replaced copy gets the oplog until its successor has a base, and a removed one does not', () => {
  const db = withCopy();
  choose(db, 'main', { third: DAY });
  db.wait(HOUR);
  expect(db.targets).toEqual(['main', 'second', 'third']);
  db.snapshot('third');
  db.wait();
  expect(db.targets).toEqual(['main', 'third']);
  choose(db, 'main', {});
  db.wait();
  expect(db.targets).toEqual(['main']);
});

test('each storage keeps its own window, and a plan names what a shorter one deletes', () => {
  const db = withCopy(4 * DAY);
  for (let day = 0; day < 6; day++) {
    db.wait(DAY);
    for (const storage of ['main', 'second']) db.snapshot(storage);
  }
  const expired = db.expired().map((name) => db.backups.find((each) => each.name === name)!.status.storage);
  expect(Map.groupBy(expired, String)).toEqual(
    new Map([
      ['main', Array(5).fill('main')],
      ['second', Array(2).fill('second')],
    ]),
  );
  const daysKept = archivePruning(db.scene()).map(
    (step) => 'before' in step && Math.round((db.now - step.before) / DAY),
  );
  expect(daysKept).toEqual([1, 4]);
  const before = db.scene();
  choose(db, 'main', { second: DAY });
  expect(retentionLoss(before, db.desired)).toMatchObject({ backups: { length: 3 }, times: { length: 1 } });
});

test('locks that are not extended are reported when half of their period is left', () => {
  const db = new Archived();
  const protectedUntil = new Date(db.now + 30 * DAY).toISOString();
  db.storage = { ...db.storage, locks: { lock: { mode: 'COMPLIANCE', days: 30 }, protectedUntil } };
  db.wait(14 * DAY);
  expect(problemsOf(db)).not.toContain('LocksExpiring main');
  db.wait(2 * DAY);
  expect(problemsOf(db)).toContain('LocksExpiring main');
});

test.for([
  ['StorageNotListed', { listingFailure: 'no answer' }],
  ['LocksNotExtended', { locks: { problem: 'no answer' } }],
] as const)('%s names the storage and the cause', ([code, fault]) => {
  const db = withCopy();
  db.otherStorages = { second: fault };
  expect(backupReports(db.scene()).filter((each) => isProblem(each) && each.code === code)).toMatchObject([
    { subject: 'second', message: expect.stringContaining('no answer') },
  ]);
});

test('the members stop archiving to a copy that turns out to be the main storage', () => {
  const db = withCopy();
  db.otherStorages = { second: { problem: { reason: 'SameLocation', message: 'the same place' } } };
  db.wait();
  expect(db.targets).toEqual(['main']);
});

test('a lost storage that was given up is only a warning, and is no part of the new main storage', () => {
  const db = withCopy();
  db.snapshot('main');
  choose(db, 'second', { third: DAY });
  db.wait();
  db.snapshot('third');
  db.wait();
  const [, own, lost] = db.backups;
  const hostsWithoutMarker = db.state.members.map(({ host }) => host!);
  db.storage = { ...db.storage, ...DEAD, hostsWithoutMarker, missing: [lost!.uid] };
  db.otherStorages = { second: { hostsWithoutMarker: [] }, third: { hostsWithoutMarker: [] } };
  expect(problemsOf(db).filter((text) => !text.startsWith('Pbm'))).toEqual(['StorageNotListed main']);
  expect(summaryOf(db).destinations?.[0]).toMatchObject({
    lastSuccessful: { name: own?.name },
    restorable: [{ from: own?.status.restoreTo }],
  });
});

test.each([
  ['a lost segment', true],
  ['an entry that cannot be replayed', false],
])('after %s, the oplog of a damaged copy continues the range: %s', (_, continues) => {
  const db = withCopy();
  const until = db.now;
  const [main, copy] = db.backups;
  Object.assign(main!, {
    replayLimit: { until, message: 'failed', ...(continues && { damagedUntil: until + SECOND }) },
  });
  Object.assign(copy!, { restoreFailure: 'damaged' });
  for (const { status } of db.backups)
    Object.assign(status, { source: { uid: '1', name: 'orders', replicaSets: [] } });
  db.wait(HOUR);
  const { restorable, destinations } = summaryOf(db);
  expect(restorable.map(({ to }) => Date.parse(to))).toEqual([continues ? db.now : until]);
  expect(destinations?.map((each) => each.restorable.map(({ to }) => Date.parse(to)))).toEqual([[until], []]);
  const chosen = selectBackup(db.backups, { database: 'orders', time: db.now - MINUTE });
  expect(chosen.ok && chosen.value.name).toBe(continues && main?.name);
});
