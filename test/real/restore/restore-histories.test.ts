// @module-tag backup
/** A database that continues with another's data. The tests build on each other. */
import { globSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { contents, insert, ONE_MEMBER, restore, timeBetweenMarks } from '../../support/restores.ts';
import { startWithPassword } from '../../support/snapshotRestores.ts';
import type { Stack } from '../../support/stack.ts';

const SPEC = { ...ONE_MEMBER, version: MONGODB_7, maintenance: { interruption: 'Allowed' } };
const SCHEDULE = { name: 'yearly', cron: '0 0 1 1 *', type: 'snapshot', keep: 1 };
let stack: Stack;
let db: Database;
let pointInTime: string;

const run = (name: string) => new Backups(db).take(name, { schedule: 'yearly', type: 'snapshot' });
const files = (directory: string | undefined): readonly string[] =>
  globSync(`${stack.dir}/backups/${directory}/**/*.{json,s2}`);

beforeAll(async () => {
  stack = await startWithPassword();
  const backup = {
    storage: 'disk',
    pitr: { enabled: true, oplogSpan: '3s' },
    schedules: [SCHEDULE, ...PBM_SCHEDULES],
  };
  const [orders, other] = await Promise.all([
    Database.create(stack, 'orders', { ...SPEC, backup }),
    Database.create(stack, 'other', { ...SPEC, backup: { storage: 'disk', schedules: PBM_SCHEDULES } }),
  ]);
  db = orders;
  await insert(other, 'shop.foreign', [7]);
  await Promise.all([new Backups(other).take('foreign'), run('earlier')]);
  pointInTime = await timeBetweenMarks(db, 'earlier');
});
afterAll(() => stack?.stop());

test('after a restore from another database, retention leaves the earlier backup and its oplog', async () => {
  await restore(db, 'replace', { backup: 'foreign' });
  await run('first');
  await run('second');
  await stack.until(async () => (await stack.object('backups', 'first')) === null, 'the expiry');
  for (const event of [/BackupExpired.*backup first/, /OplogExpired/])
    await expect.poll(() => stack.run('events'), { timeout: stack.patience, interval: 2000 }).toMatch(event);
  await restore(db, 'return', { backup: 'earlier', pointInTime });
  expect(await contents(db)).toEqual({ 'shop.marks': [1] });
});

test('the oplog of earlier data goes with its last backup, and all directories with the database', async () => {
  const { prefix } = await new Backups(db).finished('second');
  expect(files(prefix)).not.toEqual([]);
  await run('third');
  await stack.run('backup', 'delete', 'second', '--yes');
  await stack.until(() => files(prefix).length === 0, 'the deletion of the oplog');
  await stack.run('delete', 'mongodb', 'orders', '--delete-backups', '--yes');
  expect(files('default/orders-*')).toEqual([]);
  expect(files('default/other-*')).not.toEqual([]);
});
