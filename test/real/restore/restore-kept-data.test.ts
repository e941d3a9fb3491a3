/** The data that a restore keeps, in a database without `spec.backup`. The tests build on each other. */
import { globSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Database } from '../../support/database.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { backUp, contents, insert, ONE_MEMBER, startWithDisk, untilRestore } from '../../support/restores.ts';
import type { Stack } from '../../support/stack.ts';

let stack: Stack;
let staging: Database;

const ownBackups = (): readonly string[] => globSync(`${stack.dir}/backups/default/staging-*/*.pbm.json`);

beforeAll(async () => {
  stack = await startWithDisk();
  let orders: Database;
  [orders, staging] = await Promise.all([
    Database.create(stack, 'orders', {
      ...ONE_MEMBER,
      backup: { storage: 'disk', schedules: PBM_SCHEDULES },
    }),
    Database.create(stack, 'staging', ONE_MEMBER),
  ]);
  await insert(orders, 'shop.orders', [1, 2]);
  await backUp(orders, 'nightly');
  await insert(staging, 'shop.orders', [7]);
});
afterAll(() => stack?.stop());

test("a selective restore puts its safety backup on the source's storage, and is undone", async () => {
  await stack.run(
    ...'restore create staging --backup nightly --collection shop.orders --name refresh --yes'.split(' '),
  );
  expect(await untilRestore(stack, 'refresh')).toHaveProperty('undoUntil');
  expect(await contents(staging)).toEqual({ 'shop.orders': [1, 2] });
  expect(ownBackups()).toHaveLength(1);

  await stack.run('restore', 'undo', 'refresh', '--keep-for', '1s', '--yes');
  expect(await contents(staging)).toEqual({ 'shop.orders': [7] });
  await expect.poll(ownBackups, { timeout: stack.patience }).toEqual([]);
  expect(await stack.run('backup', 'list', '-o', 'name')).toContain('nightly');
  expect(await staging.ready()).not.toHaveProperty('backup');
});
