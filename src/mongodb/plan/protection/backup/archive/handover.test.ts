import { expect, test } from 'vitest';
import { Archived } from '../../../../../../test/support/plan/archived.ts';
import { backupCondition } from '../../../../../../test/support/plan/problems.ts';
import { DAY, HOUR, MINUTE } from '../../../../../base/units.ts';
import { rangeWarnings } from '../../../preview/archive.ts';
import { archiveProblems, coverageProblems } from './coverage.ts';
import { archivePruning } from './retention.ts';

const DEAD = { problem: { reason: 'StorageUnavailable', message: 'no answer' } };
const MOVED = 'the backups moved to another storage';

test('the old storage gets the oplog until a check has found the base on the new one', () => {
  const db = new Archived();
  db.moveTo('second');
  expect(rangeWarnings(db.scene(), [])).toEqual([]);
  db.wait(HOUR);
  expect([db.targets, db.problem]).toEqual([['second', 'main'], undefined]);
  db.otherStorages = { second: { checkedAt: db.now } };
  db.snapshot('second');
  expect(db.targets).toEqual(['second', 'main']);
  db.otherStorages = { second: {} };
  expect(db.targets).toEqual(['second']);
  db.wait();
  expect([db.endReasons, db.backups[0]?.status.rangeEndReason]).toEqual([[undefined], MOVED]);
});

test.each([
  ['third', ['third', 'main']],
  ['main', ['main']],
])('a second change to %s keeps the storage that has the snapshot', (storage, targets) => {
  const db = new Archived();
  db.moveTo('second');
  db.wait();
  db.moveTo(storage);
  db.wait();
  expect([db.targets, db.endReasons, db.problem]).toEqual([targets, [undefined], undefined]);
});

test('a new storage that fails its check changes nothing', () => {
  const db = new Archived();
  db.otherStorages = { second: DEAD };
  db.moveTo('second');
  db.wait(HOUR);
  expect([db.targets, db.endReasons, db.problem]).toEqual([['main'], [undefined], undefined]);
});

test('a storage that is changed during a suspension is still used after it', () => {
  const db = new Archived();
  db.desired = { ...db.desired, suspend: true };
  db.wait();
  expect(db.targets).toEqual([]);
  db.moveTo('second');
  db.wait();
  db.desired = { ...db.desired, suspend: false };
  expect(db.targets).toEqual(['second', 'main']);
});

test('a dead storage is given up at the first base on the new one', () => {
  const db = new Archived();
  db.failing = ['main'];
  db.wait();
  db.moveTo('second');
  expect(rangeWarnings(db.scene(), [])).toMatchObject([
    { message: expect.stringContaining('cannot be restored') },
  ]);
  db.wait();
  expect(db.problem).toBe('ArchiveUploadFailing');
  db.snapshot('second');
  expect([db.targets, db.endReasons, db.problem]).toEqual([['second'], [MOVED, undefined], undefined]);
});

test('a storage without its Secret is left out of the goal', () => {
  const db = new Archived();
  db.moveTo('second');
  db.otherStorages = { second: { passwordRevision: '1' } };
  db.storage = { ...db.storage, passwordRevision: null };
  expect(db.targets).toEqual(['second']);
});

test('the oplog of a storage that was left is pruned, and then the storage is forgotten', () => {
  const db = new Archived();
  db.moveTo('second');
  db.wait();
  db.moveTo('main');
  const pruned: string[] = [];
  for (let day = 0; day < 4; day++) {
    db.wait(DAY);
    db.snapshot('main');
    for (const step of db.perform(archivePruning(db.scene())))
      if (step.kind === 'pruneOplog') pruned.push(step.storage);
  }
  expect(pruned).toContain('second');
  expect(Object.keys(db.scene().state.backup?.archive?.pruned ?? {})).toEqual(['main']);
});

test('a pause does not hide an archive that is behind', () => {
  const db = new Archived();
  db.desired = { ...db.desired, paused: true };
  db.now += 50 * MINUTE;
  expect([backupCondition(db.scene()).reason, db.problem]).toEqual(['Paused', 'ArchiveUploadLate']);
});

test('writes count as unprotected without a snapshot, and while its storage fails the check', () => {
  const db = new Archived();
  db.storage = { ...db.storage, ...DEAD };
  expect(db.problem).toBe('ArchiveStorageFailing');
  db.backups = [];
  expect(db.problem).toBe('ArchiveWithoutBase');
});

test('the oplog on the new storage is not pruned before its first snapshot', () => {
  const db = new Archived();
  const movedAt = db.now;
  db.moveTo('second');
  db.wait(3 * DAY);
  db.snapshot('second');
  const cutoffs = archivePruning(db.scene()).map(
    (step) => step.kind === 'pruneOplog' && step.before < movedAt,
  );
  expect([db.expired(), cutoffs.includes(false), db.endReasons]).toEqual([[], false, [undefined]]);
});

test('a removed window ends the range with a reason, which the plan announces', () => {
  const db = new Archived();
  const { continuous: _, ...backup } = db.desired.backup!;
  const scene = db.scene();
  db.desired = { ...db.desired, backup: { ...backup, pitr: false } };
  expect(rangeWarnings({ ...scene, desired: db.desired }, [])).toHaveLength(1);
  db.wait();
  expect(db.endReasons).toEqual(['the recovery window was removed']);
});

test.each([
  [[], undefined],
  [['main'], 'LastUploadFailed'],
])('after a suspension during which %j failed, the problem is %s', (failing, problem) => {
  const db = new Archived();
  db.failing = failing;
  db.desired = { ...db.desired, suspend: true };
  db.wait();
  const scene = db.scene();
  const suspended = { ...scene, state: { ...scene.state, suspended: true } };
  expect(coverageProblems(suspended)[0]?.code).toBe(problem);
});

test('a deletion whose last upload fails waits, unless the user accepts the loss', () => {
  const db = new Archived();
  const deleting = { keepVolumes: false, keepBackups: true } as const;
  db.failing = ['main'];
  db.desired = { ...db.desired, deleting: { ...deleting, awaitsArchive: true } };
  db.wait();
  db.wait();
  expect([db.targets, db.plan().blocks]).toMatchObject([['main'], [{ by: 'BackupCleanup' }]]);
  db.desired = { ...db.desired, deleting };
  db.wait();
  expect([db.targets, db.plan().blocks]).toEqual([[], []]);
});

test('a deletion waits while a listing says that the range has ended', () => {
  const db = new Archived();
  const finding = {
    uid: db.backups[0]!.uid,
    rangeEndReason: 'the archive lacks the oplog after the snapshot',
  };
  db.desired = { ...db.desired, deleting: { keepVolumes: false, keepBackups: true, awaitsArchive: true } };
  db.storage = { ...db.storage, findings: [finding] };
  for (let round = 0; round < 3; round++) db.wait();
  expect([db.targets, db.plan().blocks]).toMatchObject([['main'], [{ by: 'BackupCleanup' }]]);
  db.storage = { ...db.storage, findings: [] };
  for (let round = 0; round < 3; round++) db.wait();
  expect([db.targets, db.plan().blocks]).toEqual([[], []]);
});

test('the archive may move to the new primary after a planned step-down without a problem', () => {
  const db = new Archived();
  const codes = () => archiveProblems(db.scene(), true).map(({ code }) => code);
  const archive = { ...db.pbm['orders-0']!.archive!, state: 'standby' } as const;
  db.pbm = { 'orders-0': { archive } };
  expect(codes()).toContain('ArchiveStarting');
  db.state = {
    ...db.state,
    replicaSets: db.state.replicaSets.map((set) => ({ ...set, handedOverAt: db.now })),
  };
  expect(codes()).toEqual([]);
  db.now += 20_000;
  expect(codes()).toContain('ArchiveStarting');
});
