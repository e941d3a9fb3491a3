// @module-tag restore
// @module-tag sharding
/** `belay restore find` on a sharded cluster, where one command writes to several oplogs. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import type { Database } from '../../support/database.ts';
import {
  contents,
  findWrites,
  MISTAKES,
  makeMistakes,
  runCommand,
  searchableDatabase,
} from '../../support/mistakes.ts';
import { range } from '../../support/restores.ts';
import type { Stack } from '../../support/stack.ts';

let stack: Stack;
let db: Database;
let found: Awaited<ReturnType<typeof findWrites>>;

async function otherShard(database: string): Promise<string> {
  const { shards } = await db.command({ listShards: 1 });
  const entry = await db.withClient(
    (client) =>
      client
        .db('config')
        .collection<{ _id: string; primary: string }>('databases')
        .findOne({ _id: database }),
    'clusterAdmin',
  );
  return shards.find(({ _id }: { _id: string }) => _id !== entry?.primary)._id;
}

beforeAll(async () => {
  stack = await startWithoutPbm();
  db = await searchableDatabase(stack, {
    type: 'ShardedCluster',
    shardCount: 2,
    mongodsPerShardCount: 1,
    configServerCount: 1,
    mongosCount: 1,
  });
  await db.change(windowPolicy('disk', { proof: { enabled: false } }));
  await makeMistakes(db, async () => {
    const to = await otherShard('shop');
    for (const name of ['shop.orders', 'shop.carts']) {
      await db.command({ shardCollection: name, key: { _id: 1 } });
      await db.command({ split: name, middle: { _id: 3 } });
      await db.command({ moveChunk: name, find: { _id: 3 }, to, _waitForDelete: true });
    }
    await db.command({ movePrimary: 'old', to: await otherShard('old') });
  });
  found = await findWrites(db);
});
afterAll(() => stack?.stop());

test('each mistake is one row, and moved data is none', () => {
  expect(found).toMatchObject(MISTAKES);
});

test('the copy of a collection has the documents of both shards', async () => {
  const [{ commands: [command = ''] = [] } = {}] = found;
  await runCommand(db, command);
  expect((await contents(db))[/--as (\S+)/.exec(command)?.[1] ?? '']).toEqual(range(201));
});

test('the restored cluster does not finish the drop', async () => {
  await runCommand(db, found.find(({ namespace }) => namespace === 'shop.carts')?.commands.at(-1));
  // It waits for any DDL command that the shard has resumed.
  await db.withClient((client) => client.db('shop').command({ collMod: 'carts' }), 'databaseAdmin');
  expect(await contents(db)).toMatchObject({
    'shop.orders': [],
    'shop.carts': range(201),
    'old.a': range(200),
  });
});
