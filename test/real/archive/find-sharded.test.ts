// @module-tag restore
// @module-tag sharding
/** The archive of a sharded cluster, where one command writes to several oplogs. The tests build on each other. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startWithoutPbm, writesLostToRestore } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import type { Database } from '../../support/database.ts';
import { untilIdle } from '../../support/idle.ts';
import {
  contents,
  findWrites,
  MISTAKES,
  makeMistakes,
  runCommand,
  searchableDatabase,
} from '../../support/mistakes.ts';
import { range } from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { SNAPSHOT } from '../../support/snapshots.ts';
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

test('the proof restores a part of each replica set', async () => {
  const { proof } = await new Backups(db).untilSummary(
    ({ proof }) => proof?.state === 'Failed' || proof?.message.includes('replayed the oplog') === true,
  );
  expect(proof).toMatchObject({
    state: 'Proven',
    message: expect.stringContaining('shop-s1: restored a part'),
  });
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

test('a restore under a writer archives every acknowledged write that it replaces', async () => {
  await new Backups(db).take('written', SNAPSHOT);
  expect(await writesLostToRestore(db, 'written')).toEqual([]);
});

const rangeEnd = (name: string) =>
  new Backups(db).until(name, ({ rangeEndReason }) => rangeEndReason !== undefined);

test('resharding ends the range, and a snapshot waits for its end', async () => {
  const backups = new Backups(db);
  await backups.take('resharded', SNAPSHOT);
  const resharding = db
    .command({ reshardCollection: 'shop.carts', key: { _id: 1, note: 1 }, numInitialChunks: 1 })
    .catch(String);
  expect(await rangeEnd('resharded')).toMatchObject({
    rangeEndReason: 'a collection of shop was resharded or moved, which no restore can replay',
  });
  await backups.request('later', SNAPSHOT);
  // The end of the range also starts a base backup, which can be first in the queue.
  const queued = await backups.until('later', ({ message = '' }) => /resharding|for backup /.test(message));
  const first = /for backup (\S+)/.exec(queued.message ?? '')?.[1] ?? 'later';
  await backups.until(first, ({ message = '' }) => message.includes('resharding'));
  await db.command({ abortReshardCollection: 'shop.carts' });
  await resharding;
  expect(await backups.finished('later')).toMatchObject({ state: 'Succeeded' });
});

test('a new shard ends the range, and the next snapshot has it', async () => {
  await new Backups(db).until('later', ({ restorableUntil }) => restorableUntil !== undefined);
  await untilIdle(db);
  // The new shard must stay empty, so that the next test can remove it at once.
  await db.operate({ type: 'StopBalancer' });
  await db.change({ shardCount: 3 });
  const { rangeEndReason, restorableUntil = '' } = await rangeEnd('later');
  expect(rangeEndReason).toBe('a shard was added');
  const wider = await nextBackup(db, Date.parse(restorableUntil));
  expect((await new Backups(db).finished(wider)).snapshot?.parts).toHaveLength(4);
});

test('a shard that is removed by hand ends the range, and fails the next snapshot', async () => {
  const [backups, wider] = [new Backups(db), await nextBackup(db)];
  await backups.until(wider, ({ restorableUntil }) => restorableUntil !== undefined);
  const remove = async (): Promise<boolean> =>
    (await db.command({ removeShard: 'shop-s2' }))['state'] === 'completed';
  await stack.until(remove, 'the shard is removed');
  expect(await rangeEnd(wider)).toMatchObject({ rangeEndReason: 'a shard was removed' });
  await backups.request('without', SNAPSHOT);
  expect(await backups.finished('without')).toMatchObject({
    state: 'Failed',
    message: expect.stringMatching(/^shop-s2 is no longer a shard.*add it again with addShard/),
  });
});
