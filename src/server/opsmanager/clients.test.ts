/** What clients with typed structs, such as MongoDB's Go library, need from the API. No agent runs here. */
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { scratch } from '../../../test/support/agent/scratch.ts';
import { silentLog as log } from '../../../test/support/engine/bench.ts';
import {
  asTyped,
  type Document,
  OpsManagerClient,
  replicaSetConfig,
  shardedConfig,
} from '../../../test/support/opsManager.ts';
import { secret } from '../../base/secret.ts';
import { OpsManagerClient as OperatorClient } from '../../operator/opsmanager/client.ts';
import { projectSecrets } from '../features/projects/projects.ts';
import { type RunningServer, startServer } from '../start.ts';
import { databaseName } from './deployment.ts';
import { backupPolicy, snapshotScheduleSchema } from './snapshotSchedule.ts';

const directory = scratch();
let server: RunningServer;
let om: OpsManagerClient;
let orgId: string;

async function rest(method: string, url: string, body?: unknown): Promise<Document> {
  const authorization = `Bearer ${readFileSync(server.tokenFile, 'utf8').trim()}`;
  const answer = await fetch(`${server.url}/api/v1${url}`, {
    method,
    headers: { authorization, ...(body !== undefined && { 'content-type': 'application/json' }) },
    ...(body !== undefined && { body: JSON.stringify(body) }),
  });
  return JSON.parse((await answer.text()) || '{}');
}

beforeAll(async () => {
  const listen = { host: '127.0.0.1', port: 0 };
  const options = { dataDir: directory.path, listen, agentListen: listen, tls: false, version: '1.2.3', log };
  server = await startServer(options);
  const key = await rest('POST', '/api-keys', { description: 'test' });
  orgId = key.orgId;
  om = new OpsManagerClient(server.url, key.publicKey, key.privateKey);
});
afterAll(async () => {
  await server.close();
  directory.remove();
});

const endpoints = (count: number) =>
  Array.from({ length: count }, (_, i) => ({ hostname: `db${i}.test`, port: 27017 }));
const config = (name = 'orders', members = 3): Document => replicaSetConfig(name, endpoints(members));
const app = { user: 'app', db: 'admin', initPwd: 'user-password' };
const applied = (id: string) => om.until(id, ({ belay }) => belay.reason !== 'ApplyConfig', 60_000);
const databaseOf = (namespace: string, name = 'orders'): Promise<Document> =>
  rest('GET', `/namespaces/${namespace}/mongodb/${name}`);
const operationsOf = async (namespace: string): Promise<Document[]> =>
  (await rest('GET', `/namespaces/${namespace}/operations`)).items;
const set = Object.assign;
const each = (fields: object) => (c: Document) => c.processes.map((p: Document) => set(p, fields));
const removed = { processes: [], replicaSets: [] };

async function project(name: string, document: Document): Promise<{ id: string; at: string; url: string }> {
  const { id } = await om.call('POST', '/groups', { name, orgId });
  const url = `/groups/${id}/automationConfig`;
  await om.call('PUT', url, document);
  await applied(id);
  return { id, at: `/groups/${id}`, url };
}

test('a PUT without the belay section keeps it, and a PUT with one replaces it', async () => {
  const spec = { maintenance: { interruption: 'Allowed' }, dataAccess: { enabled: true } };
  const { id, at, url } = await project('kept', { ...config(), belay: { spec } });
  await om.call('PUT', `${at}/belay/backupstorages/default`, {
    spec: { type: 'Filesystem', path: '/b' },
    password: 'p',
  });
  const settings = `${at}/backupConfigs/${(await om.call('GET', `${at}/clusters`)).results[0].id}`;
  await om.call('PATCH', settings, { statusName: 'STARTED' });
  await applied(id);
  const before = (await databaseOf('kept')).spec;
  await om.editTyped(id, (c) => c.auth.usersWanted.push(app));
  await om.editTyped(id, (c) => set(c, { belay: null }));
  await applied(id);
  expect((await databaseOf('kept')).spec).toEqual(before);
  await om.editTyped(id, (c) => set(c, removed));
  await om.until(id);
  await om.call('PUT', url, config());
  expect((await om.call('GET', settings)).statusName).toBe('STARTED');
  const refusal = JSON.stringify(await om.send('PUT', url, { ...config(), belay: {} }));
  expect(refusal).toContain('add protection to the list spec.acceptLoss');
  expect(refusal).toContain('"kind":"protection"');
  await om.edit(id, (c) => set(c, { belay: { spec: { acceptLoss: ['protection'] } } }));
  expect((await om.call('GET', settings)).statusName).toBe('INACTIVE');
});

test('a new database inherits neither the settings nor the deletion of a removed one', async () => {
  const { id, url } = await project('fresh', { ...config(), belay: { spec: { suspend: true } } });
  await om.editTyped(id, (c) => set(c, removed));
  await om.until(id, ({ belay }) => belay.ready);
  expect((await om.call('PUT', url, config('next'))).belay).toBeUndefined();
  await applied(id);
  await om.call('PUT', url, { belay: { deleteData: true } });
  await om.until(id, ({ belay }) => belay.ready);
  expect((await om.call('PUT', url, config('next'))).belay).toBeUndefined();
});

test('a protected database is removed only after a request that ends the protection', async () => {
  const { id, url } = await project('guarded', {
    ...config(),
    belay: { spec: { deletionProtection: true } },
  });
  for (const body of [removed, { belay: { deleteData: true } }])
    expect(JSON.stringify(await om.send('PUT', url, body))).toContain('is protected from deletion');
  await om.call('PUT', url, { ...config(), belay: { spec: { deletionProtection: false } } });
  await om.call('PUT', url, { belay: { deleteData: true } });
  await om.until(id, ({ belay }) => belay.ready);
  expect((await rest('GET', '/namespaces/guarded/mongodb')).items).toEqual([]);
});

test('a change that is based on an older version gets 409', async () => {
  const { url } = await project('stale', config());
  const read = asTyped(await om.call('GET', url));
  const adding = (user: string, version: unknown): Document => ({
    ...read,
    version,
    auth: { ...read.auth, usersWanted: [{ ...app, user }] },
  });
  const names = ['bob', 'carol', 'dave'];
  const racing = await Promise.all(names.map((name) => om.send('PUT', url, adding(name, 2))));
  expect(racing.map(({ status }) => status).sort()).toEqual([200, 409, 409]);
  expect(racing.find(({ status }) => status === 409)?.body.errorCode).toBe(
    'AUTOMATION_CONFIG_CONCURRENT_MODIFICATION',
  );
  const winner = names[racing.findIndex(({ status }) => status === 200)] ?? '';
  expect(await om.call('PUT', url, adding(winner, 2))).toMatchObject({
    version: 3,
    auth: { usersWanted: [{ user: winner }] },
  });
  expect((await om.send('PUT', url, adding('eve', 2), { 'if-match': '"2"' })).status).toBe(412);
  const connection = { ...om, baseUrl: om.url, credentials: 'key', ca: undefined, verifyCertificate: true };
  // Belay's operator repeats a reconcile after 412.
  await expect(new OperatorClient(connection).send('PUT', url, adding('eve', 2))).rejects.toMatchObject({
    status: 412,
  });
  for (const [i, version] of [undefined, null, 0, 99].entries())
    expect((await om.call('PUT', url, adding(`user${i}`, version))).version).toBe(4 + i);
});

const index = { dbName: 'shop', collectionName: 'items', rsName: 'orders-0', key: [['sku', '1']] };
type Cases = readonly (readonly [path: string, edit: (config: Document) => unknown])[];
const UNSUPPORTED: Cases = [
  ['indexConfigs[0]', (c) => c.indexConfigs.push(index)],
  ['processes[0].lastCompact', each({ lastCompact: '2026-01-01T00:00:00Z' })],
  ['processes[0].defaultRWConcern', each({ defaultRWConcern: { defaultWriteConcern: { w: 1 } } })],
  ['processes[0].lastKmipMasterKeyRotation', each({ lastKmipMasterKeyRotation: '2026-01-01T00:00:00Z' })],
  ['processes[0].backupRestoreUrl', each({ backupRestoreUrl: 'https://backups.test/1' })],
  ['auth.usersDeleted[0]', (c) => set(c.auth, { usersDeleted: [{ user: 'other', dbs: ['admin'] }] })],
  ['sharding[0].collections[0]', (c) => set(c.sharding[0], { collections: [{ _id: 'shop.items' }] })],
  ['sharding[0].tags[0]', (c) => set(c.sharding[0], { tags: [{ ns: 'shop.items', tag: 'eu' }] })],
  ['sharding[0].shards[0].tags[0]', (c) => set(c.sharding[0].shards[0], { tags: ['eu'] })],
  ['balancer', (c) => set(c, { balancer: { orders: { stopped: true } } })],
  ['mongosqlds[0]', (c) => c.mongosqlds.push({ id: 'bi' })],
  ['mongots[0]', (c) => c.mongots.push({ name: 'search' })],
];

test('harmless settings, such as those that MongoDB’s operator stages, are accepted with a warning', async () => {
  const { id } = await project('harmless', config());
  const cases: Cases = [
    ['auth.disabled', (c) => set(c.auth, { disabled: true })],
    ['auth.authoritativeSet', (c) => set(c.auth, { authoritativeSet: true })],
    ['processes[0].logRotate', each({ logRotate: { sizeThresholdMB: 100, timeThresholdHrs: 1 } })],
    ['processes[0].auditLogRotate', each({ auditLogRotate: { timeThresholdHrs: 1 } })],
    ['processes[0].numCores', each({ numCores: 2 })],
    ['processes[0].cpuAffinity', each({ cpuAffinity: [0] })],
    [
      'processes[0].args2_6.security.clusterAuthMode',
      (c) => set(c.processes[0].args2_6, { security: { clusterAuthMode: 'x509' } }),
    ],
    ['replicaSets[0].settings', (c) => set(c.replicaSets[0], { settings: { chainingAllowed: false } })],
    [
      'replicaSets[0].writeConcernMajorityJournalDefault',
      (c) => set(c.replicaSets[0], { writeConcernMajorityJournalDefault: 'false' }),
    ],
    ['prometheus.enabled', (c) => set(c, { prometheus: { enabled: true } })],
  ];
  for (const [path, edit] of cases) {
    await om.edit(id, edit);
    expect((await applied(id)).belay.warnings.join('\n')).toContain(`${path}: has no effect`);
  }
});

test('a request that Belay cannot carry out is refused at its path', async () => {
  const { id, url } = await project('refused', shardedConfig('orders', endpoints(3)));
  await om.until(id, ({ belay }) => belay.message.includes('.test'));
  const now = new Date().toISOString();
  const cases: Cases = [
    ...UNSUPPORTED,
    ['processes[1].disabled', (c) => set(c.processes[1], { disabled: true })],
    ['processes[1].manualMode', (c) => set(c.processes[1], { manualMode: true })],
    ['processes[0].lastRestart', each({ lastRestart: 'now' })],
    ['processes[0].lastRestart', each({ lastRestart: '2999-01-01T00:00:00Z' })],
    ['processes[0].lastRestart', each({ lastRestart: now, disabled: true })],
    ['processes[1].lastResync', (c) => set(c.processes[1], { lastResync: now })],
    ['processes[2].lastResync', (c) => set(c.processes[2], { lastResync: now })],
  ];
  const read = await om.call('GET', url);
  for (const [path, edit] of cases) {
    const document = asTyped(structuredClone(read));
    edit(document);
    const { body } = await om.send('PUT', url, document);
    expect.soft(body.parameters ?? [], `${path}: ${body.detail}`).toContain(path);
  }
  expect(await om.call('GET', url)).toEqual(read);
});

test('defaults, and settings that an earlier release stored, can be sent back and start nothing', async () => {
  const { id, url } = await project('earlier', shardedConfig('orders', endpoints(3)));
  const { version: _, ...stored } = await om.call('GET', url);
  for (const [, edit] of UNSUPPORTED) edit(stored);
  each({ lastRestart: 'yesterday', lastResync: '2026-01-01T00:00:00Z' })(stored);
  const { secrets } = server.controlPlane;
  const [name = ''] = await secrets.list(projectSecrets(id));
  await secrets.put(name, secret(JSON.stringify({ config: stored, resources: {} })));
  await om.editTyped(id, (c) => {
    c.auth.usersWanted.push(app);
    set(c.processes[0].defaultRWConcern.defaultWriteConcern, { wtimeout: 0 });
    set(c.processes[1].args2_6, { security: { clusterAuthMode: 'keyFile' } });
    set(c.replicaSets[1], { settings: { chainingAllowed: true, getLastErrorModes: {} } });
  });
  await om.editTyped(id, (c) => {
    c.auth.usersDeleted.push({ user: 'app', dbs: ['admin'] });
    c.auth.usersWanted.pop();
  });
  expect((await applied(id)).belay.warnings.join()).toContain('indexConfigs[0]: has no effect');
  expect(await operationsOf('earlier')).toEqual([]);
});

test('a restart is one Operation, which survives other changes and can be retried and withdrawn', async () => {
  const { id } = await project('restart', config());
  await om.until(id, ({ belay }) => belay.message.includes('db0.test'));
  const open = async () => (await operationsOf('restart')).filter((o) => o.status.state === 'Waiting');
  const patiently = { timeout: 60_000 };
  await om.editTyped(id, each({ lastRestart: '2026-01-01T00:00:00+01:00' }));
  await om.editTyped(id, (c) => c.auth.usersWanted.push(app));
  await applied(id);
  const [first, another] = await open();
  expect([first?.spec, another]).toMatchObject([
    { type: 'Restart', members: ['orders-0', 'orders-1', 'orders-2'] },
    undefined,
  ]);
  await rest('POST', `/namespaces/restart/operations/${first.metadata.name}/cancel`);
  const { processes } = await om.until(id, ({ belay }) => belay.reason === 'Refused');
  expect(processes[0]?.errorString).toMatch(/cancelled.*set a new lastRestart/);
  await om.editTyped(id, each({ lastRestart: '2026-01-02T00:00:00Z' }));
  await expect.poll(open, patiently).toHaveLength(1);
  await om.editTyped(id, each({ lastRestart: undefined }));
  await expect.poll(open, patiently).toEqual([]);
  expect((await applied(id)).belay.reason).not.toBe('Refused');
});

test.each([
  ['orders', 'orders'],
  ['myReplicaSet', 'myreplicaset'],
  ['_rs__0.a-', 'rs-0-a'],
  ['0', 'db-0'],
  ['_', 'db'],
  ['a'.repeat(47), 'a'.repeat(47)],
  ['a'.repeat(48), expect.stringMatching(/^a{40}-[0-9a-f]{6}$/)],
])('the database of replica set %s is %s', (name, expected) => {
  expect(databaseName({ type: 'ReplicaSet', name })).toEqual(expected);
});

test('replica sets and clusters keep the names of the config', async () => {
  const { id, at, url } = await project('names/a', config('My_Set'));
  await om.until(id, ({ belay }) => belay.message.includes('db0.test'));
  expect((await databaseOf('names', 'my-set')).status.members[0]).toMatchObject({
    name: 'my-set-0',
    replicaSet: 'My_Set',
  });
  expect((await om.call('GET', `${at}/clusters`)).results).toMatchObject([
    { clusterName: 'My_Set', replicaSetName: 'My_Set' },
  ]);
  await expect(om.call('PUT', url, config('my-set'))).rejects.toThrow('this project runs My_Set');
  for (const [i, name] of ['..', 'a/b', 'my.set'].entries())
    await expect(project(`names/${i}`, config(name))).rejects.toThrow('replicaSets[0]._id');
  const sharded = await project('names/b', shardedConfig('myCluster', endpoints(3)));
  const { results } = await om.call('GET', `${sharded.at}/clusters`);
  expect(results.at(-1)).toMatchObject({ clusterName: 'myCluster', shardName: 'myCluster-0' });
  expect((await om.call('GET', `${sharded.at}/hosts?clusterId=${results.at(-1).id}`)).results).toMatchObject([
    { replicaSetName: 'myCluster-0' },
  ]);
  await project('names/c', { processes: [{ ...config().processes[0], name: 'Solo:1', args2_6: {} }] });
  expect((await databaseOf('names', 'solo-1')).spec.type).toBe('Standalone');
});

test('projects, hosts and clusters can be looked up', async () => {
  const hostname = `${'a'.repeat(60)}.${'b'.repeat(60)}.test`;
  const { id, at } = await project('shop/rs', replicaSetConfig('rs', [{ hostname, port: 27017 }]));
  const get = (path: string): Promise<Document> => om.call('GET', path);
  for (const name of ['shop/rs', 'shop%2Frs']) expect((await get(`/groups/byName/${name}`)).id).toBe(id);
  expect((await get(`${at}/hosts/byName/${hostname}:27017`)).hostname).toBe(hostname);
  const [host] = (await get(`${at}/hosts`)).results;
  const [cluster] = (await get(`${at}/clusters`)).results;
  const failures = {
    '/groups/byName/shop': 'GROUP_NAME_NOT_FOUND',
    [`${at}/hosts/byName/${hostname}:1`]: 'HOST_NOT_FOUND',
    [`${at}/hosts/${host.id}/databases`]: 'HOST_NOT_RUNNING',
    [`${at}/clusters/${id}/snapshots`]: 'CLUSTER_NOT_FOUND',
    [`${at}/clusters/${cluster.id}/snapshots/${id}`]: 'SNAPSHOT_NOT_FOUND',
  };
  for (const [path, code] of Object.entries(failures))
    expect((await om.send('GET', path)).body.errorCode, path).toBe(code);
  expect((await get('/clusters')).results.find((entry: Document) => entry.groupId === id)).toMatchObject({
    groupName: 'shop/rs',
    clusters: [{ clusterId: cluster.id, name: 'rs', availability: 'dead', nodeCount: 1 }],
  });
  const key = await rest('POST', '/api-keys', { description: 'test', namespaces: ['elsewhere'] });
  const outsider = new OpsManagerClient(server.url, key.publicKey, key.privateKey);
  expect((await outsider.call('GET', '/clusters')).results).toEqual([]);
  expect((await get(`${at}/agents`)).links.at(-1).href).toMatch(/agents\/BACKUP$/);
  expect((await get(`${at}/maintenanceWindows`)).results).toEqual([]);
  expect(await get('/groups/availablePolicies')).toEqual({ policies: [] });
  const version = await fetch(`${server.url}/api/private/unauth/version`);
  expect(version.headers.get('x-mongodb-service-version')).toContain('versionString=8.0');
});

test('a snapshot schedule starts at the reference time of its time zone', () => {
  const cronOf = (referenceTimeZoneOffset: string): Document => {
    const given = { snapshotIntervalHours: 24, referenceHourOfDay: 2, referenceTimeZoneOffset };
    return (backupPolicy(snapshotScheduleSchema.parse(given)) as Document).schedules[0].cron;
  };
  expect(['', '+0000', '+0530', '-08:00'].map(cronOf)).toEqual(
    ['0 2', '0 2', '30 20', '0 10'].map((at) => `${at} * * *`),
  );
  expect(() => cronOf('CET')).toThrow('offset from UTC');
});
