// @module-tag sharding
/** Slow queries, unused indexes and current operations on a real sharded cluster. The tests build on each other. */
import { setTimeout } from 'node:timers/promises';
import type { Db, MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import type { CurrentOpReport, UnusedIndexReport } from '../../../src/protocol/queries.ts';
import { noMongosh } from '../../support/clients.ts';
import { Database } from '../../support/database.ts';
import {
  completeReport,
  expectNoLiterals,
  expectUsefulAdvice,
  PROFILING,
  runWorkload,
  startEndlessQuery,
  untilCurrentOp,
} from '../../support/slowQueries.ts';
import { LONG, Stack } from '../../support/stack.ts';

vi.setConfig({ testTimeout: LONG, hookTimeout: 2 * LONG });

let stack: Stack;
let db: Database;
let client: MongoClient;
let shop: Db;

beforeAll(async () => {
  stack = await Stack.start();
  db = await Database.create(stack, 'orders', {
    type: 'ShardedCluster',
    shardCount: 2,
    mongodsPerShardCount: 1,
    configServerCount: 1,
    mongosCount: 1,
    maintenance: { interruption: 'Allowed' },
    shard: { additionalMongodConfig: PROFILING },
    mongos: { additionalMongodConfig: PROFILING },
  });
  await db.command({ shardCollection: 'shop.orders', key: { _id: 'hashed' } });
  client = await stack.connect('orders', 'orders-app', { appName: 'shop', retryReads: false });
  shop = client.db('shop');
  await runWorkload(shop);
});
afterAll(async () => {
  await client?.close();
  await stack?.stop();
});

test.skipIf(noMongosh)('ten slow shapes are found, and their suggested indexes work', () =>
  expectUsefulAdvice(db, shop, 2),
);

test('no value of a query reaches the control plane', () => expectNoLiterals(db));

test('the index of a shard key is never unused', async () => {
  await db.command({ shardCollection: 'shop.stock', key: { depot: 1 } });
  await shop.collection('stock').createIndex({ idle: 1 });
  const timeseries = { timeField: 'at', metaField: 'm' };
  await db.command({ shardCollection: 'shop.readings', key: { 'm.id': 'hashed', at: 1 }, timeseries });
  const readings = shop.collection('readings');
  await readings.createIndexes([{ key: { idle: 1 } }, { key: { v: 1 } }]);
  await readings.findOne({ v: 1 });
  await setTimeout(1000);
  const { indexes } = await completeReport<UnusedIndexReport>(db, 'unused-indexes?periodSeconds=1');
  expect(indexes.filter(({ namespace }) => namespace === 'shop.stock')).toMatchObject([
    { name: 'idle_1', usage: 'unused' },
  ]);
  expect(indexes.map(({ name }) => name)).not.toContain('_id_hashed');
  expect(indexes.filter(({ namespace }) => namespace === 'shop.readings')).toMatchObject([
    { name: 'idle_1' },
  ]);
});

test.each(['router', 'shard'] as const)('an operation is killed on the %s', async (role) => {
  const names = (await db.members({ role })).map(({ name }) => name);
  const { ended } = await startEndlessQuery(client, role === 'shard');
  const op = await untilCurrentOp(
    db,
    ({ member, shape }) => names.includes(member) && shape.includes('$where'),
  );
  expect(op).toMatchObject({ namespace: 'shop.jobs', appName: 'shop', internal: false });
  const { operations } = await completeReport<CurrentOpReport>(db, 'current-ops');
  expect(operations.filter(({ appName }) => appName !== 'shop')).toEqual([]);
  await stack.run('kill-op', 'orders', op.id);
  expect(await ended).toBe('Interrupted');
  await stack.until(
    async () => (await completeReport<CurrentOpReport>(db, 'current-ops')).operations.length === 0,
    'the end of the operation on all members',
  );
});

test('an idle transaction is listed and killed on its shard', async () => {
  const session = client.startSession();
  session.startTransaction();
  await shop.collection('jobs').insertOne({}, { session });
  const { operations } = await completeReport<CurrentOpReport>(db, 'current-ops');
  expect(operations).toMatchObject([{ appName: 'shop', internal: false, transaction: { idle: true } }]);
  expect(await stack.run('kill-op', 'orders', operations[0]?.id ?? '')).toContain('it has ended');
  await expect(session.commitTransaction()).rejects.toMatchObject({ codeName: 'NoSuchTransaction' });
  expect((await completeReport<CurrentOpReport>(db, 'current-ops')).operations).toEqual([]);
});
