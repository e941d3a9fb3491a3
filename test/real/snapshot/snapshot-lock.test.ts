/** The only member of the shortest spec keeps taking writes while operations are in the way of a snapshot's lock. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startWithoutPbm } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { insert } from '../../support/restores.ts';
import { lockedMembers, SNAPSHOT } from '../../support/snapshots.ts';
import type { Stack } from '../../support/stack.ts';

const DEFAULT_STALL = 5000;
let stack: Stack;
let db: Database;
let backups: Backups;
let client: MongoClient;

const untilWaiting = (name: string, obstacle: RegExp) =>
  backups.until(name, ({ message = '' }) => obstacle.test(message));

async function killOp(operation: string): Promise<string> {
  const rows = (await stack.run('current-ops', 'shop', '--all')).split('\n');
  const [id = ''] = /\S+:\d+:\w+/.exec(rows.find((row) => row.includes(operation)) ?? '') ?? [];
  return stack.run('kill-op', 'shop', id);
}

const withoutStall = (work: () => Promise<unknown>) =>
  db.underWrites(async (writer) => {
    await work();
    await writer.proceeds();
    const report = await writer.stop();
    console.log(report);
    expect(report.errors).toBe(0);
    expect(report.longestGapMillis).toBeLessThan(DEFAULT_STALL);
  });

beforeAll(async () => {
  stack = await startWithoutPbm();
  db = await Database.create(stack, 'shop', {
    type: 'Standalone',
    backup: { storage: 'disk', proof: { enabled: false } },
  });
  backups = new Backups(db);
  await insert(db, 'shop.orders', [1]);
  client = await stack.connect('shop', 'databaseAdmin');
});
afterAll(async () => {
  await client?.close();
  await stack?.stop();
});

test('by default, the snapshot is online and its stall is limited', async () => {
  const { lastSuccessful, maxWriteStall } = await backups.untilSummary((summary) => !!summary.lastSuccessful);
  expect(maxWriteStall).toBe('5s');
  expect((await backups.finished(lastSuccessful!.name)).snapshot).toMatchObject({ method: 'online' });
});

test('behind a long validate, it waits and names it, and a cancellation leaves nothing', async () => {
  // A costly validator stands in for size.
  const shop = client.db('shop');
  await shop.collection('orders').insertMany(Array.from({ length: 200_000 }, () => ({ n: 20_000 })));
  await shop.command({
    collMod: 'orders',
    validator: { $expr: { $gte: [{ $sum: { $range: [0, { $ifNull: ['$n', 0] }] } }, 0] } },
  });
  const validate = shop.command({ validate: 'orders' }).catch((error: unknown) => error);
  await withoutStall(async () => {
    await backups.request('cancelled', SNAPSHOT);
    await untilWaiting('cancelled', /writes continue: validate on shop.orders .*is in the way/);
    await sleep(2 * DEFAULT_STALL);
    await backups.cancel('cancelled');
    expect(await backups.finished('cancelled')).toMatchObject({ state: 'Cancelled' });
    expect((await db.command({ currentOp: 1, desc: 'fsyncLockWorker' }))['inprog']).toEqual([]);
    expect((await db.command({ getParameter: 1, syncdelay: 1 }))['syncdelay']).toBe(60);

    await backups.request('patient', SNAPSHOT);
    await untilWaiting('patient', /validate on shop.orders/);
    await killOp('validate');
    await validate;
    expect(await backups.finished('patient')).toMatchObject({ state: 'Succeeded' });
  });
});

test('behind overlapping transactions, it waits and fails none of them', async () => {
  const open = async () => {
    const session = client.startSession();
    session.startTransaction();
    await client.db('shop').collection('orders').insertOne({}, { session });
    return session;
  };
  await withoutStall(async () => {
    let older = await open();
    let isOver = false;
    const overlapping = (async () => {
      for (await sleep(4000); !isOver;) {
        const newer = await open();
        await sleep(4000);
        await older.commitTransaction();
        older = newer;
      }
      await older.commitTransaction();
    })();
    await sleep(4000);
    await backups.request('transactions', SNAPSHOT);
    await untilWaiting('transactions', /a transaction \(from .*\) is in the way/);
    await sleep(2 * DEFAULT_STALL);
    isOver = true;
    await overlapping;
    expect(await backups.finished('transactions')).toMatchObject({ state: 'Succeeded' });
  });
});

test("kill-op refuses the lock's worker, whose end would abort mongod", async () => {
  await db.command({ fsync: 1, lock: true });
  await expect(killOp('fsyncLockWorker')).rejects.toThrow('cannot be killed');
  expect(await lockedMembers(db)).toBe(1);
  await db.command({ fsyncUnlock: 1 });
});
