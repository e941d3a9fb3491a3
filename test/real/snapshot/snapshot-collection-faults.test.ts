// @module-tag restore
/** Getting one collection back while agents, members and the storage fail. */
import { randomBytes } from 'node:crypto';
import { globSync, readFileSync } from 'node:fs';
import type { Db, MongoClient } from 'mongodb';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { ON_DEMAND, startWithoutPbm } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { killChild } from '../../support/hosts.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { range, restoreDocument, untilRestore } from '../../support/restores.ts';
import { spareDirectories } from '../../support/snapshotRestores.ts';
import { kill, type Stack } from '../../support/stack.ts';

const COUNT = 4_000;
let stack: Stack;
let db: Database;
let client: MongoClient;
let shop: Db;

beforeAll(async () => {
  stack = await startWithoutPbm();
  db = await Database.create(stack, 'orders', {
    type: 'ReplicaSet',
    members: 3,
    version: MONGODB,
    security: { tls: { mode: 'requireTLS' } },
    ...ON_DEMAND,
  });
  client = await stack.connect('orders', 'orders-app');
  shop = client.db('shop');
  await shop.createCollection('log', { capped: true, size: 2 ** 30 });
  await shop.collection('log').createIndex({ n: 1 });
  const documents = range(COUNT).map((n) => ({ _id: (COUNT - n) as never, n, filler: randomBytes(10_000) }));
  await shop.collection('log').insertMany(documents, { writeConcern: { w: 3 } });
  await new Backups(db).take('first', { type: 'snapshot' });
});
afterAll(async () => {
  await client?.close();
  await stack?.stop();
});

const eventually = <T>(read: () => T) => expect.poll(read, { timeout: stack.patience, interval: 20 });
const temporary = (): Promise<unknown[]> =>
  shop.listCollections({ name: /^belay/ }, { nameOnly: true }).toArray();
const exists = (name: string): Promise<boolean> => shop.listCollections({ name }).hasNext();
const request = (name: string): Promise<unknown> =>
  stack.apply(
    restoreDocument(db, name, { backup: 'first', namespaces: ['shop.log'], restoreAs: `shop.${name}` }),
  );

/** Returns with the agent stopped in the middle of the copy. */
async function interruptCopy(name: string): Promise<number> {
  await request(name);
  // The journal and the copy.
  await eventually(temporary).toHaveLength(2);
  const pid = stack.agents.get('local')?.pid ?? 0;
  kill(pid, 'SIGSTOP');
  expect(await exists(name)).toBe(false);
  return pid;
}

async function expectRestored(name: string): Promise<void> {
  expect(await untilRestore(stack, name)).toMatchObject({ state: 'Succeeded' });
  const found = shop.collection(name).find({}, { projection: { n: 1 } });
  expect(await found.map(({ n }) => n).toArray()).toEqual(range(COUNT));
  expect(await shop.collection(name).indexExists('n_1')).toBe(true);
  await shop.dropCollection(name);
}

afterEach(async () => {
  await eventually(temporary).toEqual([]);
  await eventually(() => spareDirectories(stack)).toEqual([]);
});

test('the temporary mongod dies with the agent, and the next agent finishes the copy', async () => {
  await interruptCopy('killed');
  const [lock = ''] = globSync(`${stack.dir}/agent-*/volumes/*/recovery/*/data/mongod.lock`);
  const scratch = `/proc/${readFileSync(lock, 'utf8').trim()}`;
  await killChild(stack.agents.get('local'));
  await eventually(() => globSync(`${scratch}/fd/*`)).toEqual([]);
  await stack.startAgent('local');
  await expectRestored('killed');
});

test('deleting the Restore removes the unfinished copy', async () => {
  await db.ready();
  const locked = await db.members({ state: 'SECONDARY' });
  const pid = await interruptCopy('cancelled');
  // Without a majority, the copy cannot finish first.
  const login = await db.login();
  const onEach = (command: Record<string, unknown>): Promise<unknown> =>
    Promise.all(locked.map((member) => db.commandOn(member, command, login)));
  await onEach({ fsync: 1, lock: true });
  kill(pid, 'SIGCONT');
  await stack.run('delete', 'restore', 'cancelled');
  await eventually(() => spareDirectories(stack)).toEqual([]);
  await onEach({ fsyncUnlock: 1 });
  expect(await exists('cancelled')).toBe(false);
});

test('the copy survives a failover', async () => {
  await db.ready();
  const pid = await interruptCopy('failover');
  await db
    .command({ replSetStepDown: 30, secondaryCatchUpPeriodSecs: 25 })
    .finally(() => kill(pid, 'SIGCONT'));
  await expectRestored('failover');
});

test('a dead member does not hold up the copy or its indexes', async () => {
  await db.ready();
  const dead = await db.member({ state: 'SECONDARY' });
  kill(db.pidOf(dead) ?? 0, 'SIGSTOP');
  await request('degraded');
  await expectRestored('degraded');
});
