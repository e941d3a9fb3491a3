/** MongoDB 8.3 with PBM 2.11.0. The tests build on each other. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Database } from '../../support/database.ts';
import { MONGODB_8, MONGODB_8_3 } from '../../support/mongodb.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import {
  backUp,
  contents,
  insert,
  ONE_MEMBER,
  restore,
  restoreDocument,
  startWithStorage,
  WITH_PITR,
} from '../../support/restores.ts';
import type { TestS3 } from '../../support/s3.ts';
import type { Stack } from '../../support/stack.ts';

let stack: Stack;
let s3: TestS3;
let db: Database;

const refusal = (text: string) => ({
  problems: expect.arrayContaining([expect.objectContaining({ message: expect.stringContaining(text) })]),
});

beforeAll(async () => {
  ({ stack, s3 } = await startWithStorage());
});
afterAll(() => Promise.all([stack?.stop(), s3?.close()]));

test('A1.3 a replica set upgrades from 8.0 to 8.3 under writes, and cannot return', async () => {
  const orders = await Database.create(stack, 'orders', {
    ...ONE_MEMBER,
    version: MONGODB_8,
    maintenance: { interruption: 'Allowed' },
  });
  await orders.underWrites(() => orders.change({ version: '8.3' }));
  expect(await orders.command({ buildInfo: 1 })).toMatchObject({ version: MONGODB_8_3 });
  expect(await orders.fcvs()).toEqual(['8.0']);
  await orders.operate({ type: 'RaiseFCV' });
  expect(await orders.fcvs()).toEqual(['8.3']);
  await expect(orders.apply({ version: MONGODB_8 })).rejects.toMatchObject(refusal('cannot downgrade'));
  await orders.delete();
});

test('a new 8.3 database is backed up and restored, with a warning about its PBM', async () => {
  db = await Database.create(stack, 'fresh', {
    ...ONE_MEMBER,
    version: MONGODB_8_3,
    backup: { storage: 's3', schedules: PBM_SCHEDULES },
  });
  await insert(db, 'shop.items', [1]);
  await backUp(db, 'first');
  expect((await db.status()).warnings?.join()).toContain('PBM 2.11.0 is not known to support MongoDB 8.3');
  await insert(db, 'shop.items', [2]);
  await restore(db, 'back', { backup: 'first' });
  expect(await contents(db)).toEqual({ 'shop.items': [1] });
});

test('point-in-time recovery is refused with a PBM that cannot replay the oplog of 8.3', async () => {
  await backUp(db, 'second');
  const toTime = restoreDocument(db, 'later', { backup: 'second', pointInTime: new Date().toISOString() });
  for (const document of [db.document(WITH_PITR), toTime])
    await expect(stack.apply(document)).rejects.toMatchObject(refusal('upgrade PBM to 2.16.0'));
  await db.delete();
});

test('a sharded cluster upgrades from 8.0 to 8.3', async () => {
  const cluster = await Database.create(stack, 'sharded', {
    type: 'ShardedCluster',
    version: MONGODB_8,
    shardCount: 1,
    mongodsPerShardCount: 1,
    configServerCount: 1,
    mongosCount: 1,
    maintenance: { interruption: 'Allowed' },
  });
  await insert(cluster, 'shop.items', [1]);
  await cluster.change({ version: MONGODB_8_3 });
  await cluster.operate({ type: 'RaiseFCV' });
  expect(await cluster.fcvs()).toEqual(['8.3', '8.3']);
  expect(await contents(cluster)).toEqual({ 'shop.items': [1] });
});
