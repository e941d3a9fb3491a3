import { expect, test } from 'vitest';
import { Archived } from '../../../../../../test/support/plan/archived.ts';
import { BackupFixture } from '../../../../../../test/support/plan/backups.ts';
import { DAY, MINUTE, SECOND } from '../../../../../base/units.ts';
import { archiveFields } from '../../../../../protocol/archive.ts';
import { withMember } from '../../../core/state.ts';
import { rangeEndOf } from '../catalog/ranges.ts';
import { timeText } from '../catalog/restorePoints.ts';
import { expiredBackups } from '../catalog/retention.ts';
import { goalSteps } from '../goals.ts';
import { unsealedStorageWarnings } from './forks.ts';

/** `orders-2` was left out a minute after the backup `before`, whose range reaches a minute further. */
function forked(policy: ConstructorParameters<typeof BackupFixture>[0] = {}): {
  db: BackupFixture;
  directory: string;
  forkedAt: number;
} {
  const db = new BackupFixture(policy);
  db.add('before', 'Succeeded', { schedule: 'daily' });
  const forkedAt = db.now + MINUTE;
  db.now += 3 * MINUTE;
  db.backups = db.backups.map((backup) => ({
    ...backup,
    status: { ...backup.status, restorableUntil: timeText(forkedAt + MINUTE) },
  }));
  const last = { seconds: forkedAt / SECOND, increment: 3, term: 1 };
  const sets = { orders: { survivors: ['db1:27017'], leftOut: { volume: '8.0.0' }, last, ends: [last] } };
  const { backupPrefix: directory } = db.state;
  db.state = {
    ...withMember(db.state, 'orders-2', { superseded: true, excluded: true }),
    forks: [{ uid: 'force', sets }],
  };
  return { db, directory, forkedAt };
}

const DAILY = { schedules: [{ name: 'daily', cron: '0 2 * * *', type: 'logical', keep: 2 }] } as const;

test('the backups leave their directory, whose record is written first, and whose ranges end at the fork', () => {
  const { db, directory, forkedAt } = forked();
  expect(db.steps().filter(({ kind }) => kind === 'sealDirectory')).toEqual([
    { kind: 'sealDirectory', storage: 'main', directory },
  ]);
  expect(db.state.backupPrefix).toMatch(new RegExp(`^${directory}-\\w+-continued$`));
  expect(rangeEndOf(db.scene(), db.backups[0]!)).toMatchObject({
    restorableUntil: timeText(forkedAt),
    rangeEndCode: 'Forked',
  });
  db.perform();
  expect(db.state.forks?.[0]?.unsealed).toEqual([]);
});

test('a member that was left out gets no goal, so it never learns the new directory', () => {
  const { db } = forked();
  const scene = db.scene();
  const { backup } = scene.state;
  const state = {
    ...withMember(scene.state, 'orders-2', { superseded: true }),
    backup: { ...backup!, goals: {} },
  };
  const all = scene.all.map((view, index) => ({ ...view, member: state.members[index]! }));
  expect(goalSteps({ ...scene, state, all }).map(({ member }) => member)).toEqual(['orders-0', 'orders-1']);
});

test('QRM-12 a storage that cannot get the record is reported until it returns', () => {
  const { db } = forked();
  db.storage = { problem: { reason: 'StorageUnavailable', message: 'timed out' } };
  db.perform();
  expect(unsealedStorageWarnings(db.scene())).toMatchObject([{ code: 'StorageNotFenced' }]);
  db.storage = {};
  db.perform();
  expect(unsealedStorageWarnings(db.scene())).toEqual([]);
});

test('the old directory expires when the new one has all that the schedule keeps', () => {
  const { db } = forked(DAILY);
  db.scene();
  const expiredAfter = (name: string): readonly string[] => {
    db.now += DAY;
    db.add(name, 'Succeeded', { schedule: 'daily' });
    return expiredBackups(db.scene()).map((backup) => backup.name);
  };
  expect([expiredAfter('first'), expiredAfter('second')]).toEqual([[], ['before']]);
});

test('a state from before a fork takes no range from a stopped archiver until the storage was searched', () => {
  const db = new Archived();
  const known = db.backups[0]!.status.restorableUntil;
  const ranges = [{ start: 0, end: db.now + MINUTE }];
  db.now += 2 * MINUTE;
  db.pbm = { 'orders-0': archiveFields([{ location: '/main', state: 'stopped', ranges }]) };
  db.state = { ...db.state, restoredAtVersion: 7 };
  expect(rangeEndOf(db.scene(), db.backups[0]!).restorableUntil).toBe(known);
  const searched = { restoredAtVersion: 7, storages: ['main'] };
  db.state = { ...db.state, backup: { ...db.state.backup!, searched } };
  expect(rangeEndOf(db.scene(), db.backups[0]!).restorableUntil).toBe(timeText(ranges[0]!.end));
});
