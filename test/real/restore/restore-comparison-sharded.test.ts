// @builds 8.0
// @module-tag sharding
/** The restore comparison on two shards, where resharding ends the restorable range. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { OPERATIONS } from '../../../src/selftest/operations.ts';
import { type Moment, Workload } from '../../../src/selftest/workload.ts';
import { Backups } from '../../support/backups.ts';
import { EQUAL, restoreAndCompare, SEED, untilSaved } from '../../support/comparison/restores.ts';
import { Database } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { PITR_ON_DISK, startWithDisk } from '../../support/restores.ts';
import { SHARDED_OPERATIONS } from '../../support/shardedOperations.ts';
import type { Stack } from '../../support/stack.ts';

let stack: Stack;
let db: Database;
let backups: Backups;
let backup: string;
let moment: Moment;

beforeAll(async () => {
  stack = await startWithDisk();
  stack.patience *= 2;
  db = await Database.create(stack, 'orders', {
    type: 'ShardedCluster',
    version: MONGODB,
    shardCount: 2,
    mongodsPerShardCount: 1,
    configServerCount: 1,
    mongosCount: 1,
    configSrv: { additionalMongodConfig: { setParameter: { reshardingMinimumOperationDurationMillis: 0 } } },
    maintenance: { interruption: 'Allowed' },
  });
  backups = new Backups(db);
  await db.withClient(async (client) => {
    const workload = new Workload(client, SEED, SHARDED_OPERATIONS);
    await workload.round();
    await db.apply(PITR_ON_DISK);
    backup = (await backups.untilSummary(({ lastSuccessful }) => lastSuccessful !== undefined))
      .lastSuccessful!.name;
    // This transaction does not fit the default cache.
    const { 'transaction over 16 MB': _, ...operations } = OPERATIONS;
    await workload.round(undefined, { ...operations, ...SHARDED_OPERATIONS });
    moment = await workload.moment();
    expect([...workload.rejected]).toEqual([]);
  }, 'backup');
  await untilSaved(db, backup, moment.time);
});
afterAll(() => stack?.stop());

test('resharding ends the range and causes a new base backup', async () => {
  await db.command({ shardCollection: 'late.events', key: { a: 1 } });
  await db.command({ reshardCollection: 'late.events', key: { b: 1 }, numInitialChunks: 1 });
  const pointInTime = new Date().toISOString();
  const { restorable } = await backups.untilSummary(({ lastSuccessful }) => lastSuccessful?.name !== backup);
  expect(restorable[0]?.endReason).toContain('resharded');
  expect(await restoreAndCompare(db, { backup, pointInTime }, {})).toEqual({
    refusal: expect.stringContaining('resharded'),
    differences: [],
  });
});

test('a moment before it equals the source', async () => {
  expect(await restoreAndCompare(db, { backup, pointInTime: moment.time }, moment.state)).toEqual(EQUAL);
});
