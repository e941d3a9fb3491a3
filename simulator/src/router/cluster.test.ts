import type { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Running, Workshop } from '../process/launch.testing.ts';
import { Cluster, until } from './cluster.testing.ts';

const workshop = new Workshop();
let cluster: Cluster;
let router: Running;
let client: MongoClient;
const LONG = 60_000;

beforeAll(async () => {
  cluster = await Cluster.start(workshop, { shards: [1, 1] });
  router = await cluster.router();
  client = cluster.client(router);
  await cluster.addShards(client);
  await client.db('admin').command({ enableSharding: 'app', primaryShard: 'rs0' });
}, LONG);
afterAll(async () => {
  await client?.close();
  await workshop.clean();
});

const admin = (command: object) => client.db('admin').command(command);
const coll = (name: string) => client.db('app').collection<{ _id: number; [field: string]: unknown }>(name);

/** Ids of a collection's documents on each shard. */
async function placed(name: string): Promise<number[][]> {
  const lists: number[][] = [];
  for (const shard of cluster.shards) {
    const direct = shard.direct();
    const found = await direct.db('app').collection(name).find().sort({ _id: 1 }).toArray();
    lists.push(found.map(({ _id }) => Number(_id)));
    await direct.close();
  }
  return lists;
}

const range = (from: number, to: number): number[] =>
  Array.from({ length: to - from }, (_, index) => from + index);

test('a router says what it is', async () => {
  expect(await admin({ hello: 1 })).toMatchObject({
    msg: 'isdbgrid',
    isWritablePrimary: true,
    maxWireVersion: 25,
  });
  const status = await admin({ serverStatus: 1 });
  expect(status['process']).toBe('mongos');
  expect(status['repl']).toBeUndefined();
  expect(status['sharding'].configsvrConnectionString).toBe(cluster.config.url);
  await expect(admin({ replSetGetStatus: 1 })).rejects.toThrow('not supported through mongos');
  await expect(admin({ replSetGetConfig: 1 })).rejects.toMatchObject({ code: 59 });
  await expect(admin({ getParameter: 1, featureCompatibilityVersion: 1 })).rejects.toMatchObject({
    code: 72,
  });
  expect(await admin({ isdbgrid: 1 })).toMatchObject({ isdbgrid: 1 });
  expect((await admin({ getShardMap: 1 }))['map']).toEqual({
    config: cluster.config.url,
    rs0: cluster.shards[0]!.url,
    rs1: cluster.shards[1]!.url,
  });
  expect((await admin({ listShards: 1 }))['shards']).toMatchObject([
    { _id: 'rs0', host: cluster.shards[0]!.url, state: 1 },
    { _id: 'rs1', host: cluster.shards[1]!.url, state: 1 },
  ]);
  await until(async () => (await client.db('config').collection('mongos').countDocuments()) === 1);
});

test('documents land on the shard that owns their key, and are read from there', async () => {
  await admin({ shardCollection: 'app.ranged', key: { _id: 1 } });
  await admin({ split: 'app.ranged', middle: { _id: 50 } });
  await admin({ moveChunk: 'app.ranged', find: { _id: 70 }, to: 'rs1' });
  await coll('ranged').insertMany(range(0, 100).map((_id) => ({ _id, v: _id % 3 })));
  expect(await placed('ranged')).toEqual([range(0, 50), range(50, 100)]);
  expect(await coll('ranged').findOne({ _id: 77 })).toEqual({ _id: 77, v: 2 });
  const chunks = await client.db('config').collection('chunks').find({ 'min._id': 50 }).toArray();
  expect(chunks).toMatchObject([{ shard: 'rs1' }]);
});

test('the balancer switches the AutoMerger along, which can be switched alone', async () => {
  const settings = client.db('config').collection<{ _id: string; enabled?: boolean }>('settings');
  const automerge = { _id: 'automerge' };
  const merges = async () => (await settings.findOne(automerge))?.enabled;
  await admin({ balancerStop: 1 });
  expect(await merges()).toBe(false);
  await admin({ balancerStart: 1 });
  expect(await merges()).toBe(true);
  await settings.updateOne(automerge, { $set: { enabled: false } }, { upsert: true });
  expect(await merges()).toBe(false);
  expect(await admin({ balancerStatus: 1 })).toMatchObject({ mode: 'full' });
});

test('the balancer can be stopped and started, and says so', async () => {
  expect(await admin({ balancerStatus: 1 })).toMatchObject({ mode: 'full' });
  await admin({ balancerStop: 1 });
  expect(await admin({ balancerStatus: 1 })).toMatchObject({ mode: 'off', inBalancerRound: false });
  expect(
    await client
      .db('config')
      .collection('settings')
      .findOne({ _id: 'balancer' as never }),
  ).toMatchObject({ stopped: true });
  await admin({ balancerStart: 1 });
  expect(await admin({ balancerStatus: 1 })).toMatchObject({ mode: 'full' });
  expect(await admin({ balancerCollectionStatus: 'app.ranged' })).toMatchObject({
    balancerCompliant: true,
    chunkSize: 128,
  });
});
