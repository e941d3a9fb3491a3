import { afterEach, beforeEach, expect, test } from 'vitest';
import { type Answer, type ApiRig, makeApi, ORDERS, orders } from '../../../test/support/server/rig.ts';
import { BACKUP_FINALIZER } from '../../mongodb/effects/core/names.ts';

const BASE = '/api/v1/namespaces/default';
const OF_ORDERS = { mongodbResourceRef: { name: 'orders' } };
const POLICY = { storage: 'main', schedules: [] };
let api: ApiRig;
beforeEach(async () => {
  api = await makeApi();
});
afterEach(() => api.close());

const apply = (kind: string, name: string, spec: unknown): Promise<Answer> =>
  api.call('POST', '/api/v1/apply', { body: { apiVersion: 'belay.dev/v1', kind, metadata: { name }, spec } });
const database = (name: string, spec = {}): Promise<Answer> =>
  apply('MongoDB', name, orders({ paused: true, ...spec })['spec']);

async function storeBackup(fields = {}, name = 'b'): Promise<void> {
  const status = { state: 'Succeeded', storage: 'main', ...fields };
  await api.store.create({
    kind: 'Backup',
    namespace: 'default',
    name,
    spec: OF_ORDERS,
    status,
    finalizers: [BACKUP_FINALIZER],
  });
}

test('A11.2 physical backups are refused on MongoDB Community', async () => {
  const backup = { ...POLICY, schedules: [{ name: 'n', cron: '@daily', type: 'physical' }] };
  expect((await database('percona', { backup })).status).toBe(200);
  expect((await database('orders', { version: '8.0.23', backup })).text).toContain('need Percona Server');
  await database('orders', { version: '8.0.23', backup: POLICY });
  expect((await apply('Backup', 'b', { ...OF_ORDERS, type: 'physical' })).text).toContain(
    'need Percona Server',
  );
});

test('a password with a line break is applied with a warning, in either order and repeatedly', async () => {
  const warned = { status: 200, text: expect.stringContaining('main ends with a line break') };
  const secret = (password: string): Promise<Answer> =>
    api.call('POST', '/api/v1/apply', {
      body: { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'key' }, stringData: { password } },
    });
  const encryption = { passwordSecretKeyRef: { name: 'key' } };
  await secret('correct horse\n');
  expect(
    await apply('BackupStorage', 'main', { type: 'Filesystem', path: '/mnt', encryption }),
  ).toMatchObject(warned);
  expect(await secret('correct horse\n')).toMatchObject(warned);
  expect((await secret('correct horse')).text).not.toContain('line break');
});

test('an Azure storage refuses all that needs PBM, and cannot move with its backups', async () => {
  const secrets = {
    credentialsSecretRef: { name: 'key' },
    encryption: { passwordSecretKeyRef: { name: 'key' } },
  };
  const azure = { type: 'Azure', account: 'shop', container: 'backups', ...secrets };
  await apply('BackupStorage', 'main', azure);
  const refusal = { status: 422, text: expect.stringContaining('main holds only snapshots') };
  const backup = { ...POLICY, recoveryWindow: '14d' };
  const schedules = [{ name: 'n', cron: '@daily', type: 'logical', storage: 'other' }];
  expect(await database('orders', { backup: POLICY })).toMatchObject(refusal);
  expect(await database('orders', { backup: { ...backup, schedules } })).toMatchObject(refusal);
  expect((await database('orders', { backup })).status).toBe(200);
  expect(await apply('Backup', 'a', { ...OF_ORDERS, type: 'logical' })).toMatchObject(refusal);
  expect((await apply('Backup', 'a', { ...OF_ORDERS, type: 'snapshot' })).status).toBe(200);
  await storeBackup();
  for (const field of ['account', 'container', 'prefix'])
    expect((await apply('BackupStorage', 'main', { ...azure, [field]: 'other' })).text).toContain(
      'cannot be changed',
    );
});

test('a missing reference warns, and a database without spec.backup refuses a Backup', async () => {
  expect(await database('early', { backup: POLICY })).toMatchObject({
    status: 200,
    text: expect.stringContaining('default/main does not exist'),
  });
  await database('orders');
  expect(await apply('Backup', 'b', OF_ORDERS)).toMatchObject({
    status: 422,
    text: expect.stringContaining('set its spec.backup'),
  });
});

test('a storage with backups can be neither moved nor deleted until they are forgotten', async () => {
  await apply('BackupStorage', 'main', { type: 'Filesystem', path: '/a' });
  await storeBackup();
  expect((await apply('BackupStorage', 'main', { type: 'Filesystem', path: '/b' })).status).toBe(422);
  expect((await api.call('DELETE', `${BASE}/backupstorages/main`)).text).toContain(
    'used by Backup default/b',
  );
  expect((await api.call('DELETE', `${BASE}/backups/b?keepBackups=true`)).status).toBe(204);
  expect((await apply('BackupStorage', 'main', { type: 'Filesystem', path: '/b' })).status).toBe(200);
});

test('a damaged CA bundle is refused', async () => {
  const spec = {
    type: 'S3',
    bucket: 'backups',
    endpointUrl: 'https://127.0.0.1:1',
    caBundle: '-----BEGIN CERTIFICATE----- x',
  };
  expect((await apply('BackupStorage', 'main', spec)).text).toContain('cannot be parsed');
});

test('A11.6 a backup that a clone needs is deleted neither alone nor with its database', async () => {
  await database('orders', { backup: POLICY });
  await storeBackup();
  const { spec } = (await api.call('GET', ORDERS)).body;
  await api.store.create({
    kind: 'MongoDB',
    namespace: 'staging',
    name: 'clone',
    spec: { ...spec, dataSource: { backup: 'b', namespace: 'default' } },
  });
  for (const path of [`${BASE}/backups/b`, `${ORDERS}?deleteBackups=true`])
    expect((await api.call('DELETE', path)).text).toMatch(
      /"a MongoDB in another namespace \(uid [^)]+\) needs backup b/,
    );
  expect((await api.call('DELETE', `${ORDERS}?keepBackups=true`)).status).toBe(202);
});

test.each([
  { backup: undefined, query: '', kept: true },
  { backup: undefined, query: '?deleteBackups=true', kept: false },
  { backup: { ...POLICY, recoveryWindow: '1d', enabled: false }, query: '', kept: true },
  { backup: { ...POLICY, recoveryWindow: '1d' }, query: '?keepBackups=true', kept: true },
  { backup: { ...POLICY, recoveryWindow: '1d' }, query: '?deleteBackups=true', kept: false },
])('the backups after a deletion: %j', async ({ backup, query, kept }) => {
  await database('orders', { backup });
  await storeBackup();
  const { status, text } = await api.call('DELETE', ORDERS + query);
  expect([status, text.includes('belay.dev/keep-backups')]).toEqual([202, kept]);
});

test('a deletion that has begun to delete the backups continues when it is repeated', async () => {
  await database('model');
  const key = { kind: 'MongoDB', namespace: 'default', name: 'orders' };
  const { spec } = (await api.store.get({ ...key, name: 'model' }))!;
  await api.store.create({ ...key, spec, finalizers: ['example.com/test'] });
  await api.store.update(key, { delete: true });
  expect((await api.call('DELETE', ORDERS)).text).not.toContain('belay.dev/keep-backups');
});

test('no option deletes a protected database', async () => {
  await database('orders', { deletionProtection: true });
  for (const query of ['', '?keepBackups=true', '?deleteBackups=true', '?keepVolumes=true'])
    expect((await api.call('DELETE', ORDERS + query)).text).toContain('is protected from deletion');
  await database('orders', { deletionProtection: false });
  expect((await api.call('DELETE', `${ORDERS}?keepBackups=true&deleteBackups=true`)).status).toBe(400);
  expect((await api.call('DELETE', ORDERS)).status).toBe(202);
});

const RANGE = { from: '2026-01-01T00:00:00Z', to: '2026-01-02T00:00:00Z' };

test.each([
  { pitr: 'Running', restorable: [RANGE], deleted: true },
  { pitr: 'Starting', restorable: [RANGE], phase: 'Suspended', deleted: true },
  { pitr: 'Starting', restorable: [RANGE], deleted: false },
  { pitr: 'WaitingForBase', restorable: [RANGE], phase: 'Suspended', deleted: false },
  { pitr: 'Running', restorable: [{ ...RANGE, endReason: 'a gap' }], deleted: false },
  { pitr: 'Running', restorable: [], deleted: false },
])(
  'a deletion relies on a window only if it has the latest writes: %j',
  async ({ deleted, phase = 'Ready', ...backup }) => {
    const key = { kind: 'MongoDB', namespace: 'default' };
    await database('model', { backup: { ...POLICY, recoveryWindow: '1d' } });
    await api.control.engine.close();
    const { spec } = (await api.store.get({ ...key, name: 'model' }))!;
    await api.store.create({
      ...key,
      name: 'orders',
      spec,
      status: { phase, backup: { ...backup, schedules: [] }, conditions: [] },
      finalizers: ['example.com/test'],
    });
    expect((await api.call('DELETE', ORDERS)).text).toContain(
      deleted ? 'belay.dev/keep-backups' : 'cannot be restored',
    );
    expect((await api.call('DELETE', `${ORDERS}?keepBackups=true`)).status).toBe(deleted ? 202 : 409);
    expect((await api.call('DELETE', `${ORDERS}?acceptLoss=writes`)).text).not.toContain('await-archive');
    expect((await api.call('DELETE', ORDERS)).status).toBe(202);
  },
);

test('nothing may write to a read-only storage, in whichever order it is applied', async () => {
  const storage = (readOnly: boolean): Promise<Answer> =>
    apply('BackupStorage', 'main', { type: 'Filesystem', path: '/mnt', readOnly });
  await storage(true);
  expect((await database('orders', { backup: POLICY })).text).toContain('remove spec.readOnly');
  expect((await apply('Backup', 'b', { ...OF_ORDERS, storage: 'main' })).text).toContain(
    'remove spec.readOnly',
  );
  await storage(false);
  await storeBackup();
  expect((await storage(true)).text).toContain('Backup default/b changes the');
  await database('orders', { backup: POLICY });
  expect((await storage(true)).text).toContain('MongoDB default/orders changes the');
});

const hour = (count: number): string => `2023-01-01T0${count}:00:00Z`;
const rangeOf = (pbmName: string, prefix: string, from: number, to: number) => ({
  ...{ pbmName, prefix, continuous: true },
  ...{ restoreTo: hour(from), restorableUntil: hour(to), rangeEndReason: 'ended' },
});

test("a deleted database's snapshot is needed by the database that continues from it", async () => {
  await database('orders', { backup: { ...POLICY, recoveryWindow: '1d' } });
  const source = { uid: 'deleted', name: 'orders', type: 'ReplicaSet', replicaSets: [] };
  await storeBackup({ ...rangeOf('a', 'old', 1, 2), source });
  await storeBackup({ ...rangeOf('c', 'new', 3, 9), continues: { snapshot: 'a' } }, 'continuation');
  expect((await api.call('DELETE', `${BASE}/backups/b`)).text).toContain('is the last snapshot that');
  await storeBackup(rangeOf('d', 'new', 4, 9), 'next');
  const { spec } = (await api.call('GET', ORDERS)).body;
  const clone = { kind: 'MongoDB', namespace: 'default', name: 'clone' };
  await api.store.create({ ...clone, spec: { ...spec, dataSource: { backup: 'continuation' } } });
  expect((await api.call('DELETE', `${BASE}/backups/b`)).text).toContain('needs backup continuation');
  await api.store.update(clone, { delete: true });
  expect((await api.call('DELETE', `${BASE}/backups/b`)).body.losses).toMatchObject([
    { kind: 'backups', refused: false },
    { kind: 'restorable-times', refused: true, backups: ['continuation'] },
  ]);
  expect(
    String((await api.call('DELETE', `${BASE}/backups/b?acceptLoss=restorable-times`)).headers['warning']),
  ).toContain(`loses the restorable time from ${hour(1)} to ${hour(2)}, ${hour(3)} to ${hour(4)}`);
});

test('a safety backup stays while its restore can be undone', async () => {
  await database('orders');
  await storeBackup();
  const status = { state: 'Succeeded', safetyBackup: 'b', undoUntil: '2999-01-01T00:00:00Z' };
  await api.store.create({ kind: 'Restore', namespace: 'default', name: 'r', spec: OF_ORDERS, status });
  expect((await api.call('DELETE', `${BASE}/backups/b`)).text).toContain('belay delete restore r');
});

test("the keys of a storage stay while it has an existing database's backups", async () => {
  const stringData = { accessKeyId: 'a', secretAccessKey: 'b' };
  await api.call('POST', '/api/v1/apply', {
    body: { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'keys' }, stringData },
  });
  const location = { type: 'S3', bucket: 'backups', endpointUrl: 'https://127.0.0.1:1' };
  await apply('BackupStorage', 'main', { ...location, credentialsSecretRef: { name: 'keys' } });
  await database('orders');
  await storeBackup();
  expect((await api.call('DELETE', `${BASE}/secrets/keys`)).text).toContain('orders cannot be restored');
  await api.call('DELETE', `${BASE}/backups/b?keepBackups=true`);
  expect((await api.call('DELETE', `${BASE}/secrets/keys`)).status).toBe(204);
});
