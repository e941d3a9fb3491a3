/** The use of indexes outlives restarts and replaced members. The tests build on each other. */
import { setTimeout } from 'node:timers/promises';
import type { Db, MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import type { CurrentOpReport, UnusedIndexReport } from '../../../src/protocol/queries.ts';
import { Database } from '../../support/database.ts';
import { killChild } from '../../support/hosts.ts';
import { completeReport, routeOf, untilCurrentOp } from '../../support/slowQueries.ts';
import { LONG, Stack } from '../../support/stack.ts';

vi.setConfig({ testTimeout: LONG, hookTimeout: LONG });

let stack: Stack;
let db: Database;
let client: MongoClient;
let shop: Db;
let builtAt: number;

beforeAll(async () => {
  stack = await Stack.start();
  db = await Database.create(stack, 'orders', { type: 'ReplicaSet', members: 3 });
  client = await stack.connect('orders', 'orders-app', { appName: 'shop' });
  shop = client.db('shop');
  await shop.collection('stock').insertOne({ words: 'rope' });
  await shop
    .collection('stock')
    .createIndexes([{ key: { idle: 1 } }, { key: { words: 'text' } }, { key: { report: 1 } }]);
  await shop.collection('stock').insertOne({}, { writeConcern: { w: 3 } });
  builtAt = Date.now();
  await setTimeout(5000);
});
afterAll(async () => {
  await client?.close();
  await stack?.stop();
});

/** For a period that begins shortly after the indexes were built, and before any use. */
async function usage(): Promise<Record<string, string>> {
  await completeReport(db, 'unused-indexes');
  const seconds = Math.floor((Date.now() - builtAt) / 1000);
  const { indexes } = await completeReport<UnusedIndexReport>(db, `unused-indexes?periodSeconds=${seconds}`);
  return Object.fromEntries(indexes.map(({ name, usage }) => [name, usage]));
}

test('a rolling restart, watched in the console, neither forgets a use nor interrupts the observation', async () => {
  await shop.collection('stock').findOne({ $text: { $search: 'rope' } });
  const poll = setInterval(() => stack.server.api.get(routeOf(db, 'current-ops')).catch(() => {}), 1000);
  await db.operate({ type: 'Restart' });
  await completeReport<CurrentOpReport>(db, 'current-ops').finally(() => clearInterval(poll));
  await killChild(stack.server.process);
  await killChild(stack.agents.get('local'));
  stack.server = await stack.startServer('server');
  await stack.startAgent('local');
  expect(await usage()).toEqual({ idle_1: 'unused', report_1: 'unused' });
});

test('an idle transaction is killed from the command line', async () => {
  const session = client.startSession();
  session.startTransaction();
  await shop.collection('stock').insertOne({ secret: 'CANARY' }, { session });
  const { id } = await untilCurrentOp(db, ({ transaction }) => transaction?.idle === true);
  expect(await stack.run('current-ops', 'orders')).toMatch(/idle in transaction +app@admin +shop/);
  expect(await stack.run('kill-op', 'orders', id)).toMatch(/^killing transaction after .*\nit has ended/);
  await expect(session.commitTransaction()).rejects.toMatchObject({ codeName: 'NoSuchTransaction' });
});

test('current-ops shows the progress of an index build', async () => {
  const parts = shop.collection('parts');
  const tags = Array.from({ length: 200 }, (_, n) => n);
  await parts.insertMany(Array.from({ length: 10_000 }, () => ({ tags })));
  const building = parts.createIndex({ tags: 1 });
  await expect
    .poll(() => stack.run('current-ops', 'orders'), { timeout: LONG })
    .toMatch(/shop\.parts +index build \((scanning collection|inserting keys [a-z ]+), \d+ %\)/);
  await building;
  await parts.drop();
});

test('a use on a replaced member is remembered, and the other indexes become unknown', async () => {
  const member = await db.member({ state: 'SECONDARY' });
  const read = { find: 'stock', filter: { report: 1 } };
  await db.commandOn(member, read, await db.login('orders-app'), 'shop');
  await db.operate({ type: 'Replace', member: member.name });
  expect(await usage()).toEqual({ idle_1: 'unknown' });
});
