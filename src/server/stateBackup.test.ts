import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { scratch } from '../../test/support/agent/scratch.ts';
import { token } from '../../test/support/store/bench.ts';
import { postgresMissing, startPostgres } from '../../test/support/store/postgres.ts';
import { auditRecord } from '../../test/support/store/security-suite.ts';
import { secret } from '../base/secret.ts';
import type { Store } from '../engine/store.ts';
import { OPERATION_FINALIZER } from '../mongodb/effects/core/names.ts';
import { generateMasterKeyText, parseMasterKey } from '../security/seal.ts';
import { openSecrets } from '../security/secrets.ts';
import { openStore } from '../store/open.ts';
import { storeUrlOf } from './auth/masterKey.ts';
import { systemClock } from './core/clock.ts';
import { claimFolder } from './core/instance.ts';
import { backUpState, restoreState } from './stateBackup.ts';

const newKey = () => parseMasterKey(generateMasterKeyText().reveal());
const masterKey = newKey();
const silent = { debug() {}, info() {}, warn() {}, error() {} };
const ORDERS = { kind: 'MongoDB', namespace: 'default', name: 'orders' };

async function open(url: string): Promise<Store> {
  const store = await openStore(url, { clock: systemClock });
  onTestFinished(() => store.close());
  return store;
}

async function installation(postgres?: string) {
  const { path: dataDir, remove } = scratch();
  onTestFinished(remove);
  const url = (name: string): string =>
    postgres ? `${postgres}${postgres.includes('?') ? '&' : '?'}schema=${name}` : join(dataDir, name);
  const store = await open(url('source'));
  await (await openSecrets(store, masterKey)).put('installation/password', secret('plain-text-password'));
  await store.create({ ...ORDERS, spec: { members: 3 } });
  return {
    store,
    source: url('source'),
    file: join(dataDir, 'out', 'state.db'),
    target: { storeUrl: url('target'), dataDir, masterKey },
  };
}

async function roundTrip(postgres?: string): Promise<void> {
  const { store, source, file, target } = await installation(postgres);
  await store.create({ ...ORDERS, kind: 'Operation', spec: {}, finalizers: [OPERATION_FINALIZER] });
  const event = (index: number) =>
    ({
      namespace: 'default',
      regarding: { kind: 'Host', name: `h${index}`, uid: `u${index}` },
      type: 'Normal',
      reason: 'Joined',
      message: '',
      at: Date.now(),
    }) as const;
  await store.recordEvents(Array.from({ length: 600 }, (_, index) => event(index)));
  await store.acquireLeases(['lease'], 'first', 1, 0);
  await store.appendAudit(auditRecord());
  for (const kind of ['api', 'session'] as const)
    await store.putToken(token(kind, { kind, role: 'viewer:shop' }));
  await backUpState(source, file);
  const [later] = await store.acquireLeases(['lease'], 'second', 1, 10);
  expect(readFileSync(file).includes('plain-text-password')).toBe(false);
  expect(statSync(file).mode & 0o777).toBe(0o600);

  expect(await restoreState(file, target)).toMatchObject({
    paused: ['default/orders'],
    droppedOperations: ['default/orders'],
  });
  const restored = await open(target.storeUrl);
  expect((await restored.get(ORDERS))?.spec).toEqual({ members: 3, paused: true });
  expect(await restored.get({ ...ORDERS, kind: 'Operation' })).toBeNull();
  expect((await (await openSecrets(restored, masterKey)).get('installation/password'))?.reveal()).toBe(
    'plain-text-password',
  );
  expect((await restored.acquireLeases(['lease'], 'third', 1, 0))[0]?.epoch).toBeGreaterThan(later!.epoch);
  expect(await restored.audit({ limit: 9 })).toMatchObject([auditRecord()]);
  expect((await restored.getToken('api'))?.role).toBe('viewer:shop');
  expect(await restored.getToken('session')).toBeNull();
  await restored.recordEvents([event(600)]);
  expect(await restored.events({ limit: 1_000 })).toHaveLength(601);
  await expect(restoreState(file, target)).rejects.toMatchObject({ code: 'StoreNotEmpty' });
}

test('an open SQLite store is backed up and restored', () => roundTrip());

test.skipIf(postgresMissing())(
  'an open PostgreSQL store is backed up and restored',
  { timeout: 180_000 },
  async () => {
    const postgres = await startPostgres();
    onTestFinished(() => postgres.stop());
    await roundTrip(postgres.url);
  },
);

test('bad input is refused and leaves the target usable', async () => {
  const { source, file, target } = await installation();
  await expect(backUpState(`${source}-absent`, file)).rejects.toThrow('there is no store');
  await backUpState(source, file);
  await expect(backUpState(source, file)).rejects.toThrow('already exists');
  await expect(restoreState(file, { ...target, masterKey: newKey() })).rejects.toMatchObject({
    code: 'MasterKeyWrong',
  });
  for (const content of ['', 'text', readFileSync(file).subarray(0, 20_000)]) {
    writeFileSync(`${file}.bad`, content);
    await expect(restoreState(`${file}.bad`, target)).rejects.toMatchObject({ code: 'StoreDamaged' });
  }
  expect((await restoreState(file, target)).paused).toHaveLength(1);
});

test('with replace, the previous store is kept, and only after the backup has been checked', async () => {
  const { source, file, target: other } = await installation();
  const target = { ...other, storeUrl: storeUrlOf(other.dataDir) };
  await backUpState(source, file);
  await expect(restoreState(file, other, true)).rejects.toThrow('--replace applies only');
  const storeFile = join(target.dataDir, 'belay.db');
  writeFileSync(storeFile, 'damaged');
  await expect(restoreState(file, { ...target, masterKey: newKey() }, true)).rejects.toThrow('master key');
  const running = await claimFolder(target.dataDir, { releaseLeases: async () => {} }, silent);
  await expect(restoreState(file, target, true)).rejects.toMatchObject({ code: 'DataFolderInUse' });
  expect(readFileSync(storeFile, 'utf8')).toBe('damaged');
  running.release();
  const { replaced } = await restoreState(file, target, true);
  expect(readFileSync(join(replaced!, 'belay.db'), 'utf8')).toBe('damaged');
  expect(await (await open(target.storeUrl)).get(ORDERS)).not.toBeNull();
});

test.each([
  { kind: 'Restore', spec: {} },
  { kind: 'MongoDB', spec: { dataSource: { backup: 'nightly' } } },
])('no backup is written while a $kind waits to replace data', async (object) => {
  const { store, source, file } = await installation();
  await store.create({ namespace: 'default', name: 'copy', ...object });
  await expect(backUpState(source, file)).rejects.toThrow('a restore is in progress: default/copy');
  expect(readdirSync(join(file, '..'))).toEqual([]);
});

test('a restore that was running during a scheduled backup is dropped, and does not run again', async () => {
  const { store, source, file, target } = await installation();
  const key = { ...ORDERS, kind: 'Restore' };
  await store.create({
    ...key,
    spec: { mongodbResourceRef: { name: 'orders' } },
    status: { state: 'Running' },
  });
  await backUpState(source, file, { duringRestores: true });
  expect(await restoreState(file, target)).toMatchObject({ abandonedRestores: ['default/orders'] });
  expect(await (await open(target.storeUrl)).get(key)).toBeNull();
});

test("a backup in the control plane's own process keeps its lock on the SQLite file", async () => {
  const { source, file } = await installation();
  await backUpState(source, file);
  expect(readFileSync('/proc/locks', 'utf8')).toContain(`:${statSync(source).ino} `);
});
