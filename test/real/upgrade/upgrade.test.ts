/** Upgrades an installation of Belay 0.1.0 under running databases. The tests of each group run in order. */
import { readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import path from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { MongoClient } from 'mongodb';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { Secret } from '../../../src/base/secret.ts';
import { TestClient } from '../../support/apiClient.ts';
import { certificateSerials } from '../../support/clients.ts';
import { Database } from '../../support/database.ts';
import { user } from '../../support/documents.ts';
import { MONGODB_8 } from '../../support/mongodb.ts';
import { installRelease } from '../../support/release.ts';
import { BELAY, freePorts, kill, lineOf, Stack, terminate } from '../../support/stack.ts';

const SINGLE = {
  type: 'ReplicaSet',
  members: 1,
  version: MONGODB_8,
  maintenance: { interruption: 'Allowed' },
};
/** Time for an unwanted restart to begin. */
const OBSERVE_MILLIS = 3_000;
let release: string;

beforeAll(async () => {
  release = await installRelease('0.1.0');
});

const printedUri = async ({ stack, name }: Database): Promise<string> =>
  (await stack.run('connect', name, '--print', '--user', `${name}-app`)).trim();

/** Inserts a document over a new connection and returns the number of documents. */
async function insert(uri: string): Promise<number> {
  const client = new MongoClient(uri, { writeConcern: { w: 'majority' }, serverSelectionTimeoutMS: 120_000 });
  try {
    const items = client.db('shop').collection('items');
    await items.insertOne({});
    return await items.countDocuments();
  } finally {
    await client.close();
  }
}

/** Applies the stored spec and the original user again, and checks that Belay has no work left. */
async function expectUnchanged(db: Database): Promise<void> {
  const { stack, name } = db;
  await db.change((await stack.object('mongodb', name))?.spec ?? {});
  await stack.apply(user(name));
  await stack.untilPhase(`${name}-app`, 'Ready', 'default', 'mongodbusers');
  const plan = (): Promise<unknown> =>
    stack.server.api.request('POST', '/api/v1/apply', { body: db.document(), query: { dryRun: 'plan' } });
  await expect
    .poll(plan, { timeout: stack.patience, interval: 500 })
    .toMatchObject({ converges: true, steps: [] });
}

describe('a control plane and an agent', () => {
  let stack: Stack;
  let orders: Database;
  let cache: Database;
  let ordersUri: string;
  let cacheUri: string;

  const untilAgentConnected = (): Promise<unknown> =>
    stack.until(
      async () => (await stack.object('hosts', 'local'))?.status?.['connected'] === true,
      'agent connected',
    );
  const runtime = async (): Promise<unknown> => ({
    pids: stack.mongods(),
    serials: await certificateSerials(orders),
  });

  beforeAll(async () => {
    stack = await Stack.start({ executable: release });
    orders = await Database.create(stack, 'orders', {
      type: 'ReplicaSet',
      members: 3,
      version: MONGODB_8,
      security: { tls: { mode: 'requireTLS' }, authentication: { modes: ['SCRAM-SHA-256'] } },
    });
    cache = await Database.create(stack, 'cache', {
      ...SINGLE,
      security: { authentication: { modes: ['SCRAM-SHA-256', 'SCRAM-SHA-1', 'X509'] } },
    });
    [ordersUri, cacheUri] = [await printedUri(orders), await printedUri(cache)];
    expect(ordersUri).toContain('tlsCAFile=');
    expect([await insert(ordersUri), await insert(cacheUri)]).toEqual([1, 1]);
    expect(stack.mongods()).toHaveLength(4);
  });
  afterAll(() => stack?.stop());

  test('the old agent stops the upgrade, and the old release runs again', async () => {
    await terminate(stack.server.process);
    stack.executable = BELAY;
    await expect(stack.startServer('server')).rejects.toThrow(/local \(0\.1\.0\).*belay setup agent/s);
    stack.executable = release;
    stack.server = await stack.startServer('server');
    await untilAgentConnected();
    await expectUnchanged(orders);
  });

  test('with a new agent, the upgrade adopts the databases and restarts no member', async () => {
    const before = await runtime();
    await orders.underWrites(async () => {
      await stack.upgrade();
      for (const db of [orders, cache]) await expectUnchanged(db);
      await setTimeout(OBSERVE_MILLIS);
    });
    expect(await runtime()).toEqual(before);
    expect([await insert(ordersUri), await insert(cacheUri)]).toEqual([2, 2]);
    expect(await printedUri(orders)).toBe(ordersUri);
    expect((await stack.object('mongodb', 'orders'))?.spec).toHaveProperty('security.authentication.modes', [
      'SCRAM-SHA-256',
      'SCRAM-SHA-1',
      'X509',
    ]);
    expect((await stack.object('hosts', 'local'))?.status?.['agentKeys']).toHaveLength(1);
  });

  test('a database on the control-plane CA says so, is refused the control plane’s names, and starts to move', async () => {
    const { conditions, remedies } = await orders.status();
    expect(conditions?.find(({ type }) => type === 'TLSCertificate')?.message).toContain(
      'uses the control-plane CA',
    );
    expect(remedies?.map(({ command }) => command)).toContain('belay rotate ca orders -n default');
    await expect(
      orders.apply({ security: { tls: { additionalCertificateDomains: [hostname()] } } }),
    ).rejects.toMatchObject({
      problems: expect.arrayContaining([
        expect.objectContaining({ message: expect.stringContaining('a name of the control plane') }),
      ]),
    });
    const pids = stack.mongods();
    await stack.run('rotate', 'ca', 'orders');
    expect(stack.mongods()).toEqual(pids);
  });

  test('an option changes without a restart, a user is added, and a new database gets its own CA', async () => {
    const pids = stack.mongods();
    await cache.change({ additionalMongodConfig: { setParameter: { cursorTimeoutMillis: 321_000 } } });
    expect(await cache.command({ getParameter: 1, cursorTimeoutMillis: 1 })).toHaveProperty(
      'cursorTimeoutMillis',
      321_000,
    );
    expect(stack.mongods()).toEqual(pids);
    expect(await insert(cacheUri)).toBe(3);
    await stack.apply(user('orders', 'report'));
    await stack.untilPhase('orders-report', 'Ready', 'default', 'mongodbusers');
    const added = await Database.create(stack, 'added', SINGLE);
    const bundle = `tlsCAFile=${path.join(stack.dir, 'server/ca.pem')}`;
    expect(await insert((await printedUri(added)).replace(/tlsCAFile=[^&]+/, bundle))).toBe(1);
    expect((await added.login()).caPem).not.toContain((await cache.login()).caPem);
  });

  test('a database completes the move to its own CA without a restart', async () => {
    const pids = stack.mongods();
    const updatedUri = await printedUri(orders);
    await orders.underWrites(() => stack.run('rotate', 'ca', 'orders', '--clients-updated'));
    expect((await orders.login()).caPem).not.toContain((await cache.login()).caPem);
    expect(await certificateSerials(orders)).toHaveLength(3);
    expect([await insert(updatedUri), await insert(cacheUri)]).toEqual([3, 4]);
    expect(stack.mongods()).toEqual(pids);
  });

  test('a spec without SCRAM-SHA-1 and X509 makes the members refuse them', async () => {
    const mechanisms = async (): Promise<unknown> =>
      (await orders.command({ getParameter: 1, authenticationMechanisms: 1 }))['authenticationMechanisms'];
    expect(await mechanisms()).toEqual(['MONGODB-X509', 'SCRAM-SHA-1', 'SCRAM-SHA-256']);
    await orders.change({ security: { tls: { mode: 'requireTLS' } } });
    expect(await mechanisms()).toEqual(['SCRAM-SHA-256']);
  });
});

test('a data directory of belay up --simulate opens with its data', async () => {
  const stack = await Stack.start({ executable: release, agents: [] });
  onTestFinished(() => stack.stop());
  await terminate(stack.server.process);
  const data = path.join(stack.dir, 'data');
  const [api, agents] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`) as [string, string];
  const up = async (): Promise<void> => {
    const child = stack.spawn([
      'up',
      '--simulate',
      '--data',
      data,
      '--listen',
      api,
      '--agent-listen',
      agents,
    ]);
    await lineOf(child, 'Ctrl-C');
    const [url, token] = [
      `http://${api}`,
      readFileSync(path.join(data, 'server/admin.token'), 'utf8').trim(),
    ];
    stack.server = {
      process: child,
      url,
      agentUrl: `https://${agents}`,
      token,
      api: new TestClient(url, new Secret(token)),
    };
  };
  await up();
  const [firstPort] = await freePorts(1);
  await stack.apply({
    apiVersion: 'belay.dev/v1',
    kind: 'Host',
    metadata: { name: 'local' },
    spec: { firstPort },
  });
  const db = await Database.create(stack, 'demo', { type: 'ReplicaSet', members: 1, version: undefined });
  const uri = await printedUri(db);
  expect(await insert(uri)).toBe(1);

  // The member stops too, so that the current simulator has to read the files.
  await terminate(stack.server.process);
  expect(stack.mongods()).toHaveLength(1);
  for (const pid of stack.mongods()) kill(pid, 'SIGTERM');
  await stack.until(() => stack.mongods().length === 0, 'member stopped');
  stack.executable = BELAY;
  await up();
  expect(await insert(uri)).toBe(2);
  await expectUnchanged(db);
  expect((await db.command({ buildInfo: 1 }))['version']).toBe('8.0.32-14');
});
