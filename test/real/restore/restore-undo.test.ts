/** Rollback and undo on one member, under a client that never reconnects. The tests build on each other. */
import { globSync } from 'node:fs';
import type { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Database } from '../../support/database.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import {
  backUp,
  contents,
  failRestore,
  insert,
  ONE_MEMBER,
  range,
  restore,
  restoreDocument,
  startWithDisk,
  untilRestore,
} from '../../support/restores.ts';
import { kill, type Stack } from '../../support/stack.ts';

const BACKED_UP = { 'shop.orders': range(1000), 'shop.stock': [1] };
const CURRENT = { 'shop.orders': range(1001), 'shop.later': [1] };
const CONCERNS = {
  defaultReadConcern: { level: 'majority' },
  defaultWriteConcern: { w: 1, j: true, wtimeout: 9000 },
};
let stack: Stack;
let db: Database;
let client: MongoClient;

beforeAll(async () => {
  stack = await startWithDisk();
  db = await Database.create(stack, 'orders', {
    ...ONE_MEMBER,
    backup: { storage: 'disk', schedules: PBM_SCHEDULES },
  });
  for (const [namespace, ids] of Object.entries(BACKED_UP)) await insert(db, namespace, ids);
  await backUp(db, 'first');
  await db.command({ setDefaultRWConcern: 1, ...CONCERNS });
  await insert(db, 'shop.orders', [1000]);
  await insert(db, 'shop.later', [1]);
  client = await stack.connect('orders', 'orders-app');
  await client.db('shop').dropCollection('stock');
});
afterAll(async () => {
  await client?.close();
  await stack?.stop();
});

const setAside = (): readonly string[] => globSync(`${stack.agentDir()}/volumes/*/kept/*`);
const write = (): Promise<string> =>
  client
    .db('shop')
    .collection<{ _id: number }>('orders')
    .updateOne({ _id: 0 }, { $currentDate: { at: true } })
    .then(() => 'written', String);

async function expectServing(data: object): Promise<void> {
  await db.ready();
  expect(await contents(db)).toEqual(data);
  await expect.poll(write, { timeout: 40_000 }).toBe('written');
}

test('a full restore that fails returns to the previous data', async () => {
  expect(await failRestore(db, 'broken', { backup: 'first' }, 'shop.orders')).toMatchObject({
    state: 'Failed',
    rolledBack: true,
  });
  await expectServing(CURRENT);
  expect(setAside()).toEqual([]);
});

test('a full restore is undone after the passwords have changed, and kept data expires', async () => {
  await restore(db, 'full', { backup: 'first' });
  await expectServing(BACKED_UP);
  expect(await db.command({ getDefaultRWConcern: 1 })).toMatchObject(CONCERNS);
  expect(setAside()).toHaveLength(1);
  await db.operate({ type: 'RotateUsers' });
  await stack.run('restore', 'undo', 'full', '--keep-for', '1s', '--yes');
  await expectServing(CURRENT);
  expect((await stack.belay(['restore', 'undo', 'full', '--yes'])).err).toContain('no data from before');
  await expect.poll(setAside, { timeout: stack.patience }).toEqual([]);
});

test('a selective restore that fails returns to its safety backup', async () => {
  const spec = { backup: 'first', namespaces: ['shop.*'] };
  expect(await failRestore(db, 'partial', spec, 'shop.orders')).toMatchObject({
    state: 'Failed',
    rolledBack: true,
  });
  await expectServing(CURRENT);
});

test('a selective restore is undone', async () => {
  const name = 'selected';
  await restore(db, name, { backup: 'first', namespaces: ['shop.orders', 'shop.stock'] });
  expect((await contents(db))['shop.stock']).toEqual([1]);
  const { safetyBackup = '' } = await untilRestore(stack, name);
  expect(await stack.object('backups', safetyBackup)).not.toBeNull();
  await stack.run('restore', 'undo', name, '--previous-data', 'discard', '--yes');
  await expectServing(CURRENT);
  await expect.poll(() => stack.object('backups', safetyBackup), { timeout: stack.patience }).toBeNull();
});

test('a frozen pbm-agent is stopped before a selective restore rolls back', async () => {
  await stack.apply(restoreDocument(db, 'frozen', { backup: 'first', namespaces: ['shop.orders'] }));
  await untilRestore(stack, 'frozen', ({ message }) => message === 'restore the data (running)');
  const frozen = stack.pbmAgents();
  for (const pid of frozen) kill(pid, 'SIGSTOP');
  expect(await untilRestore(stack, 'frozen')).toMatchObject({
    rolledBack: true,
    message: expect.stringContaining('lost track of PBM'),
  });
  expect(stack.pbmAgents().filter((pid) => frozen.includes(pid))).toEqual([]);
  await expectServing(CURRENT);
});
