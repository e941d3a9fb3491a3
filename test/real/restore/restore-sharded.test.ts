// @module-tag sharding
/** Restores and clones of a cluster with two shards. The tests build on each other. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { objectPath } from '../../../src/cli/core/connection/client.ts';
import type { Backup } from '../../../src/model/kinds/backup.ts';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { untilIdle } from '../../support/idle.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import {
  backUp,
  clone,
  contents,
  insert,
  range,
  restore,
  restoreUnderWriter,
  startWithStorage,
  timeBetweenMarks,
  WITH_PITR,
} from '../../support/restores.ts';
import type { TestS3 } from '../../support/s3.ts';
import type { Stack } from '../../support/stack.ts';

const SHARDED = {
  type: 'ShardedCluster',
  version: MONGODB,
  shardCount: 2,
  mongodsPerShardCount: 1,
  configServerCount: 1,
  mongosCount: 1,
  maintenance: { interruption: 'Allowed' },
};
const BACKED_UP = { 'shop.orders': range(100), 'shop.stock': range(20) };
let stack: Stack;
let s3: TestS3;
let db: Database;
let pointInTime: string;

const shard = (namespace: string): Promise<unknown> =>
  db.command({ shardCollection: namespace, key: { _id: 'hashed' } });

beforeAll(async () => {
  ({ stack, s3 } = await startWithStorage());
  db = await Database.create(stack, 'orders', { ...SHARDED, ...WITH_PITR });
  await shard('shop.orders');
  for (const [namespace, ids] of Object.entries(BACKED_UP)) await insert(db, namespace, ids);
  await untilIdle(db);
  await backUp(db, 'first');
  pointInTime = await timeBetweenMarks(db, 'first');
  await db.change({ backup: { storage: 's3', schedules: PBM_SCHEDULES } });
});
afterAll(() => Promise.all([stack?.stop(), s3?.close()]));

async function untilBalancer(target: Database, mode: 'full' | 'off'): Promise<void> {
  await expect
    .poll(() => target.command({ balancerStatus: 1 }), { timeout: stack.patience, interval: 250 })
    .toMatchObject({ mode });
}

/** Returns once PBM has stopped the balancer, which the next restore must not take for the user's setting. */
async function startBackup(name: string): Promise<void> {
  await new Backups(db).request(name);
  await untilBalancer(db, 'off');
}

async function expectCluster(target: Database, data: object): Promise<void> {
  expect(await contents(target)).toEqual(data);
  expect((await target.command({ checkMetadataConsistency: 1 }))['cursor'].firstBatch).toEqual([]);
  // PBM stops the balancer during the base backup that follows a restore, and starts it again only if it was on.
  await untilBalancer(target, 'full');
  // Every shard has its own copy of the system users.
  for (const reply of await target.commandOnEach({ ping: 1 })) expect(reply).toMatchObject({ ok: 1 });
}

test('A12.1 a full restore restarts the routers and removes collections that were sharded later', async () => {
  for (const namespace of ['shop.later', 'later.things']) {
    await shard(namespace);
    await insert(db, namespace, range(100));
  }
  const router = await db.member({ role: 'router' });
  const pid = db.pidOf(router);
  await startBackup('during-full');
  await restore(db, 'full', { backup: 'first' });
  expect(db.pidOf(router)).not.toBe(pid);
  await expectCluster(db, BACKED_UP);
  expect(await contents(db, 'orders-app')).toEqual(BACKED_UP);
});

test('an undo brings back the later collections, and can itself be undone', async () => {
  await restore(db, 'undo', { undo: 'full' });
  await expectCluster(db, {
    ...BACKED_UP,
    'shop.marks': [1, 2],
    'shop.later': range(100),
    'later.things': range(100),
  });
  await startBackup('during-redo');
  await restore(db, 'redo', { undo: 'undo' });
  await expectCluster(db, BACKED_UP);
});

test('a restore of one sharded collection blocks a writer and leaves the others alone', async () => {
  await insert(db, 'shop.orders', [100, 101, 102, 103]);
  await insert(db, 'shop.stock', [20]);
  const before = await contents(db);
  await startBackup('during-selected');
  expect(
    await restoreUnderWriter(db, 'selected', { backup: 'first', namespaces: ['shop.orders'] }, 'orders'),
  ).toMatch(/writes blocked/i);
  await expectCluster(db, { ...before, 'shop.orders': [...range(100), expect.anything()] });
  await restore(db, 'unselected', { undo: 'selected' });
  // The writer adds documents until it is blocked.
  await expectCluster(db, { ...before, 'shop.orders': expect.arrayContaining(range(104)) });
});

test('one collection is not restored into a database that was recreated, but the whole database is', async () => {
  await db.withClient((client) => client.db('shop').dropDatabase(), 'databaseAdmin');
  await insert(db, 'shop.new', [1]);
  await expect(restore(db, 'one', { backup: 'first', namespaces: ['shop.stock'] })).rejects.toThrow(
    /another primary shard.*no data was changed/,
  );
  await restore(db, 'whole', { backup: 'first', namespaces: ['shop.*'] });
  await expectCluster(db, BACKED_UP);
  await restore(db, 'not-whole', { undo: 'whole' });
  await expectCluster(db, { 'shop.new': [1] });
});

test('A11.8 a deleted cluster is cloned to a point in time, into more shards with other names', async () => {
  await stack.server.api.request('DELETE', objectPath('mongodb', 'default', 'orders'), {
    query: { keepBackups: 'true' },
  });
  await stack.untilGone('orders');
  await stack.until(
    async () => !/^whole-safety/m.test(await stack.run('get', 'backups')),
    'the deletion of the safety backup that the undo has used',
  );
  const files = await s3.keys('default/');
  const copy = await clone(stack, 'copy', {
    ...SHARDED,
    shardCount: 3,
    dataSource: { backup: 'first', pointInTime },
  });
  await insert(copy, 'shop.orders', [100]);
  await expectCluster(copy, { ...BACKED_UP, 'shop.orders': range(101), 'shop.marks': [1] });
  await stack.server.api.request('DELETE', objectPath('mongodb', 'default', 'copy'));
  await stack.untilGone('copy');
  expect(await s3.keys('default/')).toEqual(files);
});

test("the cluster's backup is imported with its replica sets", async () => {
  const { pbmName, prefix, source } = await new Backups(db).finished('first');
  await stack.run('backup', 'delete', 'first', '--keep-backups');
  const { items }: { items: Backup[] } = JSON.parse(await stack.run('backup', 'import', 's3', '-o', 'json'));
  expect(items.find(({ status }) => status?.pbmName === pbmName)?.status).toMatchObject({
    prefix,
    source: { name: 'orders', replicaSets: source?.replicaSets },
  });
});
