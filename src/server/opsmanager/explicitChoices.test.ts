/** The operator and other clients of the Ops Manager API lose no backups unasked. */
import { expect, test, vi } from 'vitest';
import { drillInput } from '../../../test/support/plan/drills.ts';
import {
  applied,
  config,
  om,
  PRIVATE_KEY,
  project,
  server,
  specOf,
  useOpsManager,
} from '../../../test/support/server/opsManagerRig.ts';
import { OpsManagerClient } from '../../operator/opsmanager/client.ts';
import { Project } from '../../operator/opsmanager/project.ts';

useOpsManager();

const STORAGE = { spec: { type: 'Filesystem', path: '/backups', encryption: {} }, password: 'right' };

const BACKUP = drillInput().backups[0]?.status;

const addBackup = (namespace: string, type: string, status: object): Promise<unknown> =>
  server.controlPlane.store.create({
    kind: 'Backup',
    namespace,
    name: 'first',
    spec: { mongodbResourceRef: { name: 'orders' }, type },
    status: { ...BACKUP, storage: 'main', ...status },
  });

test('the operator publishes the rest of a storage whose new password is refused', async () => {
  const { id, at } = await project('keys');
  const connection = {
    baseUrl: server.url,
    publicKey: 'first',
    privateKey: PRIVATE_KEY,
    credentials: 'test',
  };
  const operator = new Project(
    new OpsManagerClient({ ...connection, ca: undefined, verifyCertificate: true }),
    { id },
  );
  const { stored } = await operator.putStorage('main', STORAGE);
  const { namespace } = stored.metadata;
  await addBackup(namespace, 'snapshot', { snapshot: {} });
  const password = async (): Promise<string | undefined> => {
    const secret = stored.spec.encryption?.passwordSecretKeyRef.name;
    return (await server.controlPlane.secrets.get(`users/${namespace}/${secret}/password`))?.reveal();
  };

  const wrong = { spec: { ...STORAGE.spec, readOnly: true }, password: 'wrong' };
  await expect(om.call('PUT', `${at}/belay/backupstorages/main`, wrong)).rejects.toThrow('is not changed');
  expect(await operator.putStorage('main', wrong)).toMatchObject({
    stored: { spec: { readOnly: true } },
    refusal: expect.stringContaining('could not be tried'),
  });
  expect(await password()).toBe('right');
  expect((await operator.putStorage('main', STORAGE)).refusal).toBeUndefined();
  await operator.putStorage('main', { ...wrong, passwordChange: 'Replace' });
  expect(await password()).toBe('wrong');
});

test('an automation config or a snapshot schedule with a shorter window needs confirmRetention', async () => {
  const { id, at } = await project('retention');
  const { namespace } = (await om.call('PUT', `${at}/belay/backupstorages/main`, STORAGE)).metadata;
  const publish = (fields: object) =>
    om.call('PUT', `${at}/automationConfig`, {
      ...config(),
      belay: { spec: { backup: { storage: 'main', ...fields } } },
    });
  await publish({ recoveryWindow: '90d' });
  await applied(id);
  const { store } = server.controlPlane;
  const database = await store.get({ kind: 'MongoDB', namespace, name: 'orders' });
  await addBackup(namespace, 'logical', { source: { ...BACKUP?.source, uid: database?.metadata.uid } });

  await expect
    .poll(() => publish({ recoveryWindow: '3m' }).then(() => publish({ recoveryWindow: '90d' }), String))
    .toContain('set confirmRetention to');
  await expect(publish({})).rejects.toThrow('default of 14d');
  await publish({ recoveryWindow: '30d', confirmRetention: '30d' });
  await applied(id);
  expect((await specOf(namespace)).backup.recoveryWindow).toBe('30d');

  const [{ clusterId }] = (await om.call('GET', `${at}/backupConfigs`)).results;
  const patch = (fields = {}) =>
    om.call('PATCH', `${at}/backupConfigs/${clusterId}/snapshotSchedule`, {
      pointInTimeWindowHours: 24,
      ...fields,
    });
  const refusal = await patch().then(() => '', String);
  await patch({ confirmRetention: /confirmRetention to \W+([\w,=]+)/.exec(refusal)?.[1] ?? 'no refusal' });
  await applied(id);
  expect(refusal).toContain('this loses');
  expect((await specOf(namespace)).backup.recoveryWindow).toBe('24h');
});

test('deleteData is refused while it would lose writes', async () => {
  const { id, at } = await project('unsaved');
  await om.call('PUT', `${at}/belay/backupstorages/main`, STORAGE);
  const url = `${at}/automationConfig`;
  await om.call('PUT', url, { ...config(), belay: { spec: { backup: { storage: 'main' }, paused: true } } });
  await applied(id);
  const { store } = server.controlPlane;
  const restorable = [{ from: '2026-01-01T00:00:00Z', to: '2026-01-02T00:00:00Z' }];
  const get = store.get.bind(store);
  // No agent runs here, so the status of a failing archive is put in by hand.
  vi.spyOn(store, 'get').mockImplementation(async (wanted) => {
    const object = await get(wanted);
    return object?.kind === 'MongoDB'
      ? { ...object, status: { ...(object.status as object), backup: { restorable } } }
      : object;
  });
  expect(await om.send('PUT', url, { belay: { deleteData: true } })).toMatchObject({
    status: 400,
    body: { losses: [{ kind: 'data' }, { kind: 'writes', refused: true }] },
  });
  await om.call('PUT', url, { belay: { deleteData: true, spec: { acceptLoss: ['writes'] } } });
});
