/** Chunk migrations that can never succeed, in ordinary balancing and in the removal of a shard. */
import type { Collection, MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { bankSpec } from '../../support/bank.ts';
import { Database } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { LONG, Stack } from '../../support/stack.ts';
import { untilNoProblem, untilProblems } from '../../support/statusProblems.ts';

type Item = { _id: number; k: number; email: string };
const ONE_SHARD = { shardCount: 1, maintenance: { interruption: 'Allowed', shardRemoval: 'Allowed' } };
const UNIQUE = [{ k: 1, email: 1 }, { unique: true }] as const;
let stack: Stack;
let db: Database;
let client: MongoClient;

beforeAll(async () => {
  stack = await Stack.start({ agents: ['local'] });
  db = await Database.create(stack, 'shop', {
    ...bankSpec(1),
    version: MONGODB,
    shard: { additionalMongodConfig: { setParameter: { orphanCleanupDelaySecs: 0 } } },
  });
  stack.patience = 240_000;
  client = await stack.connect('shop', 'databaseAdmin');
  await db.command({ enableSharding: 'shop', primaryShard: 'shop-s0' });
}, LONG);
afterAll(async () => {
  await client?.close();
  await stack?.stop();
});

/** The first shard has two documents with one key, and the second has `last`. */
async function overBothShards(
  name: string,
  last: Item = { _id: 3, k: 200, email: 'b' },
): Promise<Collection<Item>> {
  await db.command({ shardCollection: `shop.${name}`, key: { k: 1 } });
  await db.command({ moveRange: `shop.${name}`, min: { k: 100 }, toShard: 'shop-s1' });
  const collection = client.db('shop').collection<Item>(name);
  await collection.insertMany([{ _id: 1, k: 1, email: 'a' }, { _id: 2, k: 1, email: 'a' }, last]);
  return collection;
}

/** A build that fails on the first shard leaves the index on the second, unless it has not finished there. */
async function leaveIndexOnSecondShard(collection: Collection<Item>): Promise<void> {
  await stack.until(async () => {
    await expect(collection.createIndex(...UNIQUE)).rejects.toThrow('E11000');
    const indexes = await collection
      .aggregate([{ $indexStats: {} }, { $match: { name: 'k_1_email_1' } }])
      .toArray();
    return indexes.some(({ shard, building }) => shard === 'shop-s1' && !building);
  }, 'the index on one shard');
}

const isDraining = async (): Promise<boolean> =>
  (await db.command({ listShards: 1 }))['shards'].some(({ draining }: { draining?: boolean }) => draining);

test(
  'ordinary balancing names the missing index, and continues after the remedy',
  async () => {
    const users = await overBothShards('users');
    await leaveIndexOnSecondShard(users);
    await db.command({ addShardToZone: 'shop-s0', zone: 'home' });
    await db.command({ updateZoneKeyRange: 'shop.users', min: { k: 100 }, max: { k: 300 }, zone: 'home' });

    const [problem] = await untilProblems(db, 'MigrationsFailing');
    expect(problem).toMatchObject({
      subject: 'shop.users',
      message: expect.stringMatching(
        /from shop-s1 to shop-s0 have aborted at least \d+ times: shop-s0 lacks the index k_1_email_1/,
      ),
      remedies: [{ description: expect.stringMatching(/^create the index k_1_email_1/) }, {}],
    });
    await users.deleteOne({ _id: 2, k: 1 });
    await users.createIndex(...UNIQUE);
    await untilNoProblem(db, 'MigrationsFailing');
    const { queryPlanner } = await users.find({ k: 200 }).explain();
    expect(queryPlanner.winningPlan.shards).toMatchObject([{ shardName: 'shop-s0' }]);
  },
  2 * LONG,
);

test(
  'a removal is blocked before the drain by indexes, and during it by a duplicate _id',
  async () => {
    const items = await overBothShards('items');
    await leaveIndexOnSecondShard(items);
    await db.command({ shardCollection: 'shop.visits', key: { k: 'hashed' } });
    const visits = client.db('shop').collection('visits');
    await visits.dropIndex('k_hashed');
    const orders = await overBothShards('orders', { _id: 1, k: 200, email: 'confidential' });

    const { out, err } = await stack.belay(['plan', '-f', '-'], JSON.stringify(db.document(ONE_SHARD)));
    const plan = (out + err).replace(/\s+/g, ' ');
    expect(plan).toContain('shop-s0 lacks the index k_1_email_1 of shop.items');
    expect(plan).toContain('shop.visits has no index on its shard key');
    expect(plan).not.toMatch(/of shop\.(users|orders)/);

    await db.apply(ONE_SHARD);
    expect(await db.blocked('CannotRemoveShard')).toContain('index not found');
    expect(await isDraining()).toBe(false);
    await items.dropIndex('k_1_email_1').catch((error) => expect(error.message).toContain('index not found'));
    await visits.createIndex({ k: 'hashed' });

    const [problem] = await untilProblems(
      db,
      'CannotRemoveShard',
      ([first]) => first?.message.includes('aborted') === true,
    );
    expect(problem?.message).toMatch(/migrations of shop.orders .* the same _id/);
    expect(JSON.stringify(await db.status())).not.toContain('confidential');
    const duplicates = [{ $group: { _id: '$_id', count: { $sum: 1 } } }, { $match: { count: { $gt: 1 } } }];
    expect(await orders.aggregate(duplicates).toArray()).toEqual([{ _id: 1, count: 2 }]);
    await orders.deleteOne({ _id: 1, k: 200 });
    await orders.insertOne({ _id: 3, k: 200, email: 'b' });

    await stack.until(
      async () => (await db.command({ listShards: 1 }))['shards'].length === 1,
      'the removal',
    );
    await db.ready();
    expect([await items.countDocuments(), await orders.countDocuments()]).toEqual([3, 3]);
    await untilNoProblem(db, 'MigrationsFailing');
  },
  3 * LONG,
);
