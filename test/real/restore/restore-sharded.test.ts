// @module-tag sharding
/** A logical backup of two shards with its oplog, compared with the source. The tests build on each other. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { differences } from '../../../src/selftest/state.ts';
import { type Moment, Workload } from '../../../src/selftest/workload.ts';
import { Backups } from '../../support/backups.ts';
import { EQUAL, restoreAndCompare, SEED, stateOf, untilSaved } from '../../support/comparison/restores.ts';
import { Database } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { clone, insert, PITR_ON_DISK, range, restore, startWithDisk } from '../../support/restores.ts';
import { SHARDED_OPERATIONS } from '../../support/shardedOperations.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { kill, type Stack } from '../../support/stack.ts';

const SHARDED = {
  type: 'ShardedCluster',
  version: MONGODB,
  shardCount: 2,
  mongodsPerShardCount: 1,
  configServerCount: 1,
  mongosCount: 1,
  maintenance: { interruption: 'Allowed' },
};

let stack: Stack;
let db: Database;
let backup: string;
let moment: Moment;

beforeAll(async () => {
  stack = await startWithDisk();
  stack.patience *= 2;
  db = await Database.create(stack, 'orders', SHARDED);
  await insert(db, 'stock.items', [1]);
  await db.withClient(async (client) => {
    const workload = new Workload(client, SEED, SHARDED_OPERATIONS);
    await workload.round();
    await db.apply(PITR_ON_DISK);
    backup = await nextBackup(db);
    await workload.round();
    moment = await workload.moment();
    expect([...workload.rejected]).toEqual([]);
  }, 'backup');
  await untilSaved(db, backup, moment.time);
  await db.change({ backup: { storage: 'disk', schedules: PBM_SCHEDULES } });
});
afterAll(() => stack?.stop());

async function untilBalancer(target: Database, mode: 'full' | 'off'): Promise<void> {
  await expect
    .poll(() => target.command({ balancerStatus: 1 }), { timeout: stack.patience, interval: 250 })
    .toMatchObject({ mode });
}

async function expectWorkingCluster(target: Database): Promise<void> {
  expect((await target.command({ checkMetadataConsistency: 1 }))['cursor'].firstBatch).toEqual([]);
  // PBM stops the balancer during the base backup that follows a restore, and starts it again only if it was on.
  await untilBalancer(target, 'full');
  // Every shard has its own copy of the system users.
  for (const reply of await target.commandOnEach({ ping: 1 })) expect(reply).toMatchObject({ ok: 1 });
}

test('a failed backup leaves the balancer on', async () => {
  const backups = new Backups(db);
  await backups.request('killed');
  await untilBalancer(db, 'off');
  for (const pid of await backups.agents()) kill(pid);
  expect((await backups.finished('killed')).state).toBe('Failed');
  await untilBalancer(db, 'full');
});

test('one collection is not restored into a database that was recreated', async () => {
  await db.withClient((client) => client.db('stock').dropDatabase(), 'databaseAdmin');
  await insert(db, 'stock.new', [1]);
  await expect(restore(db, 'one', { backup, namespaces: ['stock.items'] })).rejects.toThrow(
    /another primary shard.*no data was changed/,
  );
});

test('A12.1 a restore to a time restarts the routers, and removes collections that were sharded later', async () => {
  await db.command({ shardCollection: 'later.things', key: { _id: 'hashed' } });
  await insert(db, 'later.things', range(100));
  const router = await db.member({ role: 'router' });
  const pid = db.pidOf(router);
  expect(await restoreAndCompare(db, { backup, pointInTime: moment.time }, moment.state)).toEqual(EQUAL);
  expect(db.pidOf(router)).not.toBe(pid);
  await expectWorkingCluster(db);
});

test('A11.8 a deleted cluster is cloned to that time, into more shards with other names', async () => {
  await stack.run('delete', 'mongodb', 'orders', '--keep-backups', '--yes');
  await stack.untilGone('orders');
  const dataSource = { backup, pointInTime: moment.time };
  const copy = await clone(stack, 'copy', { ...SHARDED, shardCount: 3, dataSource });
  expect(differences(moment.state, await stateOf(copy))).toEqual([]);
  await expectWorkingCluster(copy);
});
