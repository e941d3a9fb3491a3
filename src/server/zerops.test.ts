/** A server with a fake Zerops whose containers never start. */
import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { scratch } from '../../test/support/agent/scratch.ts';
import { TestClient } from '../../test/support/apiClient.ts';
import { silentLog } from '../../test/support/engine/bench.ts';
import { type Json, orders } from '../../test/support/server/rig.ts';
import { FakeZerops } from '../../test/support/zerops/fake.ts';
import { Secret } from '../base/secret.ts';
import { objectPath } from '../cli/core/connection/client.ts';
import { zeropsOf } from '../cli/features/daemons/serverOptions.ts';
import { runtimeName } from '../platforms/zerops/names.ts';
import { type RunningServer, startServer } from './start.ts';
import type { ZeropsOptions } from './zerops.ts';

const directory = scratch();
let fake: FakeZerops;
let server: RunningServer;
let admin: TestClient;

function start(name: string, change: Partial<ZeropsOptions> = {}): Promise<RunningServer> {
  const listen = { host: '127.0.0.1', port: 0 };
  const zerops = {
    url: fake.url,
    project: fake.id,
    tokenFile: fake.tokenFile,
    namespaces: ['shop'],
    node: process.execPath,
    ...change,
  };
  return startServer({
    dataDir: `${directory.path}/${name}`,
    listen,
    agentListen: listen,
    tls: false,
    version: '0',
    log: silentLog,
    zerops,
  });
}

beforeAll(async () => {
  fake = await FakeZerops.start();
  server = await start('server');
  admin = new TestClient(server.url, new Secret(readFileSync(server.tokenFile, 'utf8').trim()));
});
afterAll(async () => {
  await server.close();
  await fake.close();
  directory.remove();
});

const apply = (name: string, spec: Json = {}, client = admin, namespace = 'default') =>
  client.request('POST', '/api/v1/apply', {
    body: orders({ platform: 'zerops', members: 1, ...spec }, { name, namespace }),
    query: { namespace },
  });
const stored = (name: string) =>
  server.controlPlane.store.get({ kind: 'MongoDB', namespace: 'default', name });
const status = (name: string) =>
  expect.poll(async () => JSON.stringify((await stored(name))?.status), { timeout: 60_000 });

async function remove(name: string): Promise<void> {
  await admin.request('DELETE', objectPath('mongodb', 'default', name));
  await expect.poll(() => stored(name), { timeout: 60_000 }).toBeNull();
}

test('A4.5 A4.7 a foreign or masked service blocks all members, and survives the deletion of the database', async () => {
  fake.add({ hostname: runtimeName('foreign-2'), type: 'ubuntu@24.04' });
  fake
    .add({ hostname: runtimeName('masked-1'), type: 'ubuntu@24.04' })
    .variables.push({ id: 'v', key: 'BELAY_OWNER', content: 'x', sensitive: true });
  for (const [name, reason] of [
    ['foreign', 'OwnershipConflict'],
    ['masked', 'OwnershipUnreadable'],
  ] as const) {
    await apply(name, { members: 3 });
    await status(name).toContain(reason);
    await remove(name);
  }
  expect(fake.writes).toEqual([]);
  fake.services.clear();
});

test.each([
  ['only a volume', /[^v]$/, 'lost'],
  ['only a runtime', /v$/, 'lost'],
  ['a failed runtime', /[^v]$/, 'error'],
] as const)('A3.6 A14.3 deletion cleans up an import that left %s', async (_, service, fault) => {
  fake.processFaults.push([service, fault]);
  await apply('partial');
  await status('partial').toContain('failed once');
  await remove('partial');
  expect(fake.services.size).toBe(0);
});

test('A6.7 surplus members that were never deployed are retired with their services', async () => {
  for (let i = 0; i < 9; i++) fake.processFaults.push([/create .*[^v]$/, 'error']);
  await apply('surplus', { members: 3 });
  await expect.poll(() => fake.services.size).toBe(6);
  await apply('surplus', { members: 1 });
  await expect.poll(() => fake.services.size, { timeout: 60_000 }).toBe(2);
  await remove('surplus');
  fake.processFaults.length = 0;
});

test('A1.6 a series resolves to the Percona pin, and a plan changes nothing', async () => {
  await apply('series', { version: '7.0', paused: true });
  expect((await stored('series'))?.spec).toMatchObject({ version: '7.0.48-25' });
  const plan = await admin.request('POST', '/api/v1/apply', {
    query: { dryRun: 'plan' },
    body: orders({ platform: 'zerops' }),
  });
  expect(JSON.stringify(plan)).toMatch(/\.zerops:27017.*initiate/);
  expect(fake.services.size).toBe(0);
});

test('A4.9 fields that Zerops cannot honour are refused together', async () => {
  const storage = {
    apiVersion: 'belay.dev/v1',
    kind: 'BackupStorage',
    metadata: { name: 'disk' },
    spec: { type: 'Filesystem', path: '/backups' },
  };
  await admin.request('POST', '/api/v1/apply', { body: storage });
  const spec = {
    placement: { hosts: ['db1'], spread: 'required' },
    resources: { cpu: '500m', memory: '768Mi' },
    storage: { class: 'ssd' },
    backup: { storage: 'disk' },
  };
  const paths = [
    'placement.hosts',
    'placement.spread',
    'resources.cpu',
    'resources.memory',
    'storage.class',
    'backup.storage',
  ];
  await expect(apply('refused', spec)).rejects.toMatchObject({
    problems: expect.arrayContaining(paths.map((path) => expect.objectContaining({ path: `spec.${path}` }))),
  });
});

test('a scoped operator may use the project only in the listed namespaces', async () => {
  const { token } = await server.controlPlane.tokens.createApiToken({
    name: 'team',
    role: 'operator',
    namespaces: ['shop', 'blog'],
    validFor: null,
  });
  const team = new TestClient(server.url, token);
  await apply('team', { paused: true }, team, 'shop');
  await expect(apply('team', { paused: true }, team, 'blog')).rejects.toThrow('--zerops-namespaces');
  await apply('team', { paused: true }, admin, 'blog');
  await expect(apply('team', { paused: true, members: 7 }, team, 'blog')).rejects.toThrow(
    '--zerops-namespaces',
  );
});

test('A2.6 a revoked token is reported without its value, and a new one is read without a restart', async () => {
  fake.token = 'the-next-token';
  const message = expect.stringContaining('Bearer *** (notAuthorized); check the token');
  await expect(apply('rotated', { paused: true })).rejects.toMatchObject({ problems: [{ message }] });
  writeFileSync(fake.tokenFile, fake.token);
  await apply('rotated', { paused: true });
});

test('invalid settings name their flag', async () => {
  expect(() => zeropsOf({ zeropsProject: 'p' })).toThrow(
    'lack --zerops-url, --zerops-token-file, --public-url',
  );
  await expect(start('other', { url: 'ftp://127.0.0.1' })).rejects.toThrow('--zerops-url');
  await expect(start('other', { tokenFile: fake.token })).rejects.toThrow(
    /^the file of --zerops-token-file does not exist$/,
  );
});
