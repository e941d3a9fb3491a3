/** The requests of a typed client, such as MongoDB's Go library, on three real members under one pod agent. */
import { globSync, mkdirSync, statSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { MajorityWriter } from '../../../src/selftest/writer.ts';
import { MONGODB, MONGODB_DIR } from '../../support/mongodb.ts';
import { type Document, OpsManagerClient, replicaSetConfig } from '../../support/opsManager.ts';
import { pbmEnvironment } from '../../support/pbm.ts';
import { commandOf, freePorts, kill, Stack } from '../../support/stack.ts';

let stack: Stack;
let om: OpsManagerClient;
let id: string;
let ports: readonly number[];
let client: MongoClient;

const get = (url: string): Promise<Document> => om.call('GET', `/groups/${id}/${url}`);
const user = (name: string): Document => ({
  user: name,
  db: 'admin',
  initPwd: 'password',
  roles: [{ role: 'root', db: 'admin' }],
});
const login = (username: string) => ({ auth: { username, password: 'password' } });

async function connect(): Promise<MongoClient> {
  const { connectionString } = await stack.status('myreplica-set', 'shop');
  return new MongoClient(String(connectionString), login('app')).connect();
}

beforeAll(async () => {
  stack = await Stack.start({ agents: [], env: await pbmEnvironment() });
  const key = JSON.parse(await stack.run('api-key', 'create', 'test', '-o', 'json'));
  om = new OpsManagerClient(stack.server.url, key.publicKey, key.privateKey);
  const project = await om.call('POST', '/groups', { name: 'shop/rs', orgId: key.orgId });
  id = project.id;
  ports = await freePorts(3);
  const config = replicaSetConfig(
    'myReplica_Set',
    ports.map((port) => ({ hostname: 'localhost', port })),
    MONGODB,
  );
  config.auth.usersWanted.push(user('app'));
  await om.call('PUT', `/groups/${id}/automationConfig`, config);
  const at = (name: string): string => path.join(stack.dir, name);
  writeFileSync(at('agent.key'), project.agentApiKey);
  for (const name of ['tls', 'backups']) mkdirSync(at(name));
  const flags = {
    'base-url': om.url,
    project: id,
    hostname: 'localhost',
    'key-file': at('agent.key'),
    data: at('pod'),
    'tls-dir': at('tls'),
    'bin-dir': MONGODB_DIR,
    'health-file': at('health.json'),
    'probe-port': '0',
  };
  stack.spawn(['pod-agent', ...Object.entries(flags).flatMap(([flag, value]) => [`--${flag}`, value])]);
  await om.until(id);
  client = await connect();
  await client
    .db('shop')
    .collection('items')
    .insertOne({}, { writeConcern: { w: 3 } });
});
afterAll(async () => {
  await client?.close();
  await stack?.stop();
});

async function onMember<T>(
  index: number,
  use: (member: MongoClient) => Promise<T>,
  name = 'app',
): Promise<T> {
  const options = { ...login(name), directConnection: true };
  const member = new MongoClient(`mongodb://localhost:${ports[index]}`, options);
  try {
    return await use(member);
  } finally {
    await member.close();
  }
}

const ask = (index: number, command: Document): Promise<Document> =>
  onMember(index, (member) => member.db('admin').command(command));
const pidOf = async (index: number): Promise<number> => Number((await ask(index, { serverStatus: 1 })).pid);
const pids = (): Promise<number[]> => Promise.all([0, 1, 2].map(pidOf));
/** It changes when a member starts with an empty directory. */
const localUuid = (index: number): Promise<string> =>
  onMember(index, async (member) => {
    const [log] = await member
      .db('local')
      .listCollections({ name: 'startup_log' }, { nameOnly: false })
      .toArray();
    return String(log?.info?.uuid);
  });
const primaryIndex = async (): Promise<number> =>
  ports.indexOf(Number((await client.db('admin').command({ hello: 1 }))['primary'].split(':')[1]));

const request = (field: string, indexes: readonly number[]): Promise<Document> =>
  om.editTyped(id, (config) => {
    const time = new Date().toISOString();
    for (const index of indexes) config.processes[index][field] = time;
  });

test('the replica set has the name of the config, and its hosts list their databases', async () => {
  expect((await ask(0, { hello: 1 })).setName).toBe('myReplica_Set');
  const host = await get(`hosts/byName/localhost:${ports[1]}`);
  expect(host.replicaSetName).toBe('myReplica_Set');
  // The agent logs in to a new secondary shortly after the users have replicated.
  await expect.poll(() => get(`hosts/${host.id}/databases/shop`)).toEqual({ databaseName: 'shop' });
  const lists = await Promise.all([1, 2, 3].map(() => get(`hosts/${host.id}/databases`)));
  for (const { results } of lists) expect(results).toContainEqual({ databaseName: 'shop' });
  expect(await get('agents/versions')).toMatchObject({
    entries: [{ hostname: 'localhost', version: expect.stringMatching(/^\d/), isVersionOld: false }],
  });
});

test('with a dead member a restart waits, a resync repairs the member, and no write is lost', async () => {
  const primary = await primaryIndex();
  const [dead, other] = [(primary + 1) % 3, (primary + 2) % 3];
  const [before, uuid] = [await pids(), await localUuid(dead)];
  const { dbPath } = (await ask(dead, { getCmdLineOpts: 1 })).parsed.storage;
  const writer = await MajorityWriter.start(await connect(), 100);
  const pid = before[dead] ?? 0;
  kill(pid, 'SIGSTOP');
  for (const file of globSync(`${dbPath}/WiredTiger.wt`))
    writeFileSync(file, Buffer.alloc(statSync(file).size, 0x5a), { flag: 'r+' });
  kill(pid);
  await om.until(id, ({ belay }) => belay.blocked);
  const { version } = await request('lastRestart', [other]);
  const waiting = await om.until(id, ({ belay }) => belay.reason !== 'ApplyConfig');
  expect(waiting.processes[other]?.lastGoalVersionAchieved).toBeLessThan(version);
  expect(commandOf(before[other] ?? 0).join(' ')).toContain('mongod');
  await request('lastResync', [dead]);
  await om.until(id);
  expect(await localUuid(dead)).not.toBe(uuid);
  expect((await pids()).map((now, i) => now === before[i])).toEqual(ports.map((_, i) => i === primary));
  expect(await onMember(dead, (member) => member.db('shop').collection('items').countDocuments())).toBe(1);
  expect((await writer.stop()).lost).toBe(0);
});

test('adding a user leaves backups on, and a backup is listed as a snapshot', async () => {
  const spec = { type: 'Filesystem', path: path.join(stack.dir, 'backups') };
  await om.call('PUT', `/groups/${id}/belay/backupstorages/default`, { spec, password: 'correct horse' });
  const [cluster] = (await get('clusters')).results;
  await om.call('PATCH', `/groups/${id}/backupConfigs/${cluster.id}`, { statusName: 'STARTED' });
  await om.editTyped(id, (config) => config.auth.usersWanted.push(user('bob')));
  await om.until(id);
  await onMember(await primaryIndex(), (member) => member.connect(), 'bob');
  expect((await get(`backupConfigs/${cluster.id}`)).statusName).toBe('STARTED');
  await om.call('PUT', `/groups/${id}/belay/backups/one`, { spec: { expireAfter: '2d' } });
  const find = async (): Promise<Document> =>
    (await get(`clusters/${cluster.id}/snapshots`)).results.find(
      (one: Document) => one.belay.backup === 'one',
    );
  await stack.until(async () => (await find()) !== undefined, 'a snapshot');
  const snapshot = await get(`clusters/${cluster.id}/snapshots/${(await find()).id}`);
  expect(snapshot).toMatchObject({
    complete: true,
    parts: [{ replicaSetName: 'myReplica_Set', clusterId: cluster.id, fileSizeBytes: expect.any(Number) }],
  });
  expect(Math.round((Date.parse(snapshot.expires) - Date.parse(snapshot.created.date)) / 86_400_000)).toBe(2);
});

test('the backup restores into a replica set that is not named after its database', async () => {
  const items = client.db('shop').collection('items');
  await items.insertOne({ later: true });
  await om.call('PUT', `/groups/${id}/belay/restores/one`, { spec: { backup: 'one' } });
  const status = async (): Promise<Document> => (await get('belay/restores/one')).status;
  await stack.until(async () => (await status())?.finishedAt !== undefined, 'the restore', 500_000);
  expect(await status()).toMatchObject({ state: 'Succeeded' });
  await om.until(id);
  expect(await items.countDocuments()).toBe(1);
});

test('while automation is suspended, no change is reported as done', async () => {
  const manualMode = (on: boolean) =>
    om.editTyped(id, (config) => {
      for (const process of config.processes) process.manualMode = on;
    });
  const before = await pids();
  await manualMode(true);
  await om.editTyped(id, (config) => config.auth.usersWanted.push(user('carol')));
  const { version } = await request('lastRestart', [0]);
  const { processes, belay } = await om.until(id, (status) => status.belay.reason !== 'ApplyConfig');
  expect(belay.reason).toBe('Paused');
  expect(processes.filter((process) => process.lastGoalVersionAchieved === version)).toEqual([]);
  expect(await pids()).toEqual(before);
  await manualMode(false);
  await om.until(id);
  expect((await pids()).map((pid, index) => pid === before[index])).toEqual([false, true, true]);
  await onMember(await primaryIndex(), (member) => member.connect(), 'carol');
});

test('a resync of the whole replica set replaces the data of each member, the primary last', async () => {
  const uuids = () => Promise.all([0, 1, 2].map(localUuid));
  const [before, primary] = [await uuids(), await primaryIndex()];
  const writer = await MajorityWriter.start(await connect(), 100);
  await request('lastResync', [0, 1, 2]);
  await om.until(id, ({ belay }) => belay.ready || belay.reason === 'Refused', 500_000);
  expect((await uuids()).filter((uuid) => before.includes(uuid))).toEqual([]);
  expect((await writer.stop()).lost).toBe(0);
  const { items } = await stack.server.api.get<Document>('/api/v1/namespaces/shop/operations');
  const started = (operation: Document): number => Date.parse(operation.status.startedAt);
  const last = items.toSorted((a: Document, b: Document) => started(a) - started(b)).at(-1);
  const { members }: Document = await stack.status('myreplica-set', 'shop');
  expect(members.find((member: Document) => member.name === last.spec.member).port).toBe(ports[primary]);
});
