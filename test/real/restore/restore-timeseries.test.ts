/** Point-in-time restores of a time series collection, whose oplog entries are binary diffs of its buckets. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Collection, MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Database } from '../../support/database.ts';
import { untilIdle } from '../../support/idle.ts';
import {
  backUp,
  ONE_MEMBER,
  PITR_ON_DISK,
  range,
  restore,
  startWithDisk,
  timeBetweenMarks,
} from '../../support/restores.ts';
import type { Stack } from '../../support/stack.ts';

let stack: Stack;
let db: Database;
let pointInTime: string;
let indexes: unknown;

const metrics = (client: MongoClient): Collection => client.db('shop').collection('metrics');
const measure = (client: MongoClient, n: number): Promise<unknown> =>
  metrics(client).insertOne({ at: new Date(), n });

/** The indexes that the collection lists as hidden, and those of its buckets that are. The two can differ. */
const indexesOf = (client: MongoClient): Promise<unknown> =>
  Promise.all(
    ['metrics', 'system.buckets.metrics'].map(async (name) => {
      const listed = await client.db('shop').collection(name).indexes();
      return Object.fromEntries(listed.map((index) => [index.name, index.hidden === true]));
    }),
  );

async function hideIndexes(client: MongoClient): Promise<void> {
  for (const [name, created, hidden] of [
    ['always', true, true],
    ['later', false, true],
    ['earlier', true, false],
  ] as const) {
    await metrics(client).createIndex({ [name]: 1 }, { name, hidden: created });
    await client.db('shop').command({ collMod: 'metrics', index: { name, hidden } });
  }
}

beforeAll(async () => {
  stack = await startWithDisk();
  db = await Database.create(stack, 'orders', { ...ONE_MEMBER, ...PITR_ON_DISK });
  await untilIdle(db);
  await db.withClient(async (client) => {
    await client.db('shop').createCollection('metrics', { timeseries: { timeField: 'at' } });
    await hideIndexes(client);
    indexes = await indexesOf(client);
    for (const n of range(200)) {
      if (n === 10) await backUp(db, 'first');
      await measure(client, n);
    }
  }, 'backup');
  pointInTime = await timeBetweenMarks(db, 'first');
});
afterAll(() => stack?.stop());

test('selecting it by name is refused, because PBM would skip its oplog', async () => {
  await expect(
    restore(db, 'by-name', { backup: 'first', pointInTime, namespaces: ['shop.metrics'] }),
  ).rejects.toThrow(/shop.metrics is a time series collection.*no data was changed/);
});

test('an application that keeps writing cannot corrupt a full restore', () =>
  db.withClient(async (client) => {
    const outcomes = new Set<string>();
    let restoring = true;
    const write = async (): Promise<void> => {
      while (restoring) {
        outcomes.add(
          await measure(client, -1).then(
            () => 'written',
            (error: Error) => error.message.slice(0, 50),
          ),
        );
        await sleep(50);
      }
    };
    const restored = restore(db, 'full', { backup: 'first', pointInTime }).finally(() => {
      restoring = false;
    });
    await Promise.all([restored, write()]);
    expect([...outcomes].join('\n')).toMatch(/Authentication failed|User writes blocked/);
    await measure(client, 200);
    const found = metrics(client)
      .find({ n: { $gte: 0 } })
      .sort({ n: 1 });
    expect(await found.map(({ n }) => n).toArray()).toEqual(range(201));
  }));

test('its hidden indexes are restored, and listed as in the source', async () => {
  expect(await db.withClient(indexesOf, 'backup')).toEqual(indexes);
});
