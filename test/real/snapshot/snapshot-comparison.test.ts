// @module-tag restore
/** The seeded comparison on snapshots. No restore may be refused. */

import type { MongoClient } from 'mongodb';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { type Moment, Workload } from '../../../src/selftest/workload.ts';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { EQUAL, restoreAndCompare, SEED, untilSaved } from '../../support/comparison/restores.ts';
import { Database } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { ONE_MEMBER, range } from '../../support/restores.ts';
import { initialSyncs, nextBackup } from '../../support/snapshotRestores.ts';
import type { Stack } from '../../support/stack.ts';

const version = MONGODB;
const SPEC = {
  ...ONE_MEMBER,
  version,
  resources: { memory: '4Gi' },
  security: { tls: { mode: 'requireTLS' } },
};
/** The workload writes more than the oplog's size. The retention keeps the source's entries until they are saved. */
const SMALL_OPLOG = { replication: { oplogSizeMB: 10 }, storage: { oplogMinRetentionHours: 1 } };
/** A restore from another database would drop the workload's users. */
const WITH_USERS = { users: 'Include' };
let stack: Stack;
let client: MongoClient;
let source: Database;
let copy: Database;
let workload: Workload;
const moments = {} as Record<'snapshot' | 'unfinished' | 'last', Moment>;

/** A moment at which an index build waits for a locked member, and a transaction over 16 MB is open. */
async function momentOfUnfinishedWork(): Promise<Moment> {
  const db = client.db('bulk');
  await db.collection('indexed').insertMany(range(100).map((n) => ({ n })));
  // Replay must not give this index the collation of its collection.
  const collated = await db.createCollection('collated', { collation: { locale: 'fr', strength: 1 } });
  await collated.insertMany([{ name: 'a' }, { name: 'A' }]);
  await collated.createIndex({ name: 1 }, { unique: true, collation: { locale: 'simple' } });
  await db.collection('large').insertOne({}, { writeConcern: { w: 3 } });
  const { state } = await workload.moment();
  const locked = await source.member({ state: 'SECONDARY' });
  const login = await source.login();
  await source.commandOn(locked, { fsync: 1, lock: true }, login);
  const build = db.collection('indexed').createIndex({ n: 1 });
  const started = { 'o.startIndexBuild': 'indexed' };
  await stack.until(
    async () => (await client.db('local').collection('oplog.rs').findOne(started)) !== null,
    'the build',
  );
  const time = await client.withSession(async (session) => {
    session.startTransaction();
    // Small documents fill an oplog entry to more than 16 MB.
    await db.collection('large').insertMany(
      range(40_000).map(() => ({ text: 'x'.repeat(400) })),
      { session },
    );
    const second = Math.ceil(Date.now() / 1000) * 1000;
    await stack.until(() => Date.now() > second, 'the next second');
    await source.commandOn(locked, { fsyncUnlock: 1 }, login);
    await session.commitTransaction();
    return new Date(second).toISOString();
  });
  await build;
  return { time, state };
}

beforeAll(async () => {
  stack = await startWithoutPbm();
  [source, copy] = await Promise.all([
    Database.create(stack, 'source', {
      ...SPEC,
      members: 3,
      additionalMongodConfig: SMALL_OPLOG,
      ...windowPolicy(),
    }),
    Database.create(stack, 'copy', SPEC),
  ]);
  const backups = new Backups(source);
  await nextBackup(source);
  client = await stack.connect('source', 'backup');
  workload = new Workload(client, SEED);
  await workload.round();
  await client
    .db('shop')
    .collection('barrier')
    .insertOne({}, { writeConcern: { w: 3 } });
  moments.snapshot = await workload.moment();
  await backups.take('idle', { type: 'snapshot' });
  await workload.round();
  moments.unfinished = await momentOfUnfinishedWork();
  await workload.writeDuring(backups.take('busy', { type: 'snapshot' }));
  await source.command({ replSetStepDown: 30, secondaryCatchUpPeriodSecs: 25 });
  await client.db('shop').collection('barrier').insertOne({ afterFailover: true });
  moments.last = await workload.moment();
  await client.db('shop').dropDatabase();
  for (const backup of ['idle', 'busy']) await untilSaved(source, backup, moments.last.time);
});
afterAll(async () => {
  await client?.close();
  await stack?.stop();
});

beforeEach(({ onTestFailed }) => onTestFailed(() => console.log(workload.log.join('\n'))));

test('a snapshot equals its source', async () => {
  expect(await restoreAndCompare(copy, { backup: 'idle', ...WITH_USERS }, moments.snapshot.state)).toEqual(
    EQUAL,
  );
});

test.each([
  ['inside an index build and a large transaction', 'idle', 'unfinished'],
  ['after a failover, with more oplog than its size', 'idle', 'last'],
] as const)('a time %s', async (_, backup, moment) => {
  const { time, state } = moments[moment];
  expect(await restoreAndCompare(copy, { backup, pointInTime: time, ...WITH_USERS }, state)).toEqual(EQUAL);
  await copy.withClient(async (restored) => {
    for (const collection of await restored.db('shop').listCollections({ type: 'collection' }).toArray()) {
      const each = restored.db('shop').collection(collection.name);
      expect(await each.estimatedDocumentCount(), collection.name).toBe(await each.countDocuments());
    }
  }, 'backup');
});

test('three members that prepare a snapshot of a busy source have the same data', async () => {
  const { time, state } = moments.last;
  expect(await restoreAndCompare(source, { backup: 'busy', pointInTime: time }, state)).toEqual(EQUAL);
  expect(await initialSyncs(source)).toEqual([0, 0, 0]);
  const login = await source.login('backup');
  const hashes = async (): Promise<number> => {
    const replies = await Promise.all(
      (await source.members()).map(async (member) => [
        (await source.commandOn(member, { dbHash: 1 }, login, 'shop'))['md5'],
        (await source.commandOn(member, { dbHash: 1 }, login, 'bulk'))['md5'],
      ]),
    );
    return new Set(replies.map(String)).size;
  };
  expect(await hashes()).toBe(1);
});
