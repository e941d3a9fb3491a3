// @module-tag restore
/** A primary whose clock is behind, and then ahead, for a few seconds. The cluster time stays ahead for the rest of the file. */

import { afterAll, beforeAll, expect, test } from 'vitest';
import { HOUR, SECOND } from '../../../src/base/units.ts';
import { addReceiver, alertsOf } from '../../support/alerts.ts';
import { windowPolicy } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { nextSecond } from '../../support/bank.ts';
import { type ClockedStack, startWithClocks } from '../../support/clocks.ts';
import { Database } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { contents, insert, ONE_MEMBER } from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import type { Stack } from '../../support/stack.ts';

let stack: Stack;
let shiftClock: ClockedStack['shiftClock'];
let db: Database;
let backups: Backups;
/** Exact times before the clock was behind, and before it was ahead. */
let beforeBehind: string;
let beforeAhead: string;

const mark = (id: number): Promise<void> => insert(db, 'shop.marks', [id]);
const marks = async (): Promise<unknown> => (await contents(db))['shop.marks'];
const planRestore = (time: string) => stack.belay(['restore', 'create', 'shop', '--time', time, '--plan']);

async function untilArchived(): Promise<void> {
  const time = Date.parse(await nextSecond()) + SECOND;
  await backups.untilSummary(({ archive }) => Date.parse(archive?.savedUntil ?? '') > time);
}

async function restoreTo(time: string): Promise<void> {
  await stack.run('restore', 'create', 'shop', '--time', time, '--yes');
  await db.ready();
}

beforeAll(async () => {
  ({ stack, shiftClock } = await startWithClocks());
  db = await Database.create(stack, 'shop', {
    ...ONE_MEMBER,
    version: MONGODB,
    maintenance: { interruption: 'Allowed' },
    ...windowPolicy(),
  });
  backups = new Backups(db);
  await nextBackup(db);
});
afterAll(() => stack?.stop());

test('the times at which a clock was behind are refused, and those around them stay', async () => {
  const receiver = await addReceiver(stack);
  await mark(1);
  await untilArchived();
  beforeBehind = await nextSecond();
  await untilArchived();
  const shifted = shiftClock(await db.member({ state: 'PRIMARY' }), -HOUR, 8 * SECOND);
  const during = await nextSecond().then(nextSecond).then(nextSecond).then(nextSecond);
  await mark(2);
  await shifted;
  await untilArchived();
  beforeAhead = await nextSecond();
  await untilArchived();
  expect(await planRestore(during)).toMatchObject({
    code: 4,
    err: expect.stringContaining('a clock was wrong'),
  });
  expect([(await planRestore(beforeBehind)).code, (await planRestore(beforeAhead)).code]).toEqual([10, 10]);
  await stack.until(async () => alertsOf(receiver, 'ClockSkew').length > 0, 'the alert');
});

test('after a clock was ahead, nothing claims a future time, and recent times are refused', async () => {
  const shifted = shiftClock(await db.member({ state: 'PRIMARY' }), HOUR, 4 * SECOND);
  const during = await nextSecond().then(nextSecond).then(nextSecond);
  await shifted;
  await mark(3);
  const after = await nextSecond();
  await backups.take('ahead', { type: 'snapshot' });
  await insert(db, 'shop.dropped', [1]);
  const droppedAt = Date.now();
  await db.withClient((client) => client.db('shop').dropCollection('dropped'), 'databaseAdmin');
  await untilArchived();
  for (const time of [during, after]) expect((await planRestore(time)).err).toContain('a clock was wrong');
  const { restorable, lastSuccessful, archive, clockSkew } = await backups.untilSummary(() => true);
  const claims = [...restorable.map(({ to }) => to), lastSuccessful?.restoreTo, archive?.savedUntil];
  expect(claims.filter((time = '') => !(Date.parse(time) <= Date.now()))).toEqual([]);
  expect(clockSkew).toBeDefined();
  await backups.condition('Configured');
  const { items } = JSON.parse(await stack.run('restore', 'find', 'shop', '-o', 'json'));
  expect(items).toMatchObject([{ kind: 'drop', namespace: 'shop.dropped', backup: 'ahead' }]);
  expect(Math.abs(Date.parse(items[0].time) - droppedAt)).toBeLessThan(HOUR / 60);
});

test('latest has the last write, and the restored database is protected although it inherits the cluster time', async () => {
  // A timer that mongod has set while its clock was ahead would hold up its shutdown.
  await db.crash(await db.member({ state: 'PRIMARY' }));
  await mark(4);
  await untilArchived();
  const restoredAt = Date.now();
  await restoreTo('latest');
  expect(await marks()).toEqual([1, 2, 3, 4]);
  await nextBackup(db, restoredAt);
  await backups.condition('Configured');
});

test('a restore to before the jump takes the timestamps back, and a deletion then keeps that history', async () => {
  const restoredAt = Date.now();
  await restoreTo(beforeAhead);
  expect(await marks()).toEqual([1, 2]);
  await nextBackup(db, restoredAt);
  await backups.condition('Configured');
  await backups.untilSummary(({ clockSkew, latestPosition }) => !clockSkew && latestPosition !== undefined);
  await mark(5);
  const { err } = await stack.belay(['delete', 'mongodb', 'shop', '--yes']);
  await stack.run(...(/to bring it back: belay (.*)/.exec(err)?.[1] ?? err).split(' '));
  expect(await marks()).toEqual([1, 2, 5]);
});
