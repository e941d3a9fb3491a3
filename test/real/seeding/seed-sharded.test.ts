// @module-tag sharding
import { expect, onTestFinished, test } from 'vitest';
import { startWithoutPbm } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { internalCluster } from '../../support/clusterAuth.ts';
import { Database } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { contents, insert, range } from '../../support/restores.ts';
import { expectMethod, SEEDED } from '../../support/seeding.ts';
import { SNAPSHOT } from '../../support/snapshots.ts';

test('a seeded shard member and config server take over with X.509, after a chunk has moved', async () => {
  const stack = await startWithoutPbm();
  onTestFinished(() => stack.stop());
  const db = await Database.create(stack, 'shop', {
    ...SEEDED,
    ...internalCluster('X509'),
    type: 'ShardedCluster',
    version: MONGODB,
    shardCount: 2,
    mongodsPerShardCount: 1,
    configServerCount: 1,
    mongosCount: 1,
    shard: { additionalMongodConfig: { setParameter: { orphanCleanupDelaySecs: 0 } } },
  });
  const moveTo = (toShard: string): Promise<unknown> =>
    db.command({ moveRange: 'shop.orders', min: { _id: 50 }, toShard, waitForDelete: true });
  await db.command({ enableSharding: 'shop', primaryShard: 'shop-s0' });
  await db.command({ shardCollection: 'shop.orders', key: { _id: 1 } });
  await insert(db, 'shop.orders', range(100));
  await new Backups(db).take('first', SNAPSHOT);
  await moveTo('shop-s1');
  for (const set of ['shop-s0', 'shop-cfg']) {
    await db.underWrites(() => db.operate({ type: 'Replace', member: `${set}-0` }));
    await expectMethod(db, `${set}-1`, 'Snapshot');
  }
  await db.ready();
  await moveTo('shop-s0');
  expect((await contents(db))['shop.orders']).toEqual(range(100));
  expect((await db.command({ checkMetadataConsistency: 1 }))['cursor'].firstBatch).toEqual([]);
});
