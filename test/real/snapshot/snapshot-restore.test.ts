// @builds 7.0 8.0 8.3
// @module-tag restore
/** Snapshot restores under a client that never reconnects. The tests build on each other. */
import type { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { MIB } from '../../../src/base/units.ts';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { MONGODB, MONGODB_7 } from '../../support/mongodb.ts';
import { expectSkipped } from '../../support/oplogFile.ts';
import {
  contents,
  insert,
  range,
  timeBetweenMarks,
  underWriteBlock,
  untilRestore,
} from '../../support/restores.ts';
import { initialSyncs, nextBackup } from '../../support/snapshotRestores.ts';
import type { Stack } from '../../support/stack.ts';

/** What differs between builds shows on one member. */
const MEMBERS = MONGODB === MONGODB_7 ? 3 : 1;

let stack: Stack;
let db: Database;
let client: MongoClient;
let base: string;

beforeAll(async () => {
  stack = await startWithoutPbm();
  db = await Database.create(stack, 'orders', {
    type: 'ReplicaSet',
    members: MEMBERS,
    version: MONGODB,
    maintenance: { interruption: 'Allowed' },
    ...windowPolicy(),
  });
  base = await nextBackup(db);
  await insert(db, 'shop.orders', range(100));
  client = await stack.connect('orders', 'orders-app');
});
afterAll(async () => {
  await client?.close();
  await stack?.stop();
});

async function expectServing(marks: readonly number[]): Promise<void> {
  expect(await db.ready()).toMatchObject({ readyMembers: MEMBERS });
  expect(await contents(db)).toEqual({ 'shop.orders': range(100), 'shop.marks': marks });
  const orders = client.db('shop').collection<{ _id: number }>('orders', { writeConcern: { w: MEMBERS } });
  const write = (): Promise<unknown> =>
    orders.updateOne({ _id: 0 }, { $currentDate: { at: true } }).then(() => 'written', String);
  await expect.poll(write, { timeout: stack.patience }).toBe('written');
  expect(await initialSyncs(db)).toEqual(Array(MEMBERS).fill(0));
}

test('the snapshot is proven', async () => {
  const { proof } = await new Backups(db).untilSummary(
    ({ proof }) => proof?.state === 'Failed' || proof?.message.includes('replayed the oplog') === true,
  );
  expect(proof).toMatchObject({ state: 'Proven' });
});

test('every member is seeded to a point in time, at which user writes were blocked', async () => {
  const time = await underWriteBlock(db, () => timeBetweenMarks(db, base));
  const restore = ['restore', 'create', 'orders', '--time', time];
  expect((await stack.belay([...restore, '--plan'])).out).toMatch(/prepare data.*open snapshot/s);
  await stack.run(...restore, '--name', 'back', '--yes');
  expect((await untilRestore(stack, 'back')).message?.match(/warning: [^;]*/g)).toEqual([
    'warning: user writes were blocked at that time, and are allowed now',
  ]);
  expectSkipped((await untilRestore(stack, 'back')).oplogFile);
  await expectServing([1]);
});

test('the restore is undone', async () => {
  await stack.run('restore', 'undo', 'back', '--yes');
  await expectServing([1, 2]);
});

test('every member counts the documents that a large collection has gained and lost since its snapshot', async () => {
  const files = client.db('shop').collection<{ _id: number; text?: string }>('files');
  for (const _id of range(270)) await files.insertOne({ _id, text: 'x'.repeat(MIB) });
  await new Backups(db).take('large', { type: 'snapshot' });
  await files.insertMany(range(5_000).map((n) => ({ _id: 1_000 + n })));
  await files.deleteMany({ _id: { $lt: 5 } });
  await stack.run('restore', 'create', 'orders', '--name', 'counted', '--yes');
  expect(await untilRestore(stack, 'counted')).toMatchObject({
    backup: 'large',
    message: expect.not.stringContaining('warning'),
  });
  await db.ready();
  const counts: unknown[] = [];
  for (const member of await db.members())
    counts.push((await db.commandOn(member, { collStats: 'files' }, undefined, 'shop'))['count']);
  expect(counts).toEqual(Array(MEMBERS).fill(5_265));
});
