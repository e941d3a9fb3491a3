import { expect, onTestFinished, test } from 'vitest';
import { BackupFixture } from '../../../../../../test/support/plan/backups.ts';
import { makeApi } from '../../../../../../test/support/server/rig.ts';
import { DAY } from '../../../../../base/units.ts';
import { listAll } from '../../../../../engine/listAll.ts';
import type { BackupInfo } from '../../../../../protocol/backupInfo.ts';
import { timeText } from '../../../../plan/protection/backup/catalog/restorePoints.ts';
import { markRestored } from '../../../../plan/repair/restoredState.ts';
import { applyOutcome } from '../../../../plan/steps.ts';
import { BACKUP_FINALIZER } from '../../../core/names.ts';
import type { Work } from '../../../core/work.ts';
import { searchStorage } from './laterBackups.ts';

const STEP = { kind: 'searchStorage', storage: 'main' } as const;

const stored = (name: string, day: number): BackupInfo => ({
  name: `files-of-${name}`,
  type: 'logical',
  state: 'succeeded',
  startedAt: day * DAY,
  finishedAt: day * DAY,
  restoreTo: day * DAY,
  sizeBytes: 1,
  mongodbVersion: '8.0.1',
  fcv: '8.0',
  replicaSets: [{ name: 'orders', configServer: false }],
  origin: { name, managedUsers: [] },
});

test('a search adopts later backups and directories, and drops only the backups that retention has deleted', async () => {
  const api = await makeApi();
  onTestFinished(() => api.close());
  const { store, clock } = api.deps;
  const f = new BackupFixture();
  const { desired } = f;
  const prefix = f.state.backupPrefix;
  const known = (name: string, day: number, spec: object = {}, uid = desired.uid) =>
    store.create({
      ...{ kind: 'Backup', namespace: 'default', name },
      spec: { mongodbResourceRef: { name: 'orders' }, type: 'logical', ...spec },
      status: {
        ...{ state: 'Succeeded', storage: 'main', prefix, pbmName: `files-of-${name}` },
        ...{ restoreTo: timeText(day * DAY), source: { uid } },
      },
    });
  await known('expired', 1, { schedule: 'nightly' });
  await known('lost', 2);
  await known('kept', 4);
  await known('imported', 6, {}, 'imported/main');
  f.state = markRestored(f.state, clock.now() + DAY);
  expect(f.steps()).toEqual([STEP]);

  const folder = prefix.replace('default/', '');
  const found = [
    {
      prefix: folder,
      ranges: [],
      backups: [stored('imported', 6), stored('kept', 4), stored('forgotten', 3)],
    },
    {
      prefix: `${folder}-mjk3a0zz-continued`,
      ranges: [],
      backups: [stored('later', 7)],
      highestTerm: 900_000,
    },
  ];
  const storages = {
    resolve: async () => ({ type: 'filesystem', path: '/main' }),
    run: async () => ({ ok: true, found }),
  };
  const informer = { upsert() {}, evict() {} };
  const object = { metadata: { namespace: 'default', name: 'orders', uid: desired.uid } };
  const work = { store, clock, informer, storages, object, desired, state: f.state } as unknown as Work;
  const { outcome } = await searchStorage(work, STEP);

  const own = { status: { source: { uid: desired.uid } }, metadata: { finalizers: [BACKUP_FINALIZER] } };
  const backups = Object.fromEntries((await listAll(store, 'Backup')).map((one) => [one.metadata.name, one]));
  expect(Object.keys(backups).sort()).toEqual(['imported', 'kept', 'later', 'lost']);
  expect(backups).toMatchObject({ imported: own, later: own });
  f.state = applyOutcome(f.state, STEP, 'id', outcome, f.now);
  expect(f.state).toMatchObject({ backupPrefix: `${prefix}-mjk3a0zz-continued`, clients: { term: 900_000 } });
  expect(f.steps()).not.toContainEqual(STEP);
});
