/** A restore without the majority of a replica set on three hosts, whose FCV is below its binary's. */
import { globSync, readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Database } from '../../support/database.ts';
import { killHost, startHost } from '../../support/hosts.ts';
import { MONGODB_7, MONGODB_8 } from '../../support/mongodb.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import {
  backUp,
  contents,
  insert,
  range,
  restore,
  restoreDocument,
  startWithDisk,
  untilRestore,
} from '../../support/restores.ts';
import type { Stack } from '../../support/stack.ts';

const BACKED_UP = { 'shop.orders': range(100) };
let stack: Stack;
let db: Database;

beforeAll(async () => {
  stack = await startWithDisk([]);
  for (const host of ['db1', 'db2', 'db3']) await startHost(stack, host);
  db = await Database.create(stack, 'orders', {
    type: 'ReplicaSet',
    members: 3,
    version: MONGODB_7,
    backup: { storage: 'disk', schedules: PBM_SCHEDULES },
  });
  await insert(db, 'shop.orders', range(100));
  await backUp(db, 'first');
  await db.change({ version: MONGODB_8 });
});
afterAll(() => stack?.stop());

test('a majority that misses the restore stops by itself, joins it, and takes part in the undo', async () => {
  await insert(db, 'shop.orders', [100]);
  for (const host of ['db2', 'db3']) await killHost(stack, host);
  await stack.apply(restoreDocument(db, 'alone', { backup: 'first' }));
  expect(await untilRestore(stack, 'alone')).toMatchObject({ state: 'Succeeded' });
  expect(await contents(db, 'orders-app')).toEqual(BACKED_UP);
  // While paused, the control plane sends them nothing.
  await db.apply({ paused: true });
  for (const host of ['db2', 'db3']) await startHost(stack, host);
  const stopped = (): number =>
    globSync(`${stack.dir}/agent-*.log`).filter((log) =>
      readFileSync(log, 'utf8').includes('a restore has replaced'),
    ).length;
  await stack.until(() => stopped() === 2 && stack.mongods().length === 1, 'the old members stopped');
  await db.apply({ paused: false });
  expect(await db.ready()).toMatchObject({ readyMembers: 3 });
  expect(await contents(db)).toEqual(BACKED_UP);
  expect(await db.fcvs()).toEqual(['7.0']);
  await restore(db, 'undo', { undo: 'alone' });
  expect(await contents(db, 'orders-app')).toEqual({ 'shop.orders': range(101) });
});
