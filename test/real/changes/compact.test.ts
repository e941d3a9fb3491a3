// @builds 7.0 8.0

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Database } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { Stack } from '../../support/stack.ts';

/** Belay gives later series another command, which the first test covers. */
const IS_LATER_BUILD = !MONGODB.startsWith('7.');
const DOCUMENTS = 4_000;
const OPTIONS = { additionalMongodConfig: { setParameter: { minSnapshotHistoryWindowInSeconds: 3 } } };

let stack: Stack;
let db: Database;
beforeAll(async () => {
  stack = await Stack.start();
  db = await Database.create(stack, 'shop', { type: 'ReplicaSet', members: 3, version: MONGODB, ...OPTIONS });
});
afterAll(() => stack?.stop());

const fill = (database: Database, name: string, w: number | 'majority' = 3) =>
  database.withClient(async (client) => {
    const documents = Array.from({ length: DOCUMENTS }, (_, n) => ({
      n: n % 10,
      at: new Date(n),
      data: randomBytes(5_000),
    }));
    await client.db('shop').collection(name).insertMany(documents, { writeConcern: { w } });
  });

const deleteMost = (database: Database, name: string) =>
  database.withClient((client) =>
    client
      .db('shop')
      .collection(name)
      .deleteMany({ n: { $ne: 0 } }),
  );

/** The size of the collection's files on each member, after a checkpoint. */
async function sizes(database: Database, name: string, role = 'replica'): Promise<readonly number[]> {
  const members = (await database.members()).filter((member) => member.role === role);
  return Promise.all(
    members.map(async (member) => {
      await database.commandOn(member, { fsync: 1 });
      return (await database.commandOn(member, { collStats: name }, undefined, 'shop'))['totalSize'];
    }),
  );
}

test('right after 90 % of a collection is deleted, each member returns over half of its space, under a writer', async () => {
  await fill(db, 'events');
  const before = await sizes(db, 'events');
  const primary = await db.member({ state: 'PRIMARY' });
  await deleteMost(db, 'events');
  const { out: plan } = await stack.belay(['compact', 'shop', '--plan']);
  expect(plan).toMatch(
    new RegExp(`compact.*\n.*compact.*\n.*step down +${primary.name}.*\n.*compact +${primary.name}`),
  );
  expect(plan).toMatch(/shop\.events +[\d.]+ MiB +[\d.]+ MiB\n\nEach member can return about/);
  let result = '';
  await db.underWrites(async (writer) => {
    result = await stack.run('compact', 'shop');
    await writer.proceeds();
    expect(await writer.stop()).toMatchObject({ errors: 0, lost: 0 });
  });
  expect(result).toMatch(/Succeeded: returned .* on shop-\d.* on shop-\d.* on shop-\d.* of shop\.events/);
  expect((await sizes(db, 'events')).map((size, i) => size < before[i]! / 2)).toEqual([true, true, true]);
  expect(await db.withClient((client) => client.db('shop').collection('events').countDocuments())).toBe(
    DOCUMENTS / 10,
  );
});

test.skipIf(IS_LATER_BUILD)(
  'a time series and the oplog can be named, and a wrong name is reported',
  async () => {
    await db.withClient((client) =>
      client.db('shop').createCollection('readings', { timeseries: { timeField: 'at', metaField: 'n' } }),
    );
    await fill(db, 'readings');
    await deleteMost(db, 'readings');
    const names = ['shop.readings', 'local.oplog.rs', 'shop.typo'].flatMap((name) => ['--collection', name]);
    const { code, out, err } = await stack.belay(['compact', 'shop', ...names]);
    expect([code, out + err]).toEqual([
      1,
      expect.stringMatching(/no collection matches shop\.typo; returned .* of shop\.readings/),
    ]);
  },
);

test.skipIf(IS_LATER_BUILD)(
  'the command of a killed agent keeps its lock until the server has ended it',
  async () => {
    const slowDown = (stress: string) =>
      db.commandOnEach({
        setParameter: 1,
        wiredTigerEngineRuntimeConfig: `timing_stress_for_test=[${stress}]`,
      });
    const isCompacting = async () =>
      (await db.commandOnEach({ currentOp: 1, 'command.compact': 'slow' })).some(
        ({ inprog }) => inprog.length > 0,
      );
    await fill(db, 'slow');
    await deleteMost(db, 'slow');
    await slowDown('checkpoint_slow');
    const operation = await stack.operate({ type: 'Compact', collections: ['shop.slow'] }, 'shop');
    await stack.until(isCompacting, 'the command');
    const agent = stack.agents.get('local')!;
    if (agent.kill('SIGKILL')) await once(agent, 'exit');
    await stack.startAgent('local');
    await db.untilOperation(operation, ({ message = '' }) =>
      message.includes('finishes the current collection'),
    );
    await stack.run('cancel', operation);
    await db.untilOperation(operation, ({ state }) => state === 'Cancelled');
    expect(await isCompacting()).toBe(false);
    await slowDown('');
  },
);

test.skipIf(IS_LATER_BUILD)('a sharded cluster compacts each shard', async () => {
  await db.delete();
  const counts = { shardCount: 2, mongodsPerShardCount: 1, configServerCount: 1, mongosCount: 1 };
  const cluster = await Database.create(stack, 'cluster', {
    type: 'ShardedCluster',
    ...counts,
    version: MONGODB,
    shard: OPTIONS,
    configSrv: OPTIONS,
    maintenance: { interruption: 'Allowed' },
  });
  await cluster.command({ shardCollection: 'shop.events', key: { _id: 'hashed' } });
  await fill(cluster, 'events', 'majority');
  const before = await sizes(cluster, 'events', 'shard');
  await deleteMost(cluster, 'events');
  await stack.run('compact', 'cluster', '--collection', 'shop.*');
  expect((await sizes(cluster, 'events', 'shard')).map((size, i) => size < before[i]! / 2)).toEqual([
    true,
    true,
  ]);
});
