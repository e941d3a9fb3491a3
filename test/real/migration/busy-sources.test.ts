/** Migrations to a later release: of long-lived deployments under the busy workload, and of a standalone server. */
import type { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { BUSY_MEMBER } from '../../support/comparison/busy.ts';
import { killChild } from '../../support/hosts.ts';
import { startBusySource } from '../../support/migration/busySource.ts';
import { differencesFrom } from '../../support/migration/equality.ts';
import { MigratedDatabase } from '../../support/migration/migrated.ts';
import { Source, WRITER } from '../../support/migration/source.ts';
import { MONGODB_5, MONGODB_7, MONGODB_8 } from '../../support/mongodb.ts';
import { ONE_MEMBER, range } from '../../support/restores.ts';
import { kill, Stack } from '../../support/stack.ts';

const REPLICA_SET = { ...ONE_MEMBER, ...BUSY_MEMBER, version: MONGODB_7 };

/** The long-lived set commits without its journal, so a crash could undo a committed write, which ends a migration. */
async function journalMajorityWrites(client: MongoClient): Promise<void> {
  const admin = client.db('admin');
  const { config } = await admin.command({ replSetGetConfig: 1 });
  const changed = { ...config, version: config.version + 1, writeConcernMajorityJournalDefault: true };
  await admin.command({ replSetReconfig: changed });
  await admin.command({ fsync: 1 });
}

let stack: Stack;

beforeAll(async () => {
  stack = await Stack.start();
});
afterAll(() => stack?.stop());

test('a replica set moves from 5.0 to 7.0, although the agent and both primaries are killed', async () => {
  const { source, client, busy, everyOperation, untilExpired, stop } = await startBusySource(
    MONGODB_5,
    'replicaSet',
  );
  onTestFinished(stop);
  const db = await MigratedDatabase.start(stack, 'five', source, REPLICA_SET);
  await db.untilStatus(
    'copies',
    ({ migration }) => migration?.progress?.doneBytes || migration?.stage === 'Following',
  );
  await busy.during(
    (async () => {
      await killChild(stack.agents.get('local'));
      await stack.startAgent('local');
      await everyOperation();
      kill(db.pidOf(await db.member({}))!);
      await db.caughtUp();
    })(),
  );
  await journalMajorityWrites(client);
  await source.killPrimary();
  await busy.during(db.caughtUp());
  await untilExpired();
  await db.cutOver();
  expect(await differencesFrom(client, db)).toEqual([]);
  await db.delete();
});

test('a sharded cluster of 7.0 becomes a replica set of 8.0', async () => {
  const { source, client, busy, everyOperation, untilExpired, stop } = await startBusySource(
    MONGODB_7,
    'sharded',
  );
  onTestFinished(stop);
  const db = await MigratedDatabase.start(stack, 'sharded', source, { ...REPLICA_SET, version: MONGODB_8 });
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
      await spread();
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

test('a capped collection ends equal although the oplog of FCV 4.4 omits its evictions', async () => {
  const source = await Source.start({ version: MONGODB_5 });
  onTestFinished(() => source.stop());
  const client = await source.connect();
  await client.db('admin').command({ setFeatureCompatibilityVersion: '4.4' });
  const log = await client.db('shop').createCollection('log', { capped: true, size: 65_536, max: 5 });
  const append = () => log.insertMany([{}, {}, {}]);
  await append();
  const db = await MigratedDatabase.start(stack, 'evicting', source);
  await db.caughtUp();
  await append();
  await append();
  await db.cutOver();
  expect(await differencesFrom(client, db)).toEqual([]);
});
