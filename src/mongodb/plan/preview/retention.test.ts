import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../test/support/plan/backups.ts';
import { DAY, SECOND } from '../../../base/units.ts';
import type { DesiredBackup } from '../protection/backup/types.ts';
import { retentionLoss } from './retention.ts';

type Keep = Readonly<Record<string, number>>;

const schedules = (keep: Keep): DesiredBackup['schedules'] =>
  Object.entries(keep).map(([name, keep]) => ({ name, keep, cron: '0 2 1 1 *', type: 'logical' }));

/** One backup a day from 12 April, with oplog until 16 April. */
function history(): BackupFixture {
  const f = new BackupFixture({ pitr: true, schedules: schedules({ weekly: 4, daily: 3 }) });
  const start = f.now;
  for (const [i, schedule] of ['weekly', 'daily', 'daily', 'daily'].entries()) {
    f.now += DAY - SECOND;
    f.add(`${schedule}-${i}`, 'Succeeded', { schedule });
  }
  f.now += DAY;
  f.inventory = { ...f.inventory, pitr: { enabled: true, running: true, ranges: [{ start, end: f.now }] } };
  return f;
}

const until = (day: number) => [{ from: Date.UTC(1970, 3, 12), to: Date.UTC(1970, 3, day) }];

test.each<[Keep, readonly string[], readonly object[]]>([
  [{ weekly: 1, daily: 9 }, [], []],
  [{}, [], []],
  [{ weekly: 4, daily: 2 }, ['daily-1'], []],
  [{ daily: 3 }, [], until(13)],
  [{ renamed: 4, daily: 1 }, ['daily-1', 'daily-2'], until(15)],
])('the schedules %j delete %j', (keep, backups, times) => {
  const f = history();
  const desired = { ...f.desired, backup: { ...f.desired.backup!, schedules: schedules(keep) } };
  expect(retentionLoss(f.scene(), desired)).toEqual({ backups, times });
  f.storage = { problem: { reason: 'StorageUnavailable', message: 'down' } };
  expect(retentionLoss(f.scene(), desired)).toEqual({ backups, times });
  Object.assign(f, { storage: {}, desired });
  expect(f.expired()).toEqual(backups);
});

test('a file of 0.7.0, whose schedules now take snapshots in a window, loses no backup and no time', () => {
  const f = history();
  f.add('base', 'Succeeded', { schedule: '@base' });
  const own = f.desired.backup!;
  const backup = {
    ...own,
    schedules: own.schedules.map((each) => ({ ...each, type: 'snapshot' as const })),
    continuous: { window: 14 * DAY, interval: SECOND },
  };
  expect(retentionLoss(f.scene(), { ...f.desired, backup })).toEqual({ backups: [], times: [] });
});

test("a new window's first daily snapshot does not expire the base backups from before it", () => {
  const daily = { name: '@daily', cron: '0 2 * * *', type: 'snapshot', keep: 1 } as const;
  const f = new BackupFixture({
    pitr: true,
    schedules: [daily],
    continuous: { window: 14 * DAY, interval: SECOND },
  });
  f.add('base', 'Succeeded', { schedule: '@base' });
  const takeDaily = (name: string): void => {
    f.now += DAY;
    f.add(name, 'Succeeded', { schedule: '@daily', type: 'snapshot' });
    f.backups = f.backups.map((each) =>
      each.name === name ? { ...each, status: { ...each.status, continuous: true } } : each,
    );
  };
  for (let day = 0; day < 14; day++) takeDaily(`day${day}`);
  expect(f.expired()).toEqual([]);
  for (let day = 14; day < 17; day++) takeDaily(`day${day}`);
  expect(f.expired()).toContain('base');
});
