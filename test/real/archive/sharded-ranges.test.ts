// @module-tag restore
// @module-tag sharding
/** The changes of a sharded cluster that end its restorable range. The tests build on each other. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startWithoutPbm, windowPolicy, writesLostToRestore } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { insert, range } from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { SNAPSHOT } from '../../support/snapshots.ts';
import type { Stack } from '../../support/stack.ts';

let stack: Stack;
let db: Database;
let backups: Backups;

beforeAll(async () => {
  stack = await startWithoutPbm();
  db = await Database.create(stack, 'shop', {
    type: 'ShardedCluster',
    version: MONGODB,
    shardCount: 1,
    mongodsPerShardCount: 1,
    configServerCount: 1,
    mongosCount: 1,
    maintenance: { interruption: 'Allowed' },
    ...windowPolicy('disk', { proof: { enabled: false } }),
  });
  backups = new Backups(db);
});
afterAll(() => stack?.stop());

test('a restore under a writer archives every acknowledged write that it replaces', async () => {
  expect(await writesLostToRestore(db, await nextBackup(db))).toEqual([]);
});

const rangeEnd = (name: string) => backups.until(name, ({ rangeEndReason }) => rangeEndReason !== undefined);

test('resharding ends the range, and a snapshot waits for its end', async () => {
  await insert(db, 'shop.carts', range(10));
  await db.command({ shardCollection: 'shop.carts', key: { _id: 1 } });
  await backups.take('resharded', SNAPSHOT);
  await backups.until('resharded', ({ restorableUntil }) => restorableUntil !== undefined);
  const resharding = db
    .command({ reshardCollection: 'shop.carts', key: { _id: 1, note: 1 }, numInitialChunks: 1 })
    .catch(String);
  expect(await rangeEnd('resharded')).toMatchObject({
    rangeEndReason: 'a collection was resharded or moved, which no restore can replay',
  });
  await backups.request('later', SNAPSHOT);
  // The end of the range also starts a base backup, which can be first in the queue.
  const queued = await backups.until('later', ({ message = '' }) => /resharding|for backup /.test(message));
  const first = /for backup (\S+)/.exec(queued.message ?? '')?.[1] ?? 'later';
  // That backup can begin before the config server's agent has reported the resharding, and then waits for its lock.
  await backups.until(first, ({ message = '' }) => /resharding|a DDL command is in the way/.test(message));
  await db.command({ abortReshardCollection: 'shop.carts' });
  await resharding;
  expect(await backups.finished('later')).toMatchObject({ state: 'Succeeded' });
});

test('a new shard ends the range, and the next snapshot has it', async () => {
  await backups.until('later', ({ restorableUntil }) => restorableUntil !== undefined);
  await backups.untilSummary(({ running }) => running === undefined);
  // The new shard must stay empty, so that the next test can remove it at once.
  await db.operate({ type: 'StopBalancer' });
  await db.change({ shardCount: 2 });
  const { rangeEndCode, restorableUntil = '' } = await rangeEnd('later');
  expect(rangeEndCode).toBe('ShardsChanged');
  const wider = await nextBackup(db, Date.parse(restorableUntil));
  expect((await backups.finished(wider)).snapshot?.parts).toHaveLength(3);
});

test('a shard that is removed by hand ends the range, and fails the next snapshot', async () => {
  const wider = await nextBackup(db);
  await backups.until(wider, ({ restorableUntil }) => restorableUntil !== undefined);
  const remove = async (): Promise<boolean> =>
    (await db.command({ removeShard: 'shop-s1' }))['state'] === 'completed';
  await stack.until(remove, 'the shard is removed');
  expect(await rangeEnd(wider)).toMatchObject({ rangeEndCode: 'ShardsChanged' });
  await backups.request('without', SNAPSHOT);
  expect(await backups.finished('without')).toMatchObject({
    state: 'Failed',
    message: expect.stringMatching(/^shop-s1 is no longer a shard.*add it again with addShard/),
  });
});
