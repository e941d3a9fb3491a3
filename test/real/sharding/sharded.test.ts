// @module-tag real-periods
/**
 * Changes and operations on a sharded cluster, under a majority writer on a sharded collection. Each test builds on the
 * one before; the upgraded cluster is deleted, and a second one grows on the faster build of 7.0.
 */
import type { Document } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { MemberStatus } from '../../../src/model/kinds/mongodbStatus.ts';
import { Database } from '../../support/database.ts';
import { storedOn } from '../../support/hosts.ts';
import { MONGODB_7, MONGODB_8 } from '../../support/mongodb.ts';
import { Stack } from '../../support/stack.ts';

const NEEDS_RESTART = { net: { maxIncomingConnections: 5000 } };
let stack: Stack;
let db: Database;

async function create(mongosCount: number): Promise<void> {
  db = await Database.create(stack, 'events', {
    type: 'ShardedCluster',
    version: MONGODB_7,
    shardCount: 1,
    mongodsPerShardCount: 1,
    configServerCount: 1,
    mongosCount,
    maintenance: { interruption: 'Allowed' },
  });
  await db.command({ shardCollection: 'live.writes', key: { _id: 'hashed' } });
}

beforeAll(async () => {
  stack = await Stack.start();
  await create(1);
});
afterAll(() => stack?.stop());

const balancerMode = async (): Promise<string> => (await db.command({ balancerStatus: 1 }))['mode'];
const survivorsOf = (pids: readonly number[]): readonly number[] =>
  stack.mongods().filter((pid) => pids.includes(pid));
const addresses = async (role: MemberStatus['role']): Promise<readonly string[]> =>
  (await db.members({ role })).map((m) => `${m.host}:${m.port}`).sort();

/** The servers update config.shards on their own, shortly after a reconfiguration. */
async function expectShardsRegistered(): Promise<void> {
  const registered = async (): Promise<readonly string[]> =>
    (await db.command({ listShards: 1 }))['shards']
      .flatMap((s: Document) => s['host'].split(/[/,]/).slice(1))
      .sort();
  await expect.poll(registered, { timeout: stack.patience, interval: 500 }).toEqual(await addresses('shard'));
}

async function expectRoutersPublished(count: number): Promise<void> {
  const published = async (): Promise<unknown> =>
    /@([^/]+)/
      .exec((await db.login('events-app')).connectionString)?.[1]
      ?.split(',')
      .sort();
  const routers = await addresses('router');
  expect(routers).toHaveLength(count);
  await expect.poll(published).toEqual(routers);
}

async function replacePrimary(role: MemberStatus['role']): Promise<void> {
  const count = stack.mongods().length;
  const { name } = await db.member({ role, state: 'PRIMARY' });
  await db.operate({ type: 'Replace', member: name });
  // The operation may succeed only when every router runs with the new config server.
  const routerOptions = await db.commandOnEach({ getCmdLineOpts: 1 }, { role: 'router' });
  expect((await db.ready()).members?.map((m) => m.name)).not.toContain(name);
  expect(stack.mongods()).toHaveLength(count);
  await expectShardsRegistered();
  const configServers = await addresses('config');
  for (const { parsed } of routerOptions)
    expect(parsed.sharding.configDB.split(/[/,]/).slice(1).sort()).toEqual(configServers);
}

test('A6.5 a shard and a router are added in one apply, and a chunk can move to the new shard', () =>
  db.underWrites(async () => {
    await db.change({ shardCount: 2, mongosCount: 2 });
    await expectShardsRegistered();
    await expectRoutersPublished(2);
    const chunk = await db.withClient(async (client) => {
      const config = client.db('config');
      const collection = await config
        .collection<{ _id: string; uuid: unknown }>('collections')
        .findOne({ _id: 'live.writes' });
      return config.collection('chunks').findOne({ uuid: collection?.uuid }, { promoteLongs: false });
    }, 'clusterAdmin');
    await db.command({ moveChunk: 'live.writes', bounds: [chunk?.['min'], chunk?.['max']], to: 'events-s1' });
  }));

test('belay balancer switches the balancer and the AutoMerger', async () => {
  const autoMerger = (): Promise<unknown> =>
    db.withClient(
      (c) => c.db('config').collection<{ _id: string }>('settings').findOne({ _id: 'automerge' }),
      'clusterAdmin',
    );
  await stack.run('balancer', 'off', 'events');
  expect([await balancerMode(), await autoMerger()]).toMatchObject(['off', { enabled: false }]);
  await stack.run('balancer', 'on', 'events');
  expect([await balancerMode(), await autoMerger()]).toMatchObject(['full', { enabled: true }]);
});

test('A8.1 A8.4 an upgrade to 8.0 takes config servers, shards and routers in that order and keeps the FCV', () =>
  db.underWrites(async () => {
    await db.change({ version: MONGODB_8 });
    const upgraded = (await db.journal())
      .filter((e) => e.step === 'upgrade')
      .map((e) => e.detail.member ?? e.target);
    expect(upgraded.map((name) => /-([a-z]+)/.exec(name)?.[1])).toEqual([
      'cfg',
      's',
      's',
      'mongos',
      'mongos',
    ]);
    expect(await db.commandOnEach({ buildInfo: 1 })).toMatchObject(Array(5).fill({ version: MONGODB_8 }));
    expect(await db.fcvs()).toEqual(['7.0', '7.0', '7.0']);
    expect(await balancerMode()).toBe('full');
  }));

test('A8.5 raise-fcv reaches every replica set', () =>
  db.underWrites(async () => {
    await db.operate({ type: 'RaiseFCV' });
    expect(await db.fcvs()).toEqual(['8.0', '8.0', '8.0']);
  }));

test.each(['shard', 'config'] as const)('A13.3 the only member of a %s replica set is replaced', (role) =>
  db.underWrites(() => replacePrimary(role)),
);

test('A14.1 delete leaves no process, service or volume', async () => {
  await db.delete();
  expect([
    ...stack.mongods(),
    ...storedOn(stack, 'local', 'services'),
    ...storedOn(stack, 'local', 'volumes'),
  ]).toEqual([]);
});

test('A6.3 a shard and the config servers grow from 1 member to 3', async () => {
  await create(2);
  await db.underWrites(async () => {
    await db.change({ mongodsPerShardCount: 3, configServerCount: 3 });
    const voters = { config: { members: Array(3).fill({ votes: 1 }) } };
    expect(await db.commandOnEach({ replSetGetConfig: 1 }, { state: 'PRIMARY' })).toMatchObject([
      voters,
      voters,
    ]);
    await expectShardsRegistered();
  });
});

test('A9.1 a change of spec.shard restarts only the shards, with the balancer stopped meanwhile', () =>
  db.underWrites(async () => {
    const before = stack.mongods();
    await db.apply({ shard: { additionalMongodConfig: NEEDS_RESTART } });
    await stack.until(() => survivorsOf(before).length < before.length, 'the first restart');
    expect(await balancerMode()).toBe('off');
    await db.ready();
    expect(await balancerMode()).toBe('full');
    expect(await db.commandOnEach({ getCmdLineOpts: 1 }, { role: 'shard' })).toMatchObject(
      Array(3).fill({ parsed: NEEDS_RESTART }),
    );
    expect(survivorsOf(before)).toHaveLength(5);
  }));

test('A13.3 S3 the primary of three config servers is replaced', () =>
  db.underWrites(() => replacePrimary('config')));

test('L1 S6 the cluster recovers from a killed shard primary, config primary and router', () =>
  db.underWrites(async () => {
    for (const victim of [
      { role: 'shard', state: 'PRIMARY' },
      { role: 'config', state: 'PRIMARY' },
      { role: 'router' },
    ] as const)
      await db.crash(await db.member(victim));
    expect(stack.mongods()).toHaveLength(8);
  }));

test('a router is removed, and a change of spec.mongos restarts only the remaining one', () =>
  db.underWrites(async () => {
    const before = stack.mongods();
    await db.change({ mongosCount: 1 });
    await expectRoutersPublished(1);
    await db.change({ mongos: { additionalMongodConfig: NEEDS_RESTART } });
    expect(await db.command({ getCmdLineOpts: 1 })).toMatchObject({ parsed: NEEDS_RESTART });
    expect(survivorsOf(before)).toHaveLength(6);
  }));

test('A14.2 suspend and resume keep the data', async () => {
  const written = await db.countWrites();
  await db.operate({ type: 'Suspend' });
  expect(stack.mongods()).toEqual([]);
  await db.operate({ type: 'Resume' });
  await db.ready();
  expect([await db.countWrites(), await balancerMode()]).toEqual([written, 'full']);
});
