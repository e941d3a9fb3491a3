import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../test/support/plan/backups.ts';
import { backupCondition, backupWarnings } from '../../../../test/support/plan/problems.ts';
import { DAY, MINUTE } from '../../../base/units.ts';
import {
  historyWarnings,
  isDeletedWithDatabase,
  withNewHistory,
} from '../protection/backup/catalog/histories.ts';
import { missingDataProblems, searchWarnings } from '../protection/backup/catalog/missingData.ts';
import { timeText } from '../protection/backup/catalog/restorePoints.ts';
import { backupSummary } from '../protection/backup/status.ts';
import { finish } from '../protection/restore/outcome.ts';
import type { ActiveRestore } from '../protection/restore/types.ts';
import { applyOutcome } from '../steps.ts';

function backedUp(): BackupFixture {
  const f = new BackupFixture({
    schedules: [{ name: 'nightly', cron: '0 2 1 1 *', type: 'logical', keep: 2 }],
  });
  run(f, 'old-1', 'old-2');
  return f;
}

function run(f: BackupFixture, ...names: readonly string[]): void {
  for (const name of names) f.add(name, 'Succeeded', { schedule: 'nightly' });
}

function restore(f: BackupFixture, fields: object, state: 'Succeeded' | 'Failed' = 'Succeeded'): void {
  const active = {
    uid: 'r',
    name: 'r',
    namespaces: [],
    source: null,
    time: null,
    ...fields,
  } as unknown as ActiveRestore;
  f.state = finish(f.state, active, { state, message: '', at: f.now });
}

const FOREIGN = { source: { prefix: 'default/other-12345678', database: 'other' } };

test.each<[string, (f: BackupFixture) => unknown]>([
  ['a restore from another database', (f) => restore(f, FOREIGN)],
  ['such a restore by an earlier release', (f) => Object.assign(f, { replacedAt: f.now + 1 }).scene()],
  [
    'an empty start under an earlier release',
    (f) => Object.assign(f, { state: { ...f.state, backupPrefix: `${f.state.backupPrefix}-mjq3k1x0` } }),
  ],
])('after %s, new backups expire only each other', (_, replace) => {
  const f = backedUp();
  replace(f);
  f.configure();
  expect(backupCondition(f.scene()).reason).not.toMatch(/^LastBackup/);
  run(f, 'new-1', 'new-2', 'new-3');
  expect(f.expired()).toEqual(['new-1']);
});

test.each<[string, (f: BackupFixture) => unknown]>([
  ['of its own backup', (f) => restore(f, { source: { prefix: f.state.backupPrefix } })],
  ['of one collection', (f) => restore(f, { ...FOREIGN, namespaces: ['shop.items'] })],
  ['that fails', (f) => restore(f, FOREIGN, 'Failed')],
])('a restore %s continues the history', (_, change) => {
  const f = backedUp();
  change(f);
  run(f, 'new-1');
  expect(f.expired()).toEqual(['old-1']);
});

test('the undo of a restore from another database begins a history too', () => {
  const f = backedUp();
  f.state = {
    ...f.state,
    restore: { kept: [{ uid: 'k', name: 'k', namespaces: [], at: f.now, until: f.now + DAY }] },
  };
  restore(f, FOREIGN);
  run(f, 'foreign');
  restore(f, { undo: 'k' });
  run(f, 'new-1', 'new-2');
  expect(f.expired()).toEqual([]);
});

test('the times of an earlier history come from its own oplog', () => {
  const f = backedUp();
  const [from, to] = [timeText(f.now), timeText(f.now + MINUTE)];
  f.now += MINUTE;
  f.storage = { findings: [{ uid: 'old-2', restorableUntil: to }] };
  restore(f, FOREIGN);
  f.configure();
  f.inventory = {
    ...f.inventory,
    pitr: { enabled: false, running: false, ranges: [{ start: 0, end: f.now + DAY }] },
  };
  const { backup } = backupSummary(f.scene(), f.plan());
  expect(backup?.restorable).toEqual([
    { from, to, endCode: 'OtherData', endReason: 'the database continued with other data' },
  ]);
  expect(backup?.lastSuccessful).toBeUndefined();
});

test('many histories cause a warning', () => {
  const f = backedUp();
  for (let i = 0; i < 6; i++) {
    expect(historyWarnings(f.scene())).toEqual([]);
    f.state = withNewHistory(f.state, 'continued', f.now);
    run(f, `new-${i}`);
  }
  expect(historyWarnings(f.scene())).toEqual([expect.stringContaining('7 backups of replaced data')]);
});

function search(f: BackupFixture, outcome: Parameters<typeof applyOutcome>[3]): void {
  f.state = { ...f.state, earlierData: {} };
  f.add('first', 'Waiting');
  const steps = f.steps();
  expect(steps).toMatchObject([{ kind: 'findEarlierData' }]);
  for (const step of steps) f.state = applyOutcome(f.state, step, 'id', outcome, f.now);
}

test('missing data is reported, and none of it expires, until it is restored', () => {
  const f = new BackupFixture();
  f.add('old', 'Succeeded', { expireAfter: '1h' });
  const directory = f.state.backupPrefix;
  search(f, {
    kind: 'done',
    result: { recoveryPoints: [{ directory, backup: 'old', time: f.now, replaysOplog: false }] },
  });
  f.now += DAY;
  restore(f, { source: { prefix: f.state.backupPrefix } });
  expect(missingDataProblems(f.scene())).toMatchObject([
    { code: 'StartedEmpty', remedies: [{ backup: 'old' }, { action: 'AcceptDataLoss' }] },
  ]);
  expect(f.expired()).toEqual([]);
  expect(isDeletedWithDatabase(f.state, directory)).toBe(false);
  restore(f, { source: { prefix: directory } });
  expect(isDeletedWithDatabase(f.state, directory)).toBe(true);
  expect(missingDataProblems(f.scene())).toEqual([]);
  expect(f.expired()).toEqual(['old']);
});

test('a backup that its storage rejects is not the first remedy for missing data', () => {
  const f = new BackupFixture();
  const point = { directory: 'earlier', backup: 'old', uid: 'old-uid', time: f.now, replaysOplog: false };
  search(f, { kind: 'done', result: { recoveryPoints: [point] } });
  f.storage = { findings: [{ uid: 'old-uid', problem: 'wrong password' }] };
  const cause = expect.stringContaining('backup old cannot be restored: wrong password');
  expect(missingDataProblems(f.scene())).toMatchObject([
    { message: cause, remedies: [{ description: cause }, { backup: 'old' }, { action: 'AcceptDataLoss' }] },
  ]);
});

test('no backup is advised while earlier data is missing', () => {
  const f = new BackupFixture();
  const noBackup = expect.objectContaining({ code: 'NoBackup' });
  expect(backupWarnings(f.scene())).toContainEqual(noBackup);
  const point = { directory: f.state.backupPrefix, backup: 'old', time: f.now, replaysOplog: false };
  search(f, { kind: 'done', result: { recoveryPoints: [point] } });
  expect(backupWarnings(f.scene())).not.toContainEqual(noBackup);
});

test('a failed search warns, and holds up no backup', () => {
  const f = new BackupFixture();
  search(f, { kind: 'failed', code: 'StorageUnavailable', message: 'timed out', retry: 'later' });
  expect(searchWarnings(f.scene())).toMatchObject([{ code: 'EarlierDataUnknown' }]);
  expect(f.steps()).toMatchObject([{ task: { kind: 'backup' } }]);
});
