import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import {
  type Document,
  OpsManagerClient,
  PUBLIC_API,
  replicaSetConfig,
  shardedConfig,
} from '../../../test/support/opsManager.ts';
import { app, orders } from '../../../test/support/server/rig.ts';
import { secret } from '../../base/secret.ts';
import { MINUTE } from '../../base/units.ts';
import { challenge, isFreshNonce, parseDigest, verifyDigest } from '../features/projects/digest.ts';
import { PROJECT_KIND, readProject, verifyAgentKey } from '../features/projects/projects.ts';
import { type RunningServer, startServer } from '../start.ts';
import { PUBLIC_ROUTES } from './api.ts';
import { automationStatus, observeProject } from './status.ts';

const orgId = 'a'.repeat(24);
const PRIVATE_KEY = 'a-private-key-of-the-test';
const dir = mkdtempSync(path.join(os.tmpdir(), 'belay-ops-manager-'));
let server: RunningServer;
let om: OpsManagerClient;

async function start(publicKey: string, privateKey = PRIVATE_KEY): Promise<void> {
  const opsManagerBootstrap = path.join(dir, 'bootstrap');
  mkdirSync(opsManagerBootstrap, { recursive: true });
  for (const [name, text] of Object.entries({ orgId, publicKey, privateKey }))
    writeFileSync(path.join(opsManagerBootstrap, name), `${text}\n`);
  const listen = { host: '127.0.0.1', port: 0 };
  const log = { debug() {}, info() {}, warn() {}, error() {} };
  server = await startServer({
    dataDir: dir,
    listen,
    agentListen: listen,
    tls: false,
    version: '1.2.3',
    log,
    opsManagerBootstrap,
  });
  om = new OpsManagerClient(server.url, publicKey, privateKey);
}
beforeAll(() => start('first'));
afterAll(async () => {
  await server.close();
  rmSync(dir, { recursive: true });
});

async function rest(method: string, url: string, body?: unknown): Promise<Document> {
  const authorization = `Bearer ${readFileSync(server.tokenFile, 'utf8').trim()}`;
  const answer = await fetch(`${server.url}/api/v1${url}`, {
    method,
    headers: { authorization, ...(body !== undefined && { 'content-type': 'application/json' }) },
    ...(body !== undefined && { body: JSON.stringify(body) }),
  });
  return JSON.parse((await answer.text()) || '{}');
}

async function clientFor(settings: object): Promise<OpsManagerClient> {
  const { publicKey, privateKey } = await rest('POST', '/api-keys', { description: 'test', ...settings });
  return new OpsManagerClient(server.url, publicKey, privateKey);
}

const endpoints = (count: number) =>
  Array.from({ length: count }, (_, i) => ({ hostname: `db${i}.test`, port: 27017 }));
const config = (members = 3): Document => replicaSetConfig('orders', endpoints(members));
const user = (more: object = {}): Document => ({
  user: 'app',
  db: 'admin',
  initPwd: 'user-password',
  ...more,
});
const applied = (id: string) => om.until(id, ({ belay }) => belay.reason !== 'ApplyConfig', 20_000);
const specOf = async (namespace: string): Promise<Document> =>
  (await rest('GET', `/namespaces/${namespace}/mongodb/orders`)).spec;
const auditOf = async (query: string): Promise<readonly string[]> =>
  (await rest('GET', `/audit?${query}`)).items
    .map((item: Document) => `${item.type} ${item.action}`)
    .reverse();

async function project(
  name: string,
  document?: Document,
): Promise<{ id: string; at: string; agentApiKey: string }> {
  const created = await om.call('POST', '/groups', { name, orgId });
  const at = `/groups/${created.id}`;
  if (document !== undefined) await om.call('PUT', `${at}/automationConfig`, document);
  await applied(created.id);
  return { ...created, at };
}

test('B4.1 the digest matches the example of RFC 2617, and nonces expire', () => {
  const fields = parseDigest(
    'Digest username="Mufasa", realm="testrealm@host.com", nonce="dcd98b7102dd2f0e8b11d0f600bfb0c093", uri="/dir/index.html", qop=auth, nc=00000001, cnonce="0a4f113b", response="6629fae49393a05397450978507c4ef1"',
  )!;
  const key = secret('939e7578ed9e3c518a452acee763bce9');
  expect(['GET', 'PUT'].map((method) => verifyDigest(fields, key, method))).toEqual([true, false]);
  const { nonce = '' } = parseDigest(challenge(key, 0, false))!;
  expect([4, 6].map((minutes) => isFreshNonce(key, nonce, minutes * MINUTE))).toEqual([true, false]);
  expect(isFreshNonce(secret('another'), nonce, 0)).toBe(false);
});

test('B4.6 accepts doubled and trailing slashes, empty bodies and repeated nonce counts', async () => {
  const { at } = await project('quirks');
  const slashed = new OpsManagerClient(`${server.url}/`, om.publicKey, om.privateKey);
  const versions = await slashed.send('GET', '/softwareComponents/versions/');
  expect(versions.body.automationVersion).toBe('1.2.3');
  expect(versions.headers.get('x-mongodb-service-version')).toMatch(/versionString=8\.0/);
  expect(await om.call('POST', `${at}/automationConfig/updateAgentVersions`)).toEqual({
    automationAgentVersion: '1.2.3',
  });
  const headers = { authorization: await om.authorization('GET', '/orgs') };
  const statuses = ['/orgs', '/orgs', '/groups'].map(
    async (url) => (await fetch(server.url + PUBLIC_API + url, { headers })).status,
  );
  expect(await Promise.all(statuses)).toEqual([200, 200, 401]);
  expect((await om.send('GET', '/unknown')).body).toMatchObject({
    error: 404,
    reason: 'Not Found',
    errorCode: 'RESOURCE_NOT_FOUND',
  });
  for (const body of ['{"initPwd": "x', '[]', undefined])
    expect((await om.send('PUT', `${at}/automationConfig`, body)).status).toBe(400);
});

test('B4.1 projects are unique, paged and tagged, and agent keys can be revoked', async () => {
  const global = await clientFor({ organization: null });
  const first = await global.call('POST', '/groups', { name: 'Web Shop' });
  expect((await global.call('GET', '/orgs?name=Web')).results).toEqual([
    { id: first.orgId, name: 'Web Shop' },
  ]);
  const racing = await Promise.all(
    [1, 2].map(() => global.send('POST', '/groups', { name: 'b', orgId: first.orgId })),
  );
  expect(racing.map(({ status }) => status).sort()).toEqual([201, 409]);
  const groups = `/orgs/${first.orgId}/groups`;
  const pages = await Promise.all(
    [1, 2].map((n) => global.call('GET', `${groups}?itemsPerPage=1&pageNum=${n}`)),
  );
  expect(pages.map((page) => [page.totalCount, page.links.at(-1).rel])).toEqual([
    [2, 'next'],
    [2, 'previous'],
  ]);
  expect(pages.map((page) => page.results[0].name).sort()).toEqual(['Web Shop', 'b']);
  const at = `/groups/${first.id}`;
  await global.call('PATCH', at, { ...first, tags: ['SHOP'] });
  expect((await global.call('GET', `${groups}?name=Web+Shop`)).results).toMatchObject([{ tags: ['SHOP'] }]);
  expect((await global.call('GET', '/groups/byName/Web%20Shop')).id).toBe(first.id);
  const { store } = server.controlPlane;
  const { id, key } = await global.call('POST', `${at}/agentapikeys`, { desc: 'second' });
  expect(await verifyAgentKey(store, first.id, key)).toMatchObject({ keyId: id });
  await global.call('DELETE', `${at}/agentapikeys/${id}`);
  expect(await verifyAgentKey(store, first.id, key)).toBeNull();
  await global.call('DELETE', at);
  expect((await global.call('POST', '/groups', { name: 'Web Shop' })).id).not.toBe(first.id);
  expect((await global.send('GET', at)).body.errorCode).toBe('GROUP_NOT_FOUND');
});

test('B4.1 OPS-06 every route enforces the scope of the key, and denials name their cause', async () => {
  const { id, at } = await project('scoped');
  const outsiders = [await clientFor({ organization: 'other' }), await clientFor({ namespaces: ['other'] })];
  const reader = await clientFor({ readOnly: true });
  for (const route of PUBLIC_ROUTES) {
    const denied = [
      ...(route.path.includes(':groupId') ? outsiders : []),
      ...(route.method !== 'GET' || route.secret ? [reader] : []),
    ];
    for (const client of denied)
      expect((await client.send(route.method, route.path.replace(/:\w+/g, id))).status, route.path).toBe(403);
  }
  for (const client of outsiders) {
    expect((await client.call('GET', '/groups')).results).toEqual([]);
    expect((await client.send('POST', '/groups', { name: 'scoped/x', orgId })).status).toBe(403);
  }
  expect((await om.send('GET', `/orgs/${'b'.repeat(24)}`)).body.detail).toContain(
    `belongs to organisation ${orgId}`,
  );
  expect((await om.send('POST', '/groups', { name: 'x' })).body.errorCode).toBe('API_KEY_CANNOT_CREATE_ORG');
  await reader.call('GET', `${at}/automationStatus`);
  await rest('DELETE', `/api-keys/${reader.publicKey}`);
  for (const client of [reader, new OpsManagerClient(server.url, om.publicKey, 'wrong')])
    expect((await client.send('GET', at)).body).toMatchObject({ error: 401, errorCode: 'INVALID_API_KEY' });
  expect(await auditOf('type=denial&limit=3')).toEqual([
    `denial POST ${PUBLIC_API}/groups`,
    ...Array(2).fill(`denial GET ${PUBLIC_API}${at}`),
  ]);
});

test('B4.2 keeps unknown fields, fills defaults, stores no plain secret and counts only changes', async () => {
  const document = { ...config(), cpsModules: [{ a: null }] };
  Object.assign(document.auth, {
    usersWanted: [user({ note: 1 })],
    autoPwd: 'agent-password',
    autoAuthMechanisms: ['SCRAM-SHA-256'],
  });
  document.processes[0].note = 2;
  document.replicaSets[0].members[0].note = 3;
  const { at, agentApiKey } = await project('round-trip', document);
  const url = `${at}/automationConfig`;
  const read = await om.call('GET', url);
  expect(read).toMatchObject({
    ...document,
    version: 2,
    sharding: [],
    auth: {
      autoAuthMechanism: 'SCRAM-SHA-256',
      usersWanted: [{ note: 1, scramSha256Creds: { iterationCount: 15_000 } }],
    },
  });
  expect(read.replicaSets[0].members[1]).toMatchObject({
    votes: 1,
    priority: 1,
    hidden: false,
    buildIndexes: true,
  });
  expect(JSON.stringify(read)).not.toContain('user-password');
  for (const same of [document, { ...read, version: 1 }])
    expect((await om.call('PUT', url, same)).version).toBe(2);
  expect((await om.send('GET', url, undefined, { 'if-none-match': '"2"' })).status).toBe(304);
  expect(await auditOf('namespace=round-trip')).toEqual([
    'change createProject',
    'change updateAutomationConfig',
    'secret-read getAutomationConfig',
  ]);
  const racing = await Promise.all(
    [1, 2, 3].map((n) => om.send('PUT', url, { ...read, n }, { 'if-match': '"2"' })),
  );
  expect(racing.map(({ status }) => status).sort()).toEqual([200, 412, 412]);
  await om.call('PUT', `${url}/monitoringAgentConfig`, { username: 'monitor' });
  expect(await om.call('GET', `${url}/monitoringAgentConfig`)).toEqual({ username: 'monitor' });
  const files = readdirSync(dir, { withFileTypes: true }).filter((entry) => entry.isFile());
  // Another process reads them: closing a file here would release SQLite's locks.
  const stored = execFileSync(
    'cat',
    files.map(({ name }) => name),
    { cwd: dir, maxBuffer: 2 ** 28 },
  );
  expect(stored.includes('round-trip')).toBe(true);
  for (const text of [
    'agent-password',
    PRIVATE_KEY,
    agentApiKey,
    read.auth.usersWanted[0].scramSha256Creds.storedKey,
  ])
    expect(stored.includes(text), text).toBe(false);
});

test('B4.2 B4.3 refuses a bad document at its own path and changes nothing', async () => {
  const { at } = await project('refusals', config());
  const each = (edit: (process: Document) => unknown) => (c: Document) => c.processes.forEach(edit);
  const set = Object.assign;
  const cases: readonly (readonly [string, (config: Document) => unknown])[] = [
    ['processes', (c) => set(c, { processes: 5 })],
    ['processes[1].hostname', (c) => set(c.processes[1], { hostname: 'db0.test' })],
    ['processes[1].hostname', (c) => set(c.processes[1], { hostname: 'no spaces' })],
    ['processes[2].args2_6.net.port', (c) => set(c.processes[2].args2_6.net, { port: 70_000 })],
    ['processes[1].version', (c) => set(c.processes[1], { version: '8.0.4' })],
    ['processes[0].version', each((p) => set(p, { version: '4.4.0' }))],
    ['processes[0].featureCompatibilityVersion', each((p) => set(p, { featureCompatibilityVersion: '7.0' }))],
    ['processes[0].args2_6.net.bindIp', each((p) => set(p.args2_6.net, { bindIp: '127.0.0.1' }))],
    [
      'processes[1].args2_6.systemLog.verbosity',
      (c) => set(c.processes[1].args2_6.systemLog, { verbosity: 1 }),
    ],
    ['processes[2]', (c) => c.replicaSets[0].members.pop()],
    ['replicaSets[0].members[2].host', (c) => c.processes.pop()],
    ['replicaSets[0].members[2].arbiterOnly', (c) => set(c.replicaSets[0].members[2], { arbiterOnly: true })],
    ['replicaSets[0].members[2].priority', (c) => set(c.replicaSets[0].members[2], { hidden: true })],
    ['replicaSets[0]._id', (c) => set(c, replicaSetConfig('renamed', endpoints(3)))],
    ['auth.deploymentAuthMechanisms[1]', (c) => c.auth.deploymentAuthMechanisms.push('PLAIN')],
    ['auth.deploymentAuthMechanisms', (c) => c.auth.deploymentAuthMechanisms.push('MONGODB-X509')],
    ['auth.usersWanted[0]', (c) => c.auth.usersWanted.push(user({ initPwd: null }))],
    ['auth.usersWanted[1]', (c) => c.auth.usersWanted.push(user(), user())],
    ['auth.usersWanted[0].user', (c) => c.auth.usersWanted.push(user({ user: 'userAdmin' }))],
    ['auth.usersWanted[0].initPwd', (c) => c.auth.usersWanted.push(user({ initPwd: 'user-password\n' }))],
    [
      'auth.usersWanted[0].scramSha1Creds.salt',
      (c) => c.auth.usersWanted.push(user({ scramSha1Creds: { salt: 'user-password' } })),
    ],
    ['roles[0].db', (c) => set(c, { roles: [{ role: 'r' }] })],
    ['belay.spec.platform', (c) => set(c, { belay: { spec: { platform: 'hosts' } } })],
    ['belay.deleteData', (c) => set(c, { belay: { deleteData: true } })],
  ];
  for (const [field, edit] of cases) {
    const document = config();
    edit(document);
    const { body } = await om.send('PUT', `${at}/automationConfig`, document);
    expect.soft(body.parameters, body.detail).toContain(field);
    expect.soft(body.detail).not.toContain('user-password');
  }
  expect((await om.call('GET', `${at}/automationConfig`)).version).toBe(2);
});

test('B4.3 B4.4 translates each topology, and reports no process at its goal without an agent', async () => {
  const four = config(4);
  four.auth.disabled = true;
  const status = await om.until((await project('even', four)).id, ({ belay }) =>
    belay.message.includes('db0.test'),
  );
  expect((await specOf('even')).memberConfig.map((member: Document) => member.votes)).toEqual([1, 1, 1, 0]);
  expect((await specOf('even')).maintenance.interruption).toBe('Never');
  expect(status.processes.map((process) => process.lastGoalVersionAchieved)).toEqual([-1, -1, -1, -1]);
  expect(status.belay).toMatchObject({
    ready: false,
    databaseReady: false,
    message: expect.stringContaining('db0.test'),
  });
  expect(status.belay.warnings.join()).toMatch(/always enables authentication.*orders-3 does not vote/);
  await project('single', { processes: [{ ...config().processes[0], name: 'orders', args2_6: {} }] });
  expect(await specOf('single')).toMatchObject({
    type: 'Standalone',
    maintenance: { interruption: 'Allowed' },
  });
  const { at } = await project('sharded', shardedConfig('orders', endpoints(4)));
  expect(await specOf('sharded')).toMatchObject({ shardCount: 2, configServerCount: 1, mongosCount: 1 });
  const { results } = await om.call('GET', `${at}/clusters`);
  expect(results.map((cluster: Document) => cluster.shardName ?? cluster.typeName)).toEqual([
    'SHARDED_REPLICA_SET',
    'CONFIG_SERVER_REPLICA_SET',
    'orders-0',
    'orders-1',
  ]);
  expect((await om.send('PATCH', `${at}/backupConfigs/${results[2].id}`, {})).body.errorCode).toBe(
    'CANNOT_MODIFY_SHARD_BACKUP_CONFIG',
  );
});

test('a draining shard needs permission, and keeps its processes outside shardCount', async () => {
  const document = shardedConfig('orders', endpoints(4));
  const { at } = await project('draining', document);
  document.sharding[0].draining = [document.sharding[0].shards.pop()._id];
  const refused = await om.send('PUT', `${at}/automationConfig`, document);
  expect(JSON.stringify(refused.body)).toContain('shardRemoval: Allowed');
  const belay = { spec: { maintenance: { shardRemoval: 'Allowed' } } };
  await om.call('PUT', `${at}/automationConfig`, { ...document, belay });
  const spec = { shardCount: 1, kubernetes: { groups: { length: 4 } } };
  await expect.poll(() => specOf('draining')).toMatchObject(spec);
});

test('B4.3 horizons reach the spec', async () => {
  const document = config(1);
  document.processes[0].args2_6.net.tls.mode = 'requireSSL';
  document.replicaSets[0].members[0].horizons = { outside: 'db.example.com:30000' };
  await project('horizons', document);
  expect((await specOf('horizons')).connectivity.replicaSetHorizons).toEqual([
    { outside: 'db.example.com:30000' },
  ]);
});

test('B4.1 B4.6 OPS-01 the bookkeeping calls of the Go operator work, and a freed project lists no old host', async () => {
  const { id, at } = await project('bookkeeping', config(1));
  const policies = {
    externalManagementSystem: { name: 'operator' },
    policies: [{ policy: 'EXTERNALLY_MANAGED_LOCK' }],
  };
  await om.call('PUT', `${at}/controlledFeature`, policies);
  expect(await om.call('GET', `${at}/controlledFeature`)).toEqual(policies);
  const assignment = await om.call('PUT', `/admin/backup${at}`, await om.call('GET', `/admin/backup${at}`));
  expect((await om.send('PUT', `/admin/backup${at}`, { ...assignment, labelFilter: ['a'] })).status).toBe(
    400,
  );
  await om.call('PUT', `${at}/automationConfig/systemLogRotateConfig`, { sizeThresholdMB: 100 });
  expect((await applied(id)).belay.warnings.join()).toContain('systemLogRotateConfig: has no effect');
  const host = await om.call('POST', `${at}/hosts`, endpoints(1)[0]);
  expect((await om.send('DELETE', `${at}/hosts/${host.id}`)).body.errorCode).toBe(
    'HOST_MANAGED_BY_AUTOMATION',
  );
  await om.call('PUT', `${at}/automationConfig`, {});
  await om.until(id);
  await om.call('PUT', `${at}/automationConfig`, replicaSetConfig('next', endpoints(2).slice(1)));
  expect((await applied(id)).processes).toMatchObject([{ name: 'next-0' }]);
  expect((await om.call('GET', `${at}/hosts/`)).results).toMatchObject([{ hostname: 'db1.test' }]);
});

test('TEN-07 a database has one owner, and stays until it is deleted explicitly', async () => {
  const document = config();
  document.auth.usersWanted.push(user());
  const { id, at } = await project('owned/a', document);
  await rest('POST', '/namespaces/native/mongodb', orders());
  for (const name of ['owned/b', 'native'])
    await expect(project(name, config())).rejects.toThrow(/400 .*already exists outside this project/);
  const database = '/namespaces/owned/mongodb/orders';
  const users = '/namespaces/owned/mongodbusers';
  const { name } = (await rest('GET', users)).items[0].metadata;
  for (const answer of [
    await rest('PUT', database, orders()),
    await rest('DELETE', database),
    await rest('PUT', `${users}/${name}`, app({}, { name })),
  ])
    expect(answer.detail).toContain(`managed by Ops Manager project ${id}`);
  expect(
    (await rest('POST', '/namespaces/copy/mongodb', orders(await specOf('owned')))).errors,
  ).toMatchObject([{ path: 'spec.platform' }]);
  await om.call('PUT', `${at}/automationConfig`, {});
  expect((await om.until(id, ({ belay }) => belay.ready, 20_000)).processes).toEqual([]);
  expect((await specOf('owned')).suspend).toBe(true);
  expect((await om.send('DELETE', at)).status).toBe(409);
  await rest('DELETE', database);
  await expect.poll(async () => (await rest('GET', users)).items, { timeout: 20_000 }).toEqual([]);
  expect((await om.send('DELETE', at)).status).toBe(202);
});

const operate = (namespace: string, type: string): Promise<Document> =>
  rest('POST', `/namespaces/${namespace}/operations`, {
    spec: { type, mongodbResourceRef: { name: 'orders' } },
  });

test('a database that its automation config suspends cannot be resumed by an operation', async () => {
  const { id, at } = await project('stopped', config());
  await om.call('PUT', `${at}/automationConfig`, { ...config(), belay: { spec: { suspend: true } } });
  await om.until(id, ({ belay }) => belay.ready, 20_000);
  expect(JSON.stringify(await operate('stopped', 'Resume'))).toMatch(
    /Refused.*kubectl patch mongodb orders.*false/,
  );
});

test('a database that an operation suspended misses its goal until it is resumed', async () => {
  const { id } = await project('left', config());
  expect(await operate('left', 'Suspend')).toMatchObject({ kind: 'Operation' });
  const { belay, processes } = await om.until(id, ({ belay }) => belay.phase === 'Suspended', 20_000);
  expect(belay).toMatchObject({ databaseReady: false, blocked: true, reason: 'SuspendedOutsideConfig' });
  expect(processes[0]?.errorString).toContain('belay resume orders -n left');
  expect(await operate('left', 'Resume')).toMatchObject({ kind: 'Operation' });
  await expect.poll(async () => (await specOf('left')).suspend, { timeout: 20_000 }).toBe(false);
});

test('B4.1 TEN-01 backup settings become a policy, and use only the storages of the project', async () => {
  const { id, at } = await project('backups/a', config());
  const spec = { type: 'Filesystem', path: '/backups' };
  await rest('POST', '/namespaces/backups/backupstorages', {
    apiVersion: 'belay.dev/v1',
    kind: 'BackupStorage',
    metadata: { name: 'native' },
    spec,
  });
  const storages = `${at}/belay/backupstorages`;
  expect((await om.send('PUT', `${storages}/native`, { spec })).status).toBe(409);
  expect((await om.send('DELETE', `${storages}/native`)).status).toBe(404);
  await expect(
    om.edit(id, (c) => Object.assign(c, { belay: { spec: { backup: { storage: 'native' } } } })),
  ).rejects.toThrow('belay.spec.backup.storage');
  const s3 = {
    type: 'S3',
    bucket: 'bucket',
    endpointUrl: server.url,
    credentialsSecretRef: { name: 'native' },
  };
  expect((await om.send('PUT', `${storages}/default`, { spec: s3 })).status).toBe(400);
  const settings = `${at}/backupConfigs/${(await om.call('GET', `${at}/backupConfigs`)).results[0].clusterId}`;
  expect((await om.send('PATCH', settings, { statusName: 'STARTED' })).body.errorCode).toBe(
    'CANNOT_START_BACKUP_INVALID_STATE',
  );
  const storage = await om.call('PUT', `${storages}/default`, {
    spec: s3,
    credentials: { accessKeyId: 'a', secretAccessKey: 'b' },
  });
  expect(storage.spec.credentialsSecretRef.name).toMatch(/^storage-/);
  const encrypted = { ...spec, encryption: { passwordSecretKeyRef: { name: 'native', key: 'other' } } };
  expect((await om.send('PUT', `${storages}/encrypted`, { spec: encrypted })).status).toBe(400);
  const { name, key } = (await om.call('PUT', `${storages}/encrypted`, { spec: encrypted, password: 'p' }))
    .spec.encryption.passwordSecretKeyRef;
  expect([name, key]).toEqual([expect.stringMatching(/^storage-/), 'password']);
  expect((await rest('GET', `/namespaces/backups/secrets/${name}`)).spec.keys).toEqual([key]);
  const azure = { type: 'Azure', account: 'shop', container: 'backups', endpointUrl: server.url };
  // A blank key fails the storage's check before rclone is needed.
  const copied = await om.call('PUT', `${storages}/encrypted`, {
    spec: azure,
    credential: ' ',
    password: 'p',
  });
  expect(copied.spec.credentialsSecretRef).toEqual({ name, key: 'credential' });
  expect((await rest('GET', `/namespaces/backups/secrets/${name}`)).spec.keys).toEqual(['credential', key]);
  await om.call('DELETE', `${storages}/encrypted`);
  await om.call('PATCH', settings, {
    statusName: 'STARTED',
    excludedNamespaces: [],
    includedNamespaces: null,
  });
  await om.call('PATCH', `${settings}/snapshotSchedule`, {
    snapshotIntervalHours: 12,
    referenceHourOfDay: 14,
  });
  await applied(id);
  expect((await specOf('backups')).backup.schedules[0]).toMatchObject({ cron: '0 2,14 * * *', keep: 4 });
  const backup = await om.call('PUT', `${at}/belay/backups/one`, {
    spec: { mongodbResourceRef: { name: 'other' } },
  });
  expect(backup.spec.mongodbResourceRef).toEqual({ name: 'orders' });
  expect((await om.send('PUT', `${at}/belay/backups/two`, { spec: { storage: 'native' } })).status).toBe(400);
  expect(
    (await om.send('PUT', `${at}/belay/restores/one`, { spec: { backup: 'one', backupNamespace: 'native' } }))
      .body.detail,
  ).toContain('in namespace backups');
  const restore = (spec: object) => om.call('PUT', `${at}/belay/restores/one`, { spec });
  await expect(restore({})).rejects.toThrow('or set spec.backup');
  await expect(restore({ backup: 'typo' })).rejects.toThrow('Backup typo does not exist');
  await expect(restore({ pointInTime: '2026-01-01T00:00:00Z' })).rejects.toThrow(
    'orders has no successful backup',
  );
  expect((await om.call('GET', `${(await project('backups/b')).at}/belay/backups`)).results).toEqual([]);
  expect((await om.call('PATCH', settings, { statusName: 'STOPPED' })).statusName).toBe('STOPPED');
  expect((await om.call('PATCH', settings, { statusName: 'TERMINATING' })).statusName).toBe('INACTIVE');
});

test('a key that is limited to a namespace reaches neither the hosts nor the project names of others', async () => {
  const team = await clientFor({ namespaces: ['team'] });
  expect(await auditOf(`target=ApiKey/${team.publicKey}`)).toEqual(['change createApiKey']);
  const misnamed = { name: 'shop/orders', orgId, belay: { namespace: 'team' } };
  expect((await team.send('POST', '/groups', misnamed)).status).toBe(403);
  const url = `${(await project('team/a')).at}/belay/backupstorages/files`;
  const spec = { type: 'Filesystem', path: dir };
  for (const refused of [spec, { type: 'S3', bucket: 'bucket', endpointUrl: server.url }])
    expect((await team.send('PUT', url, { spec: refused })).status).toBe(403);
  expect(await auditOf('namespace=team&type=denial')).toHaveLength(2);
  await om.call('PUT', url, { spec });
  await team.call('PUT', url, { spec });
});

test('a write with an unknown outcome is audited', async () => {
  const { at } = await project('uncertain');
  vi.spyOn(server.controlPlane.pods, 'forgetProject').mockRejectedValueOnce(new Error('store failure'));
  expect((await om.send('DELETE', at)).status).toBe(500);
  expect(await auditOf('namespace=uncertain')).toContain(`change DELETE ${PUBLIC_API}${at}`);
});

test('B4.4 a retained database explains a refusal, and its members stay listed until they have left', async () => {
  const { id, at } = await project('retained', config());
  const before = await observeProject(
    server.controlPlane,
    (await readProject(server.controlPlane.store, id))!,
  );
  const goal = { ...before.project.goal, processes: before.project.goal.processes.slice(0, 1) };
  const { processes } = automationStatus({ ...before, project: { ...before.project, goal } });
  expect(processes.slice(1)).toMatchObject(
    [1, 2].map((i) => ({ hostname: `db${i}.test`, plan: ['RemoveMember'] })),
  );
  await om.call('PUT', `${at}/automationConfig`, {});
  await om.until(id);
  await expect(
    om.call('PUT', `${at}/automationConfig`, shardedConfig('orders', endpoints(4))),
  ).rejects.toThrow('was retained');
});

test('B4.3 a restart carries out an accepted config and replaces the bootstrap key', async () => {
  const { id, at } = await project('restart');
  server.controlPlane.engine.add({ kind: PROJECT_KIND, reconcile: async () => null, drop() {} });
  await om.call('PUT', `${at}/automationConfig`, config());
  expect(await specOf('restart')).toBeUndefined();
  await server.close();
  await expect(start('second', 'short')).rejects.toThrow(/privateKey is not valid/);
  await start('second');
  await applied(id);
  expect((await specOf('restart')).members).toBe(3);
  expect((await new OpsManagerClient(server.url, 'first', PRIVATE_KEY).send('GET', at)).status).toBe(401);
});

test('B1.3 shards may differ in size, member settings and options', async () => {
  const all = endpoints(5);
  const config = shardedConfig('orders', all.slice(0, 4));
  const larger = replicaSetConfig('orders-1', all.slice(3));
  for (const process of larger.processes) process.args2_6.operationProfiling = { mode: 'slowOp' };
  config.processes.splice(2, 1, ...larger.processes);
  config.replicaSets[2] = larger.replicaSets[0];
  config.replicaSets[0].members[0].priority = 5;
  await project('uneven', config);
  expect(await specOf('uneven')).toMatchObject({
    configSrv: { memberConfig: [{ priority: 5 }] },
    shardOverrides: [
      { shardIndexes: [0], members: 1 },
      {
        shardIndexes: [1],
        members: 2,
        memberConfig: [{ votes: 1 }, { votes: 0 }],
        additionalMongodConfig: { 'operationProfiling.mode': 'slowOp' },
      },
    ],
  });
});

test('an adoption uses only the key in its config, and a limited key makes the control plane connect nowhere', async () => {
  const adoption = { seeds: ['localhost:1'], keyFileSecretRef: { name: 'of-another-project' } };
  const belay = { name: 'orders', keyFile: 'theOldKey', spec: { adoption } };
  const { id, at } = await project('adopting/orders', { ...replicaSetConfig('rs0', endpoints(3)), belay });
  const name = `adopted-keyfile-${id}`;
  expect(await specOf('adopting')).toMatchObject({
    adoption: { keyFileSecretRef: { name } },
    kubernetes: { groups: [{ replicaSet: 'rs0' }] },
  });
  expect((await rest('GET', `/namespaces/adopting/secrets/${name}`)).spec).toEqual({ keys: ['keyfile'] });

  const limited = await clientFor({ namespaces: ['adopting'] });
  const request = { name: 'orders', connectionString: `mongodb://${new URL(server.url).host}/` };
  expect((await limited.call('POST', `${at}/belay/discoveries`, request)).findings).toMatchObject([
    { level: 'warning', code: 'NotDiscovered' },
  ]);
});

test('a migration uses only the connection string in its config, which must be safe', async () => {
  const spec = { migration: { secretRef: { name: 'of-another-project' } } };
  const configWith = (connectionString: string) => ({
    ...replicaSetConfig('orders', endpoints(3)),
    belay: { migrationSource: { connectionString }, spec },
  });
  const { id } = await project('migrating/orders', configWith('mongodb://localhost:1/'));
  const name = `migration-source-${id}`;
  expect(await specOf('migrating')).toMatchObject({ migration: { secretRef: { name } } });
  expect((await rest('GET', `/namespaces/migrating/secrets/${name}`)).spec).toEqual({
    keys: ['connectionString'],
  });
  await expect(project('unsafe/orders', configWith('mongodb://localhost:1/?tlsCAFile=a'))).rejects.toThrow(
    'tlsCAFile',
  );
});
