import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../../test/support/plan/backups.ts';
import { MINUTE } from '../../../../../base/units.ts';
import { backupsOf, hasBase } from '../catalog/backups.ts';
import { goalSteps } from '../goals.ts';

const STOPPED = { agent: 'stopped', inventory: null } as const;
const runsPbm = (f: BackupFixture): readonly boolean[] => goalSteps(f.scene()).map(({ pbm }) => pbm === true);

/** PBM's record of the first backup. */
const listingOf = (f: BackupFixture) =>
  ({
    name: f.backups[0]?.status.pbmName ?? '',
    type: 'logical',
    state: 'succeeded',
    sizeBytes: 7,
    startedAt: f.now,
    finishedAt: f.now,
    restoreTo: f.now,
    mongodbVersion: '8.0.4',
    fcv: '8.0',
    replicaSets: [],
  }) as const;

function stopAgents(f: BackupFixture): void {
  f.perform(goalSteps(f.scene()));
  f.pbm = Object.fromEntries(f.state.members.map(({ name }) => [name, STOPPED]));
}

test('without a recovery window, a snapshot starts without PBM, and a logical backup starts PBM', () => {
  const f = new BackupFixture({ schedules: [] });
  f.storage = { encrypted: true };
  stopAgents(f);
  f.add('snapshot', 'Waiting', { type: 'snapshot' });
  expect(f.steps()).toMatchObject([{ task: { kind: 'backup', type: 'snapshot' } }]);
  f.add('dump', 'Waiting');
  expect(runsPbm(f)).toEqual([true, true, true]);
});

test.each([
  ['has no schedule for it', false],
  ['has no backup section', true],
])('PBM stops and loses its config if the spec %s', (_, isRemoved) => {
  const f = new BackupFixture();
  const { backup, ...rest } = f.desired;
  f.desired = isRemoved ? rest : { ...rest, backup: { ...backup!, schedules: [] } };
  expect(runsPbm(f)).toEqual([false, false, false]);
  stopAgents(f);
  expect(f.perform()).toMatchObject([{ kind: 'removeStorageKeys' }]);
  expect(f.steps()).toEqual([]);
});

test('a stopped PBM gets no deletion, although a member still reports its inventory', () => {
  const f = new BackupFixture();
  f.add('old', 'Succeeded');
  f.inventory = { ...f.inventory, backups: [listingOf(f)] };
  f.backups = f.backups.map((backup) => ({ ...backup, deleting: true }));
  expect(f.steps()).toMatchObject([{ task: { kind: 'deleteBackup' } }]);
  f.desired = { ...f.desired, backup: { ...f.desired.backup!, schedules: [] } };
  stopAgents(f);
  f.pbm = Object.fromEntries(f.state.members.map(({ name }) => [name, { agent: 'stopped' }]));
  expect(f.steps()).toMatchObject([{ kind: 'removeStorageKeys' }]);
});

test('PBM stays until the oplog that it has saved has expired', () => {
  const f = new BackupFixture();
  f.add('base', 'Succeeded');
  f.backups = f.backups.map((backup) => ({
    ...backup,
    status: { ...backup.status, restorableUntil: '2027-01-01T00:00:00Z' },
  }));
  f.desired = { ...f.desired, backup: { ...f.desired.backup!, schedules: [] } };
  expect(runsPbm(f)).toEqual([]);
  f.backups = [];
  expect(runsPbm(f)).toEqual([false, false, false]);
});

test('a backup that was given up on succeeds when PBM lists it as finished', () => {
  const f = new BackupFixture();
  f.add('late', 'Failed');
  const operations = [{ type: 'backup', replicaSet: 'orders', stale: false }];
  f.inventory = { ...f.inventory, backups: [listingOf(f)], operations };
  expect(backupsOf(f.scene())[0]?.status.state).toBe('Failed');
  f.inventory = { ...f.inventory, operations: [] };
  f.scene();
  expect(backupsOf(f.scene())[0]?.status).toMatchObject({ state: 'Succeeded', sizeBytes: 7 });
  expect(f.state.backup?.ended).toHaveLength(1);
});

test('a failed backup names the pbm-agent that failed while it ran', () => {
  const f = new BackupFixture();
  f.add('nightly', 'Waiting');
  f.perform();
  f.pbm = { 'orders-1': { agent: 'failed', message: 'out of memory' } };
  f.scene();
  f.pbm = {};
  f.requests = [{ id: 'backup-nightly', state: 'failed', startedAt: f.now, message: 'no heartbeat' }];
  expect(backupsOf(f.scene())[0]?.status.message).toBe('no heartbeat; orders-1: out of memory');
});

test('a gap in the saved oplog needs a new base, once slicing has had time to start', () => {
  const f = new BackupFixture({ pitr: true });
  f.add('base', 'Succeeded');
  f.configure();
  f.inventory = { ...f.inventory, pitr: { ...f.inventory.pitr, needsBase: true } };
  expect(hasBase(f.scene())).toBe(true);
  f.now += 4 * MINUTE;
  expect(hasBase(f.scene())).toBe(false);
});
