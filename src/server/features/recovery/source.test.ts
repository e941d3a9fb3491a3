/** A recovery believes the storage where the status of a Backup disagrees with it. */
import { expect, test } from 'vitest';
import { desired } from '../../../../test/support/plan/fixtures.ts';
import { makeRecords } from '../../../../test/support/server/records.ts';
import { keyOf } from '../../../engine/informer.ts';
import { listAll } from '../../../engine/listAll.ts';
import { BACKUP_FINALIZER } from '../../../mongodb/effects/core/names.ts';
import { withoutDispensable } from '../../../mongodb/effects/protection/backup/catalog/imports.ts';
import { initialState } from '../../../mongodb/plan/core/state.ts';
import { sourceOf } from '../../../mongodb/plan/protection/restore/source.ts';
import { ownDataFinder } from './ownData.ts';

/** The name of the one backup that the storage lists. */
const LISTED = '2026-01-01T00:00:00Z';

/** The database is gone, and has left the Backup `base`. */
async function withBackup(status: object, deleting = false) {
  const rig = await makeRecords();
  const { store, deps } = rig.api;
  const [known] = await listAll(store, 'Backup');
  const source = { uid: 'earlier', name: 'shop', type: 'ReplicaSet', replicaSets: [] };
  const base = await store.create<'Backup'>({
    kind: 'Backup',
    namespace: 'a',
    name: 'base',
    finalizers: [BACKUP_FINALIZER],
    spec: { mongodbResourceRef: { name: 'shop' }, type: 'logical' },
    status: { ...known!.status, source, pbmName: LISTED, ...status },
  });
  if (deleting) await store.update(keyOf(base), { delete: true });
  await store.update(rig.key, { delete: true, finalizers: [] });
  await rig.settle();
  const search = {
    desired: desired({ namespace: 'a', name: 'shop', kubernetes: { groups: [] } as never }),
    state: initialState(desired()),
    reading: { hosts: [], capabilities: {} },
    object: { spec: {} },
  };
  const recover = async () => {
    const name =
      (await ownDataFinder({ ...deps, informer: rig.informer })(search as never, 'main'))?.backup ?? '';
    const { metadata, spec, status = {} } = (await store.get({ kind: 'Backup', namespace: 'a', name }))!;
    const restorable = sourceOf(metadata, {
      spec,
      status: status ?? {},
      deleting: metadata.deletionTimestamp !== null,
    });
    expect(restorable).toMatchObject({ pbmName: LISTED });
    return { metadata, status };
  };
  return { rig, base, recover };
}

test.each(['Cancelled', 'Failed', 'Running'])(
  'a backup that is %s but complete on the storage is restored',
  async (state) => {
    const { base, recover } = await withBackup({ state });
    expect(await recover()).toMatchObject({
      metadata: { uid: base.metadata.uid },
      status: { source: { uid: 'earlier' } },
    });
  },
);

test('a backup that has returned gets a new uid, to which the last storage check does not apply', async () => {
  const { base, recover } = await withBackup({ state: 'Missing' });
  const { metadata } = await recover();
  expect(metadata).toMatchObject({ name: 'base', finalizers: [BACKUP_FINALIZER] });
  expect(metadata.uid).not.toBe(base.metadata.uid);
});

test('the deletion of the only backup is called off, and can be repeated', async () => {
  const { rig, base, recover } = await withBackup({ state: 'Succeeded' }, true);
  expect((await recover()).metadata.finalizers).toEqual([BACKUP_FINALIZER]);
  expect(await rig.api.store.get(keyOf(base))).toBeNull();
});

test('a Succeeded backup that the storage lacks is passed over', async () => {
  const { recover } = await withBackup({
    state: 'Succeeded',
    pbmName: 'gone',
    restoreTo: '2099-01-01T00:00:00Z',
  });
  expect((await recover()).metadata.name).not.toBe('base');
});

test('if the storage has none of the known backups, the database starts empty only after they are deleted', async () => {
  const { rig, recover } = await withBackup({ state: 'Succeeded' });
  rig.faults.hidesFiles = true;
  await expect(recover()).rejects.toThrow('belay backup delete base');
});

test.each([
  ['as far', {}, ['kept']],
  ['less far', { restoreTo: '2026-01-01T00:00:00Z' }, ['deleted', 'kept']],
  ['as far, but is damaged', { problem: {} }, ['deleted', 'kept']],
])('a deletion continues only if another backup makes up for it: one reaches %s', (_, other, names) => {
  const status = { prefix: 'a/shop-1', restoreTo: '2026-01-02T00:00:00Z' };
  const deleted = {
    name: 'deleted',
    status,
    listed: { existing: { metadata: { deletionTimestamp: 'now' } } },
  };
  const kept = { name: 'kept', status: { ...status, ...other }, listed: {} };
  expect(withoutDispensable([deleted, kept] as never).map(({ name }) => name)).toEqual(names);
});
