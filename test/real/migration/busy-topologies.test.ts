/** A migration turns a sharded cluster into a replica set and the reverse, under the busy workload. A standalone server moves too. */
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { BUSY_MEMBER } from '../../support/comparison/busy.ts';
import { startBusySource } from '../../support/migration/busySource.ts';
import { differencesFrom } from '../../support/migration/equality.ts';
import { MigratedDatabase } from '../../support/migration/migrated.ts';
import { Source, WRITER } from '../../support/migration/source.ts';
import { MONGODB_5, MONGODB_7 } from '../../support/mongodb.ts';
import { ONE_MEMBER, range } from '../../support/restores.ts';
import { Stack } from '../../support/stack.ts';

const REPLICA_SET = { ...ONE_MEMBER, ...BUSY_MEMBER, version: MONGODB_7 };
const CLUSTER = {
  type: 'ShardedCluster',
  version: MONGODB_7,
  shardCount: 2,
  mongodsPerShardCount: 1,
  configServerCount: 1,
  mongosCount: 1,
  shard: BUSY_MEMBER,
  maintenance: { interruption: 'Allowed' },
};

let stack: Stack;

beforeAll(async () => {
  stack = await Stack.start();
});
afterAll(() => stack?.stop());

test.each([
  ['a sharded cluster becomes a replica set', 'sharded', REPLICA_SET],
  ['a replica set becomes a sharded cluster', 'replicaSet', CLUSTER],
] as const)('%s', async (_, topology, spec) => {
  const { source, client, busy, everyOperation, untilExpired, stop } = await startBusySource(
    MONGODB_7,
    topology,
  );
  onTestFinished(stop);
  const db = await MigratedDatabase.start(stack, topology.toLowerCase(), source, spec);
  await db.untilStatus(
    'copies',
    ({ migration }) => migration !== undefined && migration.stage !== 'Preparing',
  );
  const moveChunk = () =>
    client.db('admin').command({ moveRange: 'busy.spread', min: { n: 500 }, toShard: 's1' });
  const spread = async (): Promise<void> => {
    await client.db('admin').command({ shardCollection: 'busy.spread', key: { n: 1 } });
    await client
      .db('busy')
      .collection('spread')
      .insertMany(range(1_000).map((n) => ({ n })));
    await moveChunk();
    await client
      .db('busy')
      .collection('spread')
      .updateMany({}, { $set: { moved: true } });
  };
  await busy.during(
    (async () => {
      await everyOperation();
      if (topology === 'sharded') await spread();
      await db.caughtUp();
    })(),
  );
  await untilExpired();
  await db.cutOver();
  expect(await differencesFrom(client, db)).toEqual([]);
  await db.delete();
});

test('a standalone server moves without writes, and a write during the copy is not lost', async () => {
  const source = await Source.start({ version: MONGODB_5, topology: 'standalone' });
  onTestFinished(() => source.stop());
  const client = await source.connect(WRITER);
  const orders = client.db('shop').collection<{ _id: number; filler?: string; paid?: boolean }>('orders');
  await orders.insertMany(range(2_000).map((_id) => ({ _id, filler: 'x'.repeat(10_000) })));
  await client.db('shop').createCollection('visits', { timeseries: { timeField: 'at' } });
  await client.db('shop').collection('visits').insertOne({ at: new Date() });
  const [still, written] = await Promise.all([
    MigratedDatabase.start(stack, 'still', source, REPLICA_SET),
    MigratedDatabase.start(stack, 'written', source, REPLICA_SET, { maxBytesPerSecond: '100Ki' }),
  ]);
  const root = await source.connect();
  await still.cutOver();
  expect(await differencesFrom(root, still)).toEqual([]);

  // The first document has been copied by now.
  await written.untilStatus('copies', ({ migration }) => (migration?.progress?.doneBytes ?? 0) > 50_000);
  await orders.updateOne({ _id: 0 }, { $set: { paid: true } });
  await written.setMigration({});
  await written.cutOver();
  expect(await differencesFrom(root, written)).toEqual([]);
  const { migration } = await still.untilStatus(
    'reports the write',
    (status) => status.migration?.lateWrites?.count,
  );
  expect(migration?.lateWrites?.namespaces).toEqual(['shop.orders']);
});
