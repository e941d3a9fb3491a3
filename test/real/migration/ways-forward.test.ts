/** A migration into a sharded cluster that meets one obstacle after the other. The tests build on each other. */

import { globSync, readFileSync } from 'node:fs';
import { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { SYSTEM_USERNAMES } from '../../../src/model/index.ts';
import { scramCredentials } from '../../../src/security/scram.ts';
import { documentOf } from '../../support/backups.ts';
import { isCaughtUp, MigratedDatabase, sourceSecret } from '../../support/migration/migrated.ts';
import { expectWritesRefused, ordersOf } from '../../support/migration/orders.ts';
import { READER, Source, WRITER } from '../../support/migration/source.ts';
import { LONG, Stack } from '../../support/stack.ts';

const SHARDED = {
  type: 'ShardedCluster',
  shardCount: 1,
  mongodsPerShardCount: 1,
  configServerCount: 1,
  mongosCount: 2,
  maintenance: { interruption: 'Allowed' },
};

let stack: Stack;
let source: Source;
let application: MongoClient;
let shop: MigratedDatabase;

beforeAll(async () => {
  [stack, source] = await Promise.all([Stack.start(), Source.start()]);
  application = await source.connect(WRITER);
  await ordersOf(application).insertOne({ _id: 1 });
  await ordersOf(application).createIndex({ at: 1 }, { expireAfterSeconds: 3_600 });
  await application.db('logs').collection('lines').insertOne({ text: 'a' });
  shop = await MigratedDatabase.start(stack, 'shop', source, SHARDED);
}, LONG);

afterAll(() => Promise.all([stack?.stop(), source?.stop()]));

const asAdmin = <T>(work: (client: MongoClient) => Promise<T>): Promise<T> => shop.withClient(work, 'backup');

async function clientOf(username: string, password: string): Promise<MongoClient> {
  const { connectionString, caPem } = await shop.login('backup');
  return new MongoClient(connectionString.replace(/\/\/.*@/, `//${username}:${password}@`), { ca: caPem });
}

/** Declares a user as the Kubernetes operator does, and logs in. */
async function expectPrecomputedUser(name: string): Promise<void> {
  const credentials = JSON.stringify({
    'SCRAM-SHA-256': await scramCredentials('SCRAM-SHA-256', name, 'secret'),
  });
  await stack.apply({ apiVersion: 'v1', kind: 'Secret', metadata: { name }, stringData: { credentials } });
  await stack.apply(
    documentOf('MongoDBUser', name, {
      mongodbResourceRef: { name: 'shop' },
      username: name,
      db: 'admin',
      roles: [{ name: 'read', db: 'shop' }],
      scramSecretKeyRef: { name },
    }),
  );
  await stack.untilPhase(name, 'Ready', 'default', 'mongodbusers');
  const client = await clientOf(name, 'secret');
  onTestFinished(() => client.close());
  expect(await ordersOf(client).countDocuments({ _id: 1 })).toBe(1);
  const logs = globSync(`${stack.dir}/**/*.log`).map((file) => readFileSync(file, 'utf8'));
  expect(logs.join('\n').match(/not authorized.*storedKey/g)).toBeNull();
}

/** No system user can write to the copy, so the intruder is a user that an administrator has created for that. */
async function insertPastBlock(_id: number): Promise<void> {
  const login = { username: 'intruder', password: 'intruder-secret' };
  const createUser = { createUser: login.username, pwd: login.password, roles: ['root'] };
  await shop.withClient((client) => client.db('admin').command(createUser), 'userAdmin');
  const client = await clientOf(login.username, login.password);
  await ordersOf(client)
    .insertOne({ _id })
    .finally(() => client.close());
}

const readOrders = (): Promise<unknown> =>
  asAdmin((client) => ordersOf(client).find().sort({ _id: 1 }).toArray());

async function databaseNames(): Promise<readonly string[]> {
  const { databases } = await asAdmin((client) => client.db().admin().listDatabases());
  return databases.map(({ name }) => name).sort();
}

test(
  'a sharded cluster refuses writes during the migration, also on a shard that is added',
  async () => {
    await shop.caughtUp();
    await stack.untilPhase('shop-app', 'Ready', 'default', 'mongodbusers');
    await shop.withClient(expectWritesRefused);
    await shop.withClient(expectWritesRefused, 'databaseAdmin');
    await shop.operate({ type: 'RotateUsers' });
    for (const name of SYSTEM_USERNAMES)
      await expect(
        shop.withClient((client) => ordersOf(client).insertOne({ _id: -1 }), name),
      ).rejects.toThrow(/not authorized|writes blocked/i);
    await shop.apply({ shardCount: 2 });
    await shop.untilStatus(
      'has two shards',
      ({ replicaSets = [] }) => replicaSets.filter((set) => set.registered).length === 2,
    );
    const shards = await shop.commandOnEach({ serverStatus: 1 }, { role: 'shard' });
    const enabled = 2;
    expect(shards.map(({ repl }) => repl.userWriteBlockMode)).toEqual([enabled, enabled]);
  },
  2 * LONG,
);

test(
  'a user with precomputed credentials works before the cutover',
  () => expectPrecomputedUser('early'),
  LONG,
);

test(
  'a wrong password blocks the migration until the Secret is corrected, and an unsafe string is refused',
  async () => {
    await stack.apply(sourceSecret('shop', source.uri({ ...READER, pwd: 'wrong-password' }), source.caPem));
    const text = await shop.blocked('MigrationFailed');
    expect(text).toContain('password');
    expect(text).not.toContain('wrong-password');
    const unsafe = sourceSecret('shop', `${source.uri()}&tlsCAFile=${source.caFile}`);
    await expect(stack.apply(unsafe)).rejects.toMatchObject({ code: 'Invalid' });
    await stack.apply(sourceSecret('shop', source.uri(), source.caPem));
    await shop.untilStatus('is caught up', isCaughtUp);
  },
  LONG,
);

test(
  'nothing is copied or deleted while the write block is lifted',
  async () => {
    const setBlock = (global: boolean): Promise<unknown> =>
      asAdmin((client) => client.db('admin').command({ setUserWriteBlockMode: 1, global }));
    await setBlock(false);
    await shop.withClient((client) => ordersOf(client).insertOne({ _id: 100 }));
    expect(await shop.blocked('MigrationFailed')).toContain('write block was lifted');
    await shop.setMigration({ excludeDatabases: ['logs'] });
    await shop.untilStatus('fails again', ({ migration }) => migration?.stage === 'Failed');
    expect(await readOrders()).toEqual([{ _id: 1 }, { _id: 100 }]);

    await setBlock(true);
    await shop.untilStatus('is caught up', isCaughtUp);
    // Excluding a database drops only its copy.
    expect(await readOrders()).toEqual([{ _id: 1 }, { _id: 100 }]);
    expect(await databaseNames()).toEqual(['admin', 'config', 'shop']);
  },
  LONG,
);

test(
  'RestartMigration replaces a copy that an administrator has changed',
  async () => {
    await insertPastBlock(200);
    await shop.operate({ type: 'RestartMigration' });
    await shop.caughtUp();
    expect(await readOrders()).toEqual([{ _id: 1 }]);
  },
  LONG,
);

test(
  'after the loss of the source, a forced cutover opens the copy with its TTL indexes',
  async () => {
    await source.stop();
    await shop.untilStatus('is not caught up', (status) => !isCaughtUp(status));
    await shop.operate({ type: 'Cutover', force: true });
    await shop.withClient(async (client) => {
      await ordersOf(client).insertOne({ _id: 2 });
      expect(await ordersOf(client).indexes()).toContainEqual(
        expect.objectContaining({ expireAfterSeconds: 3_600 }),
      );
    });
    const { users } = await asAdmin((client) => client.db('admin').command({ usersInfo: 'databaseAdmin' }));
    expect(users[0].roles.map(({ role }: { role: string }) => role)).toEqual(
      expect.arrayContaining(['restore', 'backup']),
    );
    await shop.untilStatus(
      'warns that it cannot see late writes',
      ({ phase, problems = [] }) =>
        phase === 'Ready' && problems.some(({ code }) => code === 'LateWritesUnknown'),
    );
    await expect(stack.operate({ type: 'RestartMigration' }, 'shop')).rejects.toThrow(
      'already been cut over',
    );
  },
  LONG,
);

test(
  'a user with precomputed credentials works after the cutover',
  () => expectPrecomputedUser('late'),
  LONG,
);
