/** A small sharded cluster from a mongodb.com/v1 document. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parse } from 'yaml';
import { mongosh, noMongosh } from '../support/clients.ts';
import { Database, type Fields } from '../support/database.ts';
import { user } from '../support/documents.ts';
import { ROOT, Stack } from '../support/stack.ts';

const NAME = 'my-sharded-cluster';
const example = parse(readFileSync(path.join(ROOT, 'examples/mongodb-com-sharded-cluster.yaml'), 'utf8'));
const document = (fields: Fields): Fields => ({
  ...example,
  spec: { ...example.spec, mongodsPerShardCount: 1, ...fields },
});
let stack: Stack;
let db: Database;

beforeAll(async () => {
  stack = await Stack.start();
  db = new Database(stack, NAME, {});
  await stack.apply(document({ shardCount: 1 }));
  await stack.apply(user(NAME));
  await db.ready();
  await stack.untilPhase(`${NAME}-app`, 'Ready', 'default', 'mongodbusers');
});
afterAll(() => stack?.stop());

test('B1.2 A5.3 A7.4 a mongodb.com/v1 ShardedCluster becomes Ready, and clients connect to its routers', async () => {
  const routers = (await db.members({ role: 'router' })).map((m) => `localhost:${m.port}`);
  expect(routers).toHaveLength(2);
  expect(await db.status()).toMatchObject({
    connectionString: `mongodb://${routers.join(',')}/?tls=true`,
    balancer: 'on',
  });
  expect(await db.command({ hello: 1 })).toMatchObject({ msg: 'isdbgrid' });
});

test('A6.5 SHD-05 a shard is added under a writer', () =>
  db.underWrites(async () => {
    await stack.apply(document({ shardCount: 2 }));
    expect((await db.ready()).replicaSets).toMatchObject([
      { name: `${NAME}-cfg`, role: 'config' },
      { name: `${NAME}-s0`, role: 'shard', registered: true },
      { name: `${NAME}-s1`, role: 'shard', registered: true },
    ]);
  }));

test('A5.3 documents of a sharded collection land on both shards', async () => {
  await db.command({ shardCollection: 'shop.orders', key: { _id: 'hashed' } });
  await db.withClient(async (client) => {
    const orders = client
      .db('shop')
      .collection<{ _id: number }>('orders', { writeConcern: { w: 'majority' } });
    await orders.insertMany(Array.from({ length: 200 }, (_, _id) => ({ _id })));
    expect(await orders.countDocuments()).toBe(200);
    const parts = await orders.aggregate([{ $collStats: { count: {} } }]).toArray();
    expect(
      parts
        .filter((part) => part['count'] > 0)
        .map((part) => part['shard'])
        .sort(),
    ).toEqual([`${NAME}-s0`, `${NAME}-s1`]);
  });
});

test.skipIf(noMongosh)('B1.3 mongosh works through the routers', async () => {
  const script = 'print(db.getSiblingDB("shop").orders.countDocuments(), db.hello().msg)';
  expect(await mongosh(db, script)).toBe('200 isdbgrid');
});

test.each([
  ['shardCount', 1],
  ['configServerCount', 2],
  ['mongosCount', 0],
])('S14 lowering %s to %i is refused', async (field, count) => {
  await expect(stack.apply(document({ [field]: count }))).rejects.toMatchObject({
    problems: expect.arrayContaining([expect.objectContaining({ path: `spec.${field}` })]),
  });
});
