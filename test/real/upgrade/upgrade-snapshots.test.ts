// @module-tag real-periods
// @module-tag core
// @module-tag restore
/** Opens what Belay 0.3.0 added to the stored data: storage markers, settings records, sharded snapshots and rehearsals. The tests run in order. */
import { globSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Backups, documentOf } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_8 } from '../../support/mongodb.ts';
import { pbmEnvironment } from '../../support/pbm.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { fillShop, rehearsalStatus, underQueries } from '../../support/rehearsals.ts';
import { installRelease } from '../../support/release.ts';
import { backUp, contents, insert, ONE_MEMBER, restore } from '../../support/restores.ts';
import { applyPassword, ENCRYPTION, SNAPSHOT } from '../../support/snapshots.ts';
import { Stack } from '../../support/stack.ts';

const COMMON = {
  maintenance: { interruption: 'Allowed' },
  backup: { storage: 'disk', schedules: PBM_SCHEDULES },
};
let stack: Stack;
let orders: Database;
let sharded: Database;

const setImageExpiry = (expireAfterSeconds: number) =>
  orders.command({
    setClusterParameter: { changeStreamOptions: { preAndPostImages: { expireAfterSeconds } } },
  });
const kept = async () => ({
  pids: stack.mongods(),
  markers: globSync(`${stack.dir}/backups/.belay-storage-*`),
  report: (await rehearsalStatus(stack, 'index')).report,
});

async function expectRestores(backup: string, name: string): Promise<void> {
  await insert(orders, 'shop.items', [2]);
  await setImageExpiry(200);
  await restore(orders, name, { backup });
  expect((await contents(orders))['shop.items']).toEqual([1]);
  expect(await orders.command({ getClusterParameter: 'changeStreamOptions' })).toHaveProperty(
    'clusterParameters.0.preAndPostImages.expireAfterSeconds',
    100,
  );
}

beforeAll(async () => {
  stack = await Stack.start({ executable: await installRelease('0.3.0'), env: await pbmEnvironment() });
  await applyPassword(stack);
  await stack.apply(
    documentOf('BackupStorage', 'disk', { type: 'Filesystem', path: `${stack.dir}/backups`, ...ENCRYPTION }),
  );
  [orders, sharded] = await Promise.all([
    Database.create(stack, 'orders', { ...ONE_MEMBER, ...COMMON }),
    Database.create(stack, 'sharded', {
      ...COMMON,
      type: 'ShardedCluster',
      version: MONGODB_8,
      shardCount: 1,
      mongodsPerShardCount: 1,
      configServerCount: 1,
      mongosCount: 1,
    }),
  ]);
  await using client = await stack.connect('orders', 'orders-app');
  await fillShop(client.db('shop'));
  await setImageExpiry(100);
  await Promise.all(
    [orders, sharded].map(async (db) => {
      await insert(db, 'shop.items', [1]);
      await new Backups(db).take(`${db.name}-snapshot`, SNAPSHOT);
    }),
  );
  await backUp(orders, 'logical');
  const rehearsal =
    'rehearse orders --name index --sample-for 4s --collection shop.orders --create-index {"unused":1}';
  await underQueries(client.db('shop'), () => stack.run(...rehearsal.split(' ')));
});
afterAll(() => stack?.stop());

test('the upgrade restarts no member, and keeps the marker and the report', async () => {
  const before = await kept();
  expect(before).toMatchObject({ markers: [expect.any(String)], report: expect.any(Object) });
  await stack.upgrade();
  for (const db of [orders, sharded]) await db.change({});
  expect(await kept()).toEqual(before);
});

test('the snapshot is restored with its settings', () => expectRestores('orders-snapshot', 'snapshot'));

test('the logical backup is restored with its settings, and so is the sharded snapshot', async () => {
  await insert(sharded, 'shop.items', [2]);
  await Promise.all([
    expectRestores('logical', 'logical'),
    restore(sharded, 'back', { backup: 'sharded-snapshot' }),
  ]);
  expect(await contents(sharded)).toEqual({ 'shop.items': [1] });
});
