/** The settings record on one member. The long-lived tests compare every setting. */

import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Database } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import {
  backUp,
  contents,
  insert,
  ONE_MEMBER,
  readAdmin,
  restoreDocument,
  startWithDisk,
  untilRestore,
} from '../../support/restores.ts';
import type { Stack } from '../../support/stack.ts';

let stack: Stack;
let db: Database;
/** The directory of the backup. */
let directory: string;

const edit = (file: string, change: (content: Record<string, never>) => object): void =>
  writeFileSync(
    `${directory}/${file}`,
    JSON.stringify(change(JSON.parse(readFileSync(`${directory}/${file}`, 'utf8')))),
  );

beforeAll(async () => {
  stack = await startWithDisk();
  db = await Database.create(stack, 'orders', {
    ...ONE_MEMBER,
    version: MONGODB,
    memberConfig: [{ tags: { dc: 'a' } }],
    backup: { storage: 'disk', schedules: PBM_SCHEDULES },
  });
  const { config } = await db.command({ replSetGetConfig: 1 });
  const settings = { ...config.settings, getLastErrorModes: { inDc: { dc: 1 } } };
  await db.command({ replSetReconfig: { ...config, version: config.version + 1, settings } });
  await db.command({ setDefaultRWConcern: 1, defaultWriteConcern: { w: 'inDc' } });
  // As in an adopted database.
  await db.withClient(
    (client) => client.db('admin').command({ createUser: 'belay-userAdmin', pwd: 'production', roles: [] }),
    'userAdmin',
  );
  await insert(db, 'shop.orders', [1]);
  const backup = await backUp(db, 'first');
  expect(backup.settings).toMatchObject({
    replicaSets: [{ settings: { getLastErrorModes: settings.getLastErrorModes }, options: {} }],
  });
  directory = `${backup.destination}/${backup.pbmName}`;
  await insert(db, 'shop.orders', [2]);
});
afterAll(() => stack?.stop());

test('a result that differs from the record is rolled back, and the backup is left as it was', async () => {
  const listed = (): unknown =>
    new Set(JSON.parse(readFileSync(`${directory}/orders/metadata.json`, 'utf8')).namespaces);
  const before = listed();
  edit('belay-settings.json', (record) =>
    JSON.parse(JSON.stringify(record).replace('system.users\\tadmin.app', 'system.users\\tadmin.bpp')),
  );
  await stack.apply(restoreDocument(db, 'differs', { backup: 'first' }));
  expect(await untilRestore(stack, 'differs')).toMatchObject({
    state: 'Failed',
    rolledBack: true,
    message: expect.stringContaining('admin.bpp in admin.system.users is missing'),
  });
  await db.ready();
  expect(await contents(db)).toEqual({ 'shop.orders': [1, 2] });
  expect(listed()).toEqual(before);
});

test('a backup without a record is cloned, without a write concern or system users that do not fit', async () => {
  rmSync(`${directory}/belay-settings.json`);
  rmSync(`${directory}/belay.json`);
  await stack.run('backup', 'delete', 'first', '--keep-backups');
  const name = (await stack.run('backup', 'import', 'disk', '-o', 'name')).trim().split('/').at(-1) ?? '';
  const { code, err } = await stack.belay([
    'restore',
    'clone',
    'orders',
    'copy',
    '--backup',
    name,
    '--members',
    '1',
  ]);
  expect([code, err]).toEqual([
    0,
    expect.stringMatching(/majority instead of w: "inDc".*has no record of its settings/),
  ]);
  const copy = new Database(stack, 'copy', {});
  await insert(copy, 'shop.orders', [3]);
  expect(await contents(copy)).toEqual({ 'shop.orders': [1, 3] });
  expect(await readAdmin(copy, 'system.users', { user: /^belay-/ })).toEqual([]);
});
