import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { scratch } from '../../../test/support/agent/scratch.ts';
import { OpsManagerClient, replicaSetConfig } from '../../../test/support/opsManager.ts';
import { secret } from '../../base/secret.ts';
import { booleanAt } from '../../model/schema/paths.ts';
import { keyFileSecret, systemPasswordSecret } from '../../mongodb/effects/core/names.ts';
import { parseMasterKey } from '../../security/seal.ts';
import { storeUrlOf } from '../auth/masterKey.ts';
import { createKey } from '../features/projects/keys.ts';
import { startServer } from '../start.ts';
import { backUpState, restoreState } from '../stateBackup.ts';

const orgId = 'a'.repeat(24);
const MASTER_KEY = 'ab'.repeat(32);
const PRIVATE_KEY = 'a-private-key-of-the-test';
const ORDERS = { kind: 'MongoDB', namespace: 'shop', name: 'orders' };
const POLL = { timeout: 60_000 };
const config = (members: number) =>
  replicaSetConfig(
    'orders',
    Array.from({ length: members }, (_, i) => ({ hostname: `db${i}.test`, port: 27017 })),
  );

function directory(): string {
  const { path: dataDir, remove } = scratch();
  onTestFinished(remove);
  return dataDir;
}

async function start(dataDir = directory(), masterKey = MASTER_KEY) {
  const files = path.join(dataDir, 'bootstrap');
  mkdirSync(files);
  for (const [name, text] of Object.entries({
    orgId,
    publicKey: 'first',
    privateKey: PRIVATE_KEY,
    masterKey,
  }))
    writeFileSync(path.join(files, name), text, { mode: 0o600 });
  const listen = { host: '127.0.0.1', port: 0 };
  const server = await startServer({
    dataDir,
    listen,
    agentListen: listen,
    tls: false,
    version: '1.2.3',
    log: { debug() {}, info() {}, warn() {}, error() {} },
    opsManagerBootstrap: files,
    masterKeyFile: path.join(files, 'masterKey'),
  });
  onTestFinished(() => server.close());
  const om = new OpsManagerClient(server.url, 'first', PRIVATE_KEY);
  const paused = async () => booleanAt(await server.controlPlane.store.get(ORDERS), 'spec', 'paused');
  return { ...server.controlPlane, url: server.url, dataDir, files, om, paused };
}

async function withDatabase() {
  const server = await start();
  const { id } = await server.om.call('POST', '/groups', {
    name: 'shop/orders',
    orgId,
    belay: { namespace: 'shop' },
  });
  const at = `/groups/${id}`;
  await server.om.call('PUT', `${at}/automationConfig`, config(1));
  const exported = () => server.om.call('GET', `${at}/belay/recoveryRecord`);
  await expect.poll(exported, POLL).toBeDefined();
  return { ...server, at, ...(await exported()) };
}

/** The database stays paused until a config without the mark is published, even one that is otherwise the same. */
async function expectResumable({ om, paused }: Awaited<ReturnType<typeof start>>, at: string): Promise<void> {
  const { belay, version } = await om.call('GET', `${at}/automationConfig`);
  expect(belay).toEqual({ restored: true });
  expect(version).toBeGreaterThan(1_000_000);
  expect(await paused()).toBe(true);
  expect((await om.send('GET', `${at}/belay/recoveryRecord`)).status).toBe(204);
  await om.call('PUT', `${at}/automationConfig`, { ...config(1), belay: { spec: {} } });
  await expect.poll(paused, POLL).toBe(false);
}

test('a new store takes over a project from its recovery record', async () => {
  const [old, fresh] = [await withDatabase(), await start()];
  const { record, at } = old;
  const { uid } = (await old.store.get(ORDERS))!.metadata;
  expect(await fresh.om.call('POST', '/belay/recoveryRecords', { record })).toMatchObject({ imported: true });
  expect(await fresh.om.call('POST', '/belay/recoveryRecords', { record })).toMatchObject({
    imported: false,
  });
  expect((await fresh.store.get(ORDERS))?.metadata.uid).toBe(uid);
  expect((await fresh.store.loadState(uid))?.value).toMatchObject({ installation: old.installation });
  const keyFile = (await old.secrets.get(keyFileSecret(uid)))?.reveal();
  expect((await fresh.secrets.get(keyFileSecret(uid)))?.reveal()).toBe(keyFile);
  await expect.poll(() => fresh.engine.leases.fence(uid)?.epoch, POLL).toBeGreaterThan(1_000_000);
  await expectResumable(fresh, at);
});

test('a record is sent only when it has changed', async () => {
  const { om, at, version } = await withDatabase();
  const status = async () => (await om.send('GET', `${at}/belay/recoveryRecord?known=${version}`)).status;
  expect(await status()).toBe(204);
  await om.call('PUT', `${at}/automationConfig`, config(3));
  await expect.poll(status, POLL).toBe(200);
});

test('a record is refused if it is damaged, or with another master key, namespace or project', async () => {
  const [{ record }, fresh, other] = [
    await withDatabase(),
    await start(),
    await start(directory(), 'cd'.repeat(32)),
  ];
  const refusal = async (om: OpsManagerClient, text: string) =>
    (await om.send('POST', '/belay/recoveryRecords', { record: text })).body.errorCode;
  expect(await refusal(other.om, record)).toBe('MASTER_KEY_WRONG');
  for (const text of ['', record.slice(0, -8)])
    expect(await refusal(fresh.om, text)).toBe('INVALID_ATTRIBUTE');
  const key = await createKey(fresh, { description: 'team', orgId, namespaces: ['team'], readOnly: false });
  expect(await refusal(new OpsManagerClient(fresh.url, key.publicKey, key.privateKey), record)).toBe(
    'USER_CANNOT_ACCESS_GROUP',
  );
  await fresh.om.call('POST', '/groups', { name: 'shop/orders', orgId });
  expect(await refusal(fresh.om, record)).toBe('GROUP_ALREADY_EXISTS');
  expect(await fresh.store.get(ORDERS)).toBeNull();
});

test("a project's database resumes after a restore of the state, with a newer record if there is one", async () => {
  const [old, dataDir] = [await withDatabase(), directory()];
  const file = path.join(dataDir, 'state.db');
  await backUpState(storeUrlOf(old.dataDir), file);
  const target = { storeUrl: storeUrlOf(dataDir), dataDir, masterKey: parseMasterKey(MASTER_KEY) };
  expect(await restoreState(file, target)).toMatchObject({ hasOnlyProjects: true });
  const restored = await start(dataDir);
  const imported = async (record: string) =>
    (await restored.om.call('POST', '/belay/recoveryRecords', { record })).imported;
  expect(await imported(old.record)).toBe(false);
  expect(await restored.paused()).toBe(true);

  const name = systemPasswordSecret((await old.store.get(ORDERS))!.metadata.uid, 'userAdmin');
  await old.secrets.put(name, secret('rotated after the backup'));
  const { record } = await old.om.call('GET', `${old.at}/belay/recoveryRecord`);
  expect([await imported(record), await imported(record)]).toEqual([true, false]);
  expect((await restored.secrets.get(name))?.reveal()).toBe('rotated after the backup');
  await expectResumable(restored, old.at);
  expect(await imported((await old.om.call('GET', `${old.at}/belay/recoveryRecord`)).record)).toBe(false);
});

test('a changed bootstrap key replaces the previous one without a restart', { timeout: 90_000 }, async () => {
  const { om, url, files } = await start();
  writeFileSync(path.join(files, 'publicKey'), 'second');
  const status = async (client: OpsManagerClient) => (await client.send('GET', '/orgs')).status;
  await expect.poll(() => status(om), { ...POLL, interval: 1_000 }).toBe(401);
  expect(await status(new OpsManagerClient(url, 'second', PRIVATE_KEY))).toBe(200);
});
