/** Two control planes on one PostgreSQL, driven through the Ops Manager API. One pod agent runs all of a project's ports. */
import { execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { MongoClient, type MongoClientOptions } from 'mongodb';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { MajorityWriter } from '../../../src/selftest/writer.ts';
import { makeCertificate } from '../../support/certificates.ts';
import { MONGODB, MONGODB_7, MONGODB_8, MONGODB_DIR } from '../../support/mongodb.ts';
import {
  type Document,
  type Endpoint,
  OpsManagerClient,
  PUBLIC_API,
  replicaSetConfig,
  shardedConfig,
} from '../../support/opsManager.ts';
import { read } from '../../support/pages.ts';
import { freePorts, has, Stack } from '../../support/stack.ts';
import { postgresMissing, startPostgres } from '../../support/store/postgres.ts';

const PYTHON = '/usr/bin/python3';
const missing =
  postgresMissing() !== undefined ||
  (process.env['BELAY_REQUIRE_CLIENTS'] !== '1' &&
    !(has(PYTHON, '-c', 'import requests') && has('curl', '-V')));

let postgres: Awaited<ReturnType<typeof startPostgres>>;
let stack: Stack;
let orgId: string;
/** A client of the control plane that starts as the standby. */
let om: OpsManagerClient;

beforeAll(async () => {
  if (missing) return;
  postgres = await startPostgres();
  const [api1, agents1, api2, agents2] = (await freePorts(4)) as [number, number, number, number];
  const args = ['--public-url', `https://127.0.0.1:${agents1}`, `https://127.0.0.1:${agents2}`];
  stack = await Stack.start({
    storeUrl: postgres.url,
    agents: [],
    server: { ports: { api: api1, agents: agents1 }, args },
  });
  const standby = await stack.startServer('second', {
    ports: { api: api2, agents: agents2 },
    args: [...args, '--master-key-file', path.join(stack.dir, 'server', 'master.key')],
  });
  const key = JSON.parse((await stack.belay(['api-key', 'create', 'test', '-o', 'json'])).out);
  orgId = key.orgId;
  om = new OpsManagerClient(standby.url, key.publicKey, key.privateKey);
  mkdirSync(path.join(stack.dir, 'tls'));
});
afterAll(async () => {
  await stack?.stop();
  await postgres?.stop();
});

const run = async (program: string, ...args: string[]): Promise<string> =>
  (await promisify(execFile)(program, args, { env: { PATH: process.env['PATH'] } })).stdout;

async function curl(method: string, url: string, body: unknown): Promise<Document> {
  const options = ['--silent', '--digest', '--user', `${om.publicKey}:${om.privateKey}`, '-X', method];
  return JSON.parse(await run('curl', ...options, '--json', JSON.stringify(body), om.url + PUBLIC_API + url));
}

function file(name: string, text: string): string {
  writeFileSync(path.join(stack.dir, name), text);
  return path.join(stack.dir, name);
}

async function deploy(name: string, config: Document): Promise<string> {
  const { id, agentApiKey } = await curl('POST', '/groups', { name, orgId });
  const stored = await curl('PUT', `/groups/${id}/automationConfig`, config);
  expect(stored.version, stored.detail).toBe(2);
  const flags = {
    'base-url': om.url,
    project: id,
    hostname: 'localhost',
    'key-file': file(`${name}.key`, agentApiKey),
    data: path.join(stack.dir, name),
    'tls-dir': path.join(stack.dir, 'tls'),
    'bin-dir': MONGODB_DIR,
    'health-file': path.join(stack.dir, `${name}.json`),
    'probe-port': '0',
  };
  stack.spawn(['pod-agent', ...Object.entries(flags).flatMap(([flag, value]) => [`--${flag}`, value])]);
  await om.until(id);
  return id;
}

async function change(id: string, edit: (config: Document) => unknown): Promise<void> {
  await om.edit(id, edit);
  await om.until(id);
}

const clients: MongoClient[] = [];
const closeClients = (): Promise<unknown> => Promise.all(clients.splice(0).map((client) => client.close()));
afterEach(closeClients);

async function remove(id: string, deleteData = true): Promise<void> {
  // The driver waits for a server when it closes.
  await closeClients();
  await change(id, (c) =>
    Object.assign(c, { processes: [], replicaSets: [], sharding: [], belay: { deleteData } }),
  );
}

const endpoints = async (count: number): Promise<Endpoint[]> =>
  (await freePorts(count)).map((port) => ({ hostname: 'localhost', port }));

const roles = [{ role: 'root', db: 'admin' }];
const withUser = (config: Document): Document => ({
  ...config,
  auth: { ...config.auth, usersWanted: [{ user: 'app', db: 'admin', initPwd: 'first Ⅸ', roles }] },
});
const login = (password = 'first Ⅸ', username = 'app'): MongoClientOptions => ({
  auth: { username, password },
});

function connect(at: readonly Endpoint[], options = login()): Promise<MongoClient> {
  const client = new MongoClient(`mongodb://localhost:${at[0]?.port}`, options);
  clients.push(client);
  return client.connect();
}

/** Computes the credentials itself, and uses one control plane's nonce on the other. */
const ADD_READER = `
import base64, hashlib, hmac, os, sys, requests
first, second, public, private = sys.argv[1:]
session = requests.Session()
session.auth = requests.auth.HTTPDigestAuth(public, private)
config = session.get(first).json()
salt = os.urandom(28)
salted = hashlib.pbkdf2_hmac('sha256', b'from python', salt, 15000)
key = lambda name: hmac.digest(salted, name, 'sha256')
text = lambda data: base64.b64encode(data).decode()
config['roles'] = [{'role': 'browse', 'db': 'admin', 'roles': None,
    'privileges': [{'actions': ['find'], 'resource': {'db': 'shop', 'collection': ''}}]}]
config['auth']['usersWanted'].append({'user': 'reader', 'db': 'admin', 'roles': [{'role': 'browse', 'db': 'admin'}],
    'scramSha256Creds': {'iterationCount': 15000, 'salt': text(salt), 'serverKey': text(key(b'Server Key')),
        'storedKey': text(hashlib.sha256(key(b'Client Key')).digest())}})
answer = session.put(second, json=config)
print(answer.status_code, len(answer.history))
`;

test.skipIf(missing)('B4.1 the script of the manual works until its key is revoked', async () => {
  const { out } = await stack.belay(['api-key', 'create', 'deployments']);
  file('key.env', out);
  const script = /```sh\n(.*?)```/s.exec(read('docs/tasks/ops-manager-api.md'))?.[1];
  const shell = (): Promise<string> => run('sh', '-ec', `cd ${stack.dir}; BELAY_SERVER=${om.url}; ${script}`);
  expect(await shell()).toContain('"goalVersion": 2');
  const publicKey = /publicKey=(\w+)/.exec(out)?.[1] ?? '';
  expect(await stack.run('api-key', 'list')).toMatch(new RegExp(`${publicKey} +deployments +${orgId}`));
  await stack.run('api-key', 'revoke', publicKey);
  await expect(shell()).rejects.toThrow('KeyError');
});

describe.skipIf(missing)('replica set', () => {
  let id: string;
  let at: Endpoint[];
  const sized = (members: number): Document => {
    const { processes, replicaSets } = replicaSetConfig('orders', at.slice(0, members), MONGODB);
    for (const process of processes) process.args2_6.operationProfiling = { slowOpThresholdMs: 321 };
    return { processes, replicaSets };
  };

  test('B4.3 B4.6 curl --digest creates a database with its options and user', async () => {
    at = await endpoints(3);
    id = await deploy(
      'orders',
      withUser({ ...sized(1), auth: { deploymentAuthMechanisms: ['SCRAM-SHA-256', 'MONGODB-CR'] } }),
    );
    const shop = (await connect(at)).db('shop');
    await shop.collection('items').insertOne({});
    expect((await shop.command({ profile: -1 }))['slowms']).toBe(321);
    await connect(at, { ...login(), authMechanism: 'SCRAM-SHA-1' });
    expect((await om.call('GET', `/groups/${id}/hosts/`)).results).toMatchObject([
      { ...at[0], typeName: 'REPLICA_PRIMARY' },
    ]);
    const [agent] = (await om.call('GET', `/groups/${id}/agents/AUTOMATION?pageNum=1`)).results;
    expect(agent).toMatchObject({ hostname: 'localhost', stateName: 'ACTIVE' });
  });

  test('B4.3 B4.6 Python requests adds a role and a user with precomputed credentials', async () => {
    const urls = [stack.server.url, om.url].map((url) => `${url}${PUBLIC_API}/groups/${id}/automationConfig`);
    expect(await run(PYTHON, '-c', ADD_READER, ...urls, om.publicKey, om.privateKey)).toBe('200 0\n');
    await om.until(id);
    const items = (await connect(at, login('from python', 'reader'))).db('shop').collection('items');
    expect(await items.countDocuments()).toBe(1);
    await expect(items.insertOne({})).rejects.toThrow('not authorized');
  });

  test('B4.4 the goal is reached only when a user change is in effect', async () => {
    await change(id, (c) => Object.assign(c.auth.usersWanted[1], { initPwd: 'second' }));
    await connect(at, login('second', 'reader'));
    await expect(connect(at, login('from python', 'reader'))).rejects.toThrow('Authentication failed');
    const { version } = await om.edit(id, (c) =>
      c.auth.usersWanted[1].roles.push({ role: 'absent', db: 'admin' }),
    );
    expect(await om.until(id, ({ belay }) => belay.message.includes('absent'))).toMatchObject({
      goalVersion: version,
      processes: [{ plan: ['UpdateAuth'] }],
      belay: { ready: false, databaseReady: true },
    });
    await change(id, (c) => c.auth.usersWanted.pop());
    await expect(connect(at, login('second', 'reader'))).rejects.toThrow('Authentication failed');
  });

  test('B4.4 a blocked change shows the reason of the planner and can be reverted', async () => {
    await om.edit(id, (c) => {
      c.belay = { spec: { maintenance: { interruption: 'Never' } } };
      c.processes[0].args2_6.net.maxIncomingConnections = 500;
    });
    const { goalVersion, processes } = await om.until(id, ({ belay }) => belay.blocked);
    expect(processes).toMatchObject([
      { plan: ['WouldInterrupt'], errorString: expect.stringContaining('interruption') },
    ]);
    expect(processes[0]?.lastGoalVersionAchieved).toBeLessThan(goalVersion);
    await change(id, (c) => Object.assign(c, sized(1)));
  });

  test('B4.3 B4.6 the Go client scales one member at a time across a control plane failure and loses no write', async () => {
    const client = await connect(at);
    const writer = await MajorityWriter.start(client, 100);
    const members = async (): Promise<Document[]> =>
      (await client.db('admin').command({ replSetGetConfig: 1 }))['config'].members;
    stack.server.process.kill('SIGKILL');
    await change(id, (c) => Object.assign(c, sized(2)));
    expect(await members()).toMatchObject([{ votes: 1 }, { votes: 0 }]);
    const hidden = { hidden: true, priority: 0, tags: { use: 'reports' } };
    await change(id, (c) => Object.assign(Object.assign(c, sized(3)).replicaSets[0].members[2], hidden));
    expect(await members()).toMatchObject([{ votes: 1 }, { votes: 1 }, { votes: 1, ...hidden }]);
    await om.edit(id, (c) => Object.assign(c, sized(2)));
    await om.until(id, ({ processes }) => processes.length === 2);
    expect(await members()).toHaveLength(2);
    await om.until(id);
    await change(id, (c) => Object.assign(c, sized(1)));
    expect((await writer.stop()).lost).toBe(0);
  });

  test('B2.10 removing the processes stops them and keeps the data', async () => {
    await remove(id, false);
    expect(stack.mongods()).toEqual([]);
    await change(id, (c) => Object.assign(c, sized(1)));
    expect(await (await connect(at)).db('shop').collection('items').countDocuments()).toBe(1);
    await remove(id);
    await om.call('DELETE', `/groups/${id}`);
  });
});

describe.skipIf(missing)('other deployments', () => {
  test('B4.3 a sharded cluster has the shard names of the config, and its users log in at the router', async () => {
    const at = await endpoints(3);
    const id = await deploy('events', withUser(shardedConfig('myEvents', at, MONGODB)));
    expect((await (await connect(at)).db('admin').command({ listShards: 1 }))['shards']).toMatchObject([
      { _id: 'myEvents-0' },
    ]);
    await change(id, (c) => Object.assign(c.auth.usersWanted[0], { initPwd: 'second' }));
    await connect(at, login('second'));
    await expect(connect(at)).rejects.toThrow('Authentication failed');
    await closeClients();
    const before = stack.mongods();
    await change(id, (c) => Object.assign(c.processes.at(-1), { lastRestart: new Date().toISOString() }));
    expect(stack.mongods().filter((pid) => !before.includes(pid))).toHaveLength(1);
    await remove(id);
  });

  test('B4.3 a standalone serves TLS and X.509, and one PUT upgrades it and then raises its FCV', async () => {
    const at = await endpoints(1);
    const issuer = await makeCertificate('CA');
    const member = await makeCertificate('member', { issuer, names: ['localhost'] });
    const { cert, key } = await makeCertificate('client', { issuer, names: ['client'] });
    const tls = { mode: 'requireTLS', certificateKeyFile: file('tls/member.pem', member.cert + member.key) };
    const config = withUser({
      processes: [
        {
          ...replicaSetConfig('single', at, MONGODB_7).processes[0],
          args2_6: { net: { port: at[0]?.port, tls } },
        },
      ],
      tls: { CAFilePath: file('tls/ca.pem', issuer.cert), clientCertificateMode: 'REQUIRE' },
      auth: { deploymentAuthMechanisms: ['SCRAM-SHA-256', 'MONGODB-X509'] },
    });
    config.auth.usersWanted.push({ user: 'CN=client', db: '$external', roles });
    const id = await deploy('single', config);
    const secure = { tls: true, ca: issuer.cert, cert, key };
    await connect(at, { ...secure, ...login() });
    await change(id, (c) =>
      Object.assign(c.processes[0], { version: `${MONGODB_8}-ent`, featureCompatibilityVersion: '8.0' }),
    );
    const admin = (await connect(at, { ...secure, authMechanism: 'MONGODB-X509' })).db('admin');
    expect(await admin.command({ getParameter: 1, featureCompatibilityVersion: 1 })).toMatchObject({
      featureCompatibilityVersion: { version: '8.0' },
    });
    await expect(
      om.edit(id, (c) => Object.assign(c.processes[0], { featureCompatibilityVersion: '7.0' })),
    ).rejects.toThrow('cannot be lowered');
  });
});
