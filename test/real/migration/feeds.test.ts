/** The change feeds of a migration, on each kind of source and with a user that cannot write. */
import { cpSync, rmSync } from 'node:fs';
import { BSON, Code, type Document, Double, Long, type MongoClient, ObjectId } from 'mongodb';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { inLanes } from '../../../src/base/lanes.ts';
import { RawDocument } from '../../../src/collections/rawDocument.ts';
import { activitySince, addWrites, markWrites } from '../../../src/migration/feed/activity.ts';
import { chooseFeed, openFeed } from '../../../src/migration/feed/feed.ts';
import { readConcernAt } from '../../../src/migration/feed/position.ts';
import type { ChangeBatch, Feed, FeedPosition } from '../../../src/migration/feed/types.ts';
import { SOURCE_APP_NAME } from '../../../src/migration/source/connect.ts';
import { surveySource } from '../../../src/migration/source/survey.ts';
import {
  type Login,
  READER,
  ROOT,
  Source,
  type SourceOptions,
  WRITER,
} from '../../support/migration/source.ts';
import { MONGODB_5, MONGODB_7 } from '../../support/mongodb.ts';
import { range } from '../../support/restores.ts';

const WITHOUT_OPLOG: Login = {
  user: 'streamer',
  pwd: 'streamer-4',
  roles: ['readAnyDatabase', 'monitorWithoutOplog'],
};
const ONE_DATABASE: Login = { user: 'narrow', pwd: 'narrow-5', roles: [{ role: 'read', db: 'shop' }] };
const FAST_EXPIRY = ['--setParameter', 'ttlMonitorSleepSecs=1'];
const TEST_COMMANDS = ['--setParameter', 'enableTestCommands=1'];
const MAJORITY = { writeConcern: { w: 'majority' } } as const;
const LONG_POLL = { timeout: 60_000 };
const APPLICATION = { address: '127.0.0.1', application: 'checkout', user: 'app@admin' };

type Item = Document & { _id: number | string };

let source: Source;
let root: MongoClient;
let app: MongoClient;

function withSource(options: SourceOptions): void {
  beforeAll(async () => {
    source = await Source.start(options);
    [root, app] = await Promise.all([
      source.connect(ROOT),
      source.connect(WRITER, { appName: 'checkout', ...MAJORITY }),
    ]);
    // The role clusterMonitor can read the oplog.
    const privileges = [{ resource: { cluster: true }, actions: ['inprog', 'replSetGetConfig'] }];
    await root.db('admin').command({ createRole: 'monitorWithoutOplog', privileges, roles: [] });
    for (const { user, ...fields } of [WITHOUT_OPLOG, ONE_DATABASE])
      await root.db('admin').command({ createUser: user, ...fields });
  });
  afterAll(() => source?.stop());
}

const connect = (login: Login): Promise<MongoClient> => source.connect(login, { appName: SOURCE_APP_NAME });
const feedOf = async (login: Login): Promise<Feed> =>
  openFeed({ client: await connect(login), includes: (db) => db !== 'excluded' });
const asSaved = <T>(value: T): T => JSON.parse(JSON.stringify(value));

async function batchesAfter(feed: Feed, from: FeedPosition, maxIds?: number): Promise<ChangeBatch[]> {
  const batches = [await feed.read(asSaved(from), maxIds)];
  while (!batches.at(-1)!.reachedEnd)
    batches.push(await feed.read(asSaved(batches.at(-1)!.position), maxIds));
  return batches;
}

async function changesOf(feed: Feed, work: () => Promise<unknown>): Promise<ChangeBatch> {
  const from = await feed.latestPosition();
  await work();
  await feed.latestPosition();
  const batch = await feed.read(asSaved(from));
  expect(batch.reachedEnd).toBe(true);
  return batch;
}

const idsIn = (batch: ChangeBatch, namespace: string): number[] =>
  (batch.documents.get(namespace) ?? []).map(({ id }) => Number(RawDocument.decode(id)));

/** The cases that every feed with documents must pass. `prefix` keeps the databases of several feeds on one source apart. */
function testFeed(prefix: string, login: Login, expected: { kind: string; isComplete: boolean }): void {
  let feed: Feed;
  const db = () => app.db(prefix);
  const items = (name: string) => db().collection<Item>(name);

  test('is the best feed that the user may read', async () => {
    feed = await feedOf(login);
    expect(await chooseFeed(feed.client)).toMatchObject({
      kind: expected.kind,
      coversSystemCollections: expected.isComplete,
    });
    expect(await feed.windowLeft(await feed.position())).toBeGreaterThan(0);
  });

  test('names each changed _id once, with its exact bytes, and nothing of other databases', async () => {
    const numeric = new Map<string, unknown>([
      ['2', new Double(1)],
      ['1', Long.ONE],
    ]);
    const ids = [1, new Double(2), Long.fromNumber(3), 'é', new ObjectId(), numeric];
    const batch = await changesOf(feed, async () => {
      await db().command({ insert: 'exact', documents: ids.map((_id) => ({ _id })) });
      await items('exact').updateMany({}, { $set: { 'a.0': 1 } });
      await items('exact').deleteOne({ _id: 1 });
      await app.db('excluded').collection('exact').insertOne({});
      await root.db('admin').command({ createUser: `${prefix}-user`, pwd: 'unseen-6', roles: [] });
    });
    expect([...batch.writes.keys()]).toEqual([`${prefix}.exact`]);
    expect(batch.documents.get(`${prefix}.exact`)?.map(({ id }) => RawDocument.of([id]).bytes)).toEqual(
      ids.map((_id) => Buffer.from(BSON.serialize({ _id }))),
    );
    const find = { find: 'exact', readConcern: readConcernAt(batch.position) };
    expect((await feed.client.db(prefix).command(find))['cursor'].firstBatch).toHaveLength(ids.length - 1);
  });

  test('orders the documents by their last insert', async () => {
    await items('order').insertOne({ _id: 9 });
    const batch = await changesOf(feed, async () => {
      await items('order').updateOne({ _id: 9 }, { $set: { n: 1 } });
      await items('order').insertMany([{ _id: 3 }, { _id: 1 }, { _id: 2 }]);
      await items('order').deleteOne({ _id: 3 });
      await items('order').insertOne({ _id: 3 });
      await items('order').updateOne({ _id: 1 }, { $set: { n: 1 } });
    });
    expect(idsIn(batch, `${prefix}.order`)).toEqual([9, 1, 2, 3]);
    expect(batch.documents.get(`${prefix}.order`)?.map(({ inserted }) => inserted)).toEqual([
      false,
      true,
      true,
      true,
    ]);
  });

  test('continues in bounded batches without a gap or a repetition', async () => {
    await db().createCollection('batches');
    const from = await feed.latestPosition();
    const all = Array.from({ length: 40 }, (_, n) => n);
    for (const _id of all) await items('batches').insertOne({ _id });
    const ids = (await batchesAfter(feed, from, 10)).map((batch) => idsIn(batch, `${prefix}.batches`));
    expect(ids.flat()).toEqual(all);
    expect(Math.max(...ids.map((each) => each.length))).toBe(10);
  });

  test('names what was dropped, renamed or replaced by $out', async () => {
    for (const name of ['dropped', 'old', 'report']) await items(name).insertOne({ _id: 1 });
    await app.db(`${prefix}-gone`).collection('a').insertOne({});
    const batch = await changesOf(feed, async () => {
      await items('dropped').drop();
      await items('old').rename('new');
      await items('new')
        .aggregate([{ $out: 'report' }])
        .toArray();
      await app.db(`${prefix}-gone`).dropDatabase();
    });
    const names = ['dropped', 'old', 'new', 'report'].map((name) => `${prefix}.${name}`);
    expect([...batch.replaced]).toEqual(expect.arrayContaining(names));
    expect([...batch.replacedDatabases]).toEqual([`${prefix}-gone`]);
  });

  test.runIf(expected.isComplete)('names what was created or altered', async () => {
    for (const name of ['indexed', 'validated']) await items(name).insertOne({ _id: 1 });
    const batch = await changesOf(feed, async () => {
      await db().createCollection('empty');
      await items('indexed').createIndex({ n: 1 });
      await db().command({ collMod: 'validated', validator: { n: 1 } });
      await db().createCollection('view', { viewOn: 'indexed', pipeline: [] });
    });
    expect([...batch.replaced]).toContain(`${prefix}.empty`);
    expect([...batch.replaced, ...batch.altered].sort()).toEqual(
      ['empty', 'indexed', 'validated', 'view'].map((name) => `${prefix}.${name}`),
    );
  });

  test('names a transaction of several entries that began before the position, and not an aborted one', async () => {
    await db().createCollection('large');
    const session = app.startSession();
    session.startTransaction();
    const all = Array.from({ length: 18 }, (_, n) => n);
    await items('large').insertMany(
      all.map((_id) => ({ _id, filler: 'x'.repeat(1_000_000) })),
      { session },
    );
    const from = await feed.latestPosition();
    await session.commitTransaction();
    session.startTransaction();
    await items('large').insertOne({ _id: 99 }, { session });
    await session.endSession();
    const [first, ...others] = (await batchesAfter(feed, from, 2)).map((batch) =>
      idsIn(batch, `${prefix}.large`),
    );
    expect([first, others.flat()]).toEqual([all, []]);
  });

  test('names the writes to time series and system.js, or says that it cannot, and never finds them quiet', async () => {
    await db().createCollection('visits', { timeseries: { timeField: 'at' } });
    await items('system.js').insertOne({ _id: 'first', value: new Code('function () {}') });
    const mark = await markWrites(feed);
    const batch = await changesOf(feed, async () => {
      await db().collection('visits').insertOne({ at: new Date() });
      await items('system.js').insertOne({ _id: 'second', value: new Code('function () {}') });
    });
    for (const namespace of [`${prefix}.system.buckets.visits`, `${prefix}.system.js`])
      expect([feed.covers(namespace), batch.documents.has(namespace)]).toEqual([
        expected.isComplete,
        expected.isComplete,
      ]);
    const { writes, mark: next } = await activitySince(feed, mark);
    expect(writes.map(({ namespace }) => namespace).sort()).toEqual([
      `${prefix}.system.js`,
      `${prefix}.visits`,
    ]);
    expect(await activitySince(feed, next)).toMatchObject({ quiet: true });
  });

  test('is quiet despite reads and excluded databases, and reports later writes with their _id and client', async () => {
    await items('orders').insertOne({ _id: 0 });
    const mark = await markWrites(feed);
    await items('orders').find().toArray();
    await app.db('excluded').collection('orders').insertOne({});
    const idle = await activitySince(feed, asSaved(mark));
    expect(idle).toMatchObject({ quiet: true, writes: [], inProgress: 0 });

    await items('orders').insertMany([{ _id: 'late' }, { _id: 7 }]);
    const late = await activitySince(feed, asSaved(idle.mark));
    expect(late).toMatchObject({
      quiet: false,
      writes: [{ namespace: `${prefix}.orders`, count: 2, ids: ['"late"', '7'] }],
    });
    // Only the oplog tells whose session made a write outside a transaction.
    expect(late.clients).toContainEqual({ ...APPLICATION, writing: expected.kind === 'oplog' });
    expect(late.clients.map(({ user }) => user)).not.toContain(`${login.user}@admin`);

    await items('orders').deleteOne({ _id: 0 });
    expect(addWrites(late.writes, (await activitySince(feed, late.mark)).writes)).toEqual([
      { namespace: `${prefix}.orders`, count: 3, ids: ['"late"', '7', '0'] },
    ]);
  });

  test('is not quiet while a transaction is open', async () => {
    const mark = await markWrites(feed);
    const session = app.startSession();
    session.startTransaction();
    await items('orders').insertOne({ _id: 'open' }, { session });
    const open = await activitySince(feed, mark);
    await session.endSession();
    expect(open).toMatchObject({ quiet: false, writes: [], inProgress: 1 });
    expect(open.clients[0]).toEqual({ ...APPLICATION, writing: true });
  });

  test('is not quiet while a write is running, before it has changed anything', async () => {
    const mark = await markWrites(feed);
    const running = items('orders').updateMany({ $where: 'sleep(600000) || true' }, { $set: { n: 1 } });
    running.catch(() => {});
    await expect
      .poll(() => activitySince(feed, mark), LONG_POLL)
      .toMatchObject({ quiet: false, writes: [], inProgress: 1 });
    const admin = root.db('admin');
    for await (const { opid } of admin.aggregate([
      { $currentOp: { allUsers: true } },
      { $match: { op: 'update', ns: `${prefix}.orders` } },
    ]))
      await admin.command({ killOp: 1, op: opid });
    await expect(running).rejects.toThrow(/interrupted/i);
  });

  test("is quiet despite the TTL monitor's deletes, but not despite deleteMany", async () => {
    await source.onEveryMongod({ setParameter: 1, ttlMonitorEnabled: false });
    await items('carts').createIndex({ at: 1 }, { expireAfterSeconds: 0 });
    await items('carts').insertMany([{ _id: 1, at: new Date(0) }, { _id: 2 }]);
    await db().createCollection('clicks', { timeseries: { timeField: 'at' }, expireAfterSeconds: 1 });
    await db()
      .collection('clicks')
      .insertOne({ at: new Date(86_400_000) });
    const mark = await markWrites(feed);
    await source.onEveryMongod({ setParameter: 1, ttlMonitorEnabled: true });
    const counts = () => Promise.all(['carts', 'clicks'].map((name) => items(name).countDocuments()));
    await expect.poll(counts, LONG_POLL).toEqual([1, 0]);
    const expired = await activitySince(feed, mark);
    expect(expired).toMatchObject({ quiet: true, writes: [] });
    expect(idsIn(await feed.read(mark.position), `${prefix}.carts`)).toEqual([1]);

    await items('carts').deleteMany({});
    expect((await activitySince(feed, expired.mark)).writes).toEqual([
      { namespace: `${prefix}.carts`, count: 1, ids: ['2'] },
    ]);
  });

  test('sees that a new password does not stop a connected client, and that removing its role does', async () => {
    const former: Login = { user: `${prefix}-former`, pwd: 'former-7', roles: WRITER.roles };
    await root.db('admin').command({ createUser: former.user, pwd: former.pwd, roles: former.roles });
    const client = await source.connect(former, { maxPoolSize: 1, ...MAJORITY });
    await client.db(prefix).collection('orders').findOne();
    await root.db('admin').command({ updateUser: former.user, pwd: 'changed-8' });
    const mark = await markWrites(feed);
    await client.db(prefix).collection('orders').insertOne({});
    const { quiet, clients, mark: next } = await activitySince(feed, mark);
    expect(quiet).toBe(false);
    expect(clients.map(({ user }) => user)).toContain(`${former.user}@admin`);

    await root.db('admin').command({ updateUser: former.user, roles: ['readAnyDatabase'] });
    await expect(client.db(prefix).collection('orders').insertOne({})).rejects.toMatchObject({ code: 13 });
    expect(await activitySince(feed, next)).toMatchObject({ quiet: true });
    await client.close();
  });
}

describe.each([MONGODB_5, MONGODB_7])('a replica set of MongoDB %s', (version) => {
  withSource({ version, args: [...FAST_EXPIRY, ...TEST_COMMANDS, '--oplogSize', '50', '--syncdelay', '1'] });
  const bothFeeds = (): Promise<Feed[]> => Promise.all([READER, WITHOUT_OPLOG].map(feedOf));

  describe('the oplog', () => testFeed('oplog', READER, { kind: 'oplog', isComplete: true }));
  describe('a change stream', () =>
    testFeed('stream', WITHOUT_OPLOG, { kind: 'changeStream', isComplete: version !== MONGODB_5 }));

  test('a user of one database gets no feed', async () => {
    expect(await chooseFeed(await connect(ONE_DATABASE))).toMatchObject({
      kind: 'none',
      reason: 'ChangeStreamRefused',
    });
  });

  test('a transaction that was prepared before the position is named when it commits', async () => {
    const feeds = await bothFeeds();
    await root.db('shop').createCollection('prepared');
    const session = root.startSession();
    session.startTransaction();
    await root.db('shop').collection<Item>('prepared').insertOne({ _id: 5 }, { session });
    const { prepareTimestamp } = await root.db('admin').command({ prepareTransaction: 1 }, { session });
    const positions = await Promise.all(feeds.map((feed) => feed.latestPosition()));
    await root.db('admin').command({ commitTransaction: 1, commitTimestamp: prepareTimestamp }, { session });
    for (const [index, feed] of feeds.entries()) {
      await feed.latestPosition();
      expect(idsIn(await feed.read(positions[index]!), 'shop.prepared')).toEqual([5]);
    }
  });

  test('a restart continues the history, and a return to earlier files does not', async () => {
    const feeds = await bothFeeds();
    const write = (_id: number) => app.db('shop').collection<Item>('history').insertOne({ _id });
    const before = await Promise.all(feeds.map((feed) => feed.latestPosition()));
    await source.restart((data) => cpSync(data, `${data}.copy`, { recursive: true }));
    await write(1);
    const batches = await Promise.all(feeds.map((feed, index) => feed.read(before[index]!)));
    expect(batches.map((batch) => idsIn(batch, 'shop.history'))).toEqual([[1], [1]]);

    await source.restart((data) => {
      rmSync(data, { recursive: true });
      cpSync(`${data}.copy`, data, { recursive: true });
    });
    await write(2);
    for (const [index, feed] of feeds.entries())
      await expect(feed.read(batches[index]!.position)).rejects.toMatchObject({
        code: 'SourceReplaced',
        retry: 'never',
      });
  });

  test('an oplog that was overwritten ends the feed', async () => {
    const feeds = await bothFeeds();
    const positions = await Promise.all(feeds.map((feed) => feed.latestPosition()));
    const oldest = async (): Promise<bigint> => {
      const filler = Array.from({ length: 10 }, () => ({ filler: 'x'.repeat(1_000_000) }));
      await app.db('excluded').collection('filler').insertMany(filler);
      return (
        await root
          .db('local')
          .collection('oplog.rs')
          .findOne({}, { projection: { ts: 1 } })
      )?.['ts'].toBigInt();
    };
    await expect.poll(oldest, LONG_POLL).toBeGreaterThan(BigInt(positions[1]!.time!));
    for (const [index, feed] of feeds.entries()) {
      expect(await feed.windowLeft(positions[index]!)).toBeLessThan(60_000);
      await expect(feed.read(positions[index]!)).rejects.toMatchObject({
        code: 'SourceHistoryLost',
        retry: 'never',
      });
    }
  });
});

describe('a replica set of three members', () => {
  withSource({ members: 3, args: TEST_COMMANDS });

  test('a write without a majority is neither named nor quiet, and an election keeps the position', async () => {
    const feeds = await Promise.all([READER, WITHOUT_OPLOG].map(feedOf));
    const orders = app.db('shop').collection<Item>('orders');
    await orders.insertOne({ _id: 0 }, { writeConcern: { w: 3 } });
    const marks = await Promise.all(feeds.map((feed) => markWrites(feed)));
    const stopReplication = (mode: string) =>
      source.onEveryMongod({ configureFailPoint: 'stopReplProducer', mode });
    await stopReplication('alwaysOn');
    await orders.insertOne({ _id: 1 }, { writeConcern: { w: 1 } });
    await Promise.all(
      feeds.map(async (feed, index) => {
        expect(idsIn(await feed.read(marks[index]!.position), 'shop.orders')).toEqual([]);
        await expect(activitySince(feed, marks[index]!)).rejects.toMatchObject({
          code: 'SourceUnreachable',
          retry: 'later',
        });
      }),
    );
    await stopReplication('off');
    await orders.insertOne({ _id: 2 });
    await source.killPrimary();
    await orders.insertOne({ _id: 3 });
    for (const [index, feed] of feeds.entries()) {
      const ids = async () => idsIn(await feed.read(marks[index]!.position), 'shop.orders');
      await expect.poll(ids, LONG_POLL).toEqual([1, 2, 3]);
    }
  });

  test("another deployment's position is refused", async () => {
    const other = await Source.start();
    try {
      await (await other.connect(ROOT)).db('shop').collection('orders').insertOne({}, MAJORITY);
      for (const kind of ['oplog', 'changeStream'] as const) {
        const here = await openFeed({ client: await connect(READER), includes: () => true }, kind);
        const there = await openFeed({ client: await other.connect(READER), includes: () => true }, kind);
        const position = await here.latestPosition();
        await expect
          .poll(() => there.read(position).catch(({ code }) => code), LONG_POLL)
          .toBe('SourceReplaced');
      }
    } finally {
      await other.stop();
    }
  });
});

describe('a sharded cluster', () => {
  // Without periodic no-ops, a stream advances only if the feed makes the idle shards advance.
  withSource({
    topology: 'sharded',
    args: [...FAST_EXPIRY, '--setParameter', 'writePeriodicNoops=false'],
  });

  testFeed('cluster', READER, { kind: 'changeStream', isComplete: true });

  test('a moved chunk is no change, and a transaction on two shards is', async () => {
    const feed = await feedOf(READER);
    const admin = root.db('admin');
    const spread = app.db('shop').collection<Item>('spread');
    await admin.command({ enableSharding: 'shop', primaryShard: 's0' });
    await admin.command({ shardCollection: 'shop.spread', key: { n: 1 } });
    await spread.insertMany([1, 2, 3].map((n) => ({ _id: n, n })));
    for (const n of [2, 3]) await admin.command({ split: 'shop.spread', middle: { n } });
    const move = (n: number) =>
      admin.command({ moveChunk: 'shop.spread', find: { n }, to: 's1', _waitForDelete: true });
    expect((await changesOf(feed, () => move(3))).documents.size).toBe(0);
    expect((await changesOf(feed, () => move(2))).writes.size).toBe(0);
    const batch = await changesOf(feed, () =>
      app.withSession((session) =>
        session.withTransaction(() => spread.updateMany({}, { $set: { seen: true } }, { session })),
      ),
    );
    expect(idsIn(batch, 'shop.spread').sort()).toEqual([1, 2, 3]);
  });

  test('a position that has a shard which is gone ends the feed', async () => {
    const feed = await feedOf(READER);
    const position = await feed.position();
    expect(position.shards).toEqual(['s0', 's1']);
    await app.db('shop').collection('orders').insertOne({});
    await expect(feed.read({ ...position, shards: ['s0', 's1', 's2'] })).rejects.toMatchObject({
      code: 'SourceHistoryLost',
    });
  });

  test('a user without a change stream is refused', async () => {
    await expect(chooseFeed(await connect(ONE_DATABASE))).rejects.toMatchObject({ code: 'SourceRefused' });
  });
});

describe.each([MONGODB_5, MONGODB_7])('a standalone server of MongoDB %s', (version) => {
  withSource({ version, topology: 'standalone', args: FAST_EXPIRY });
  let feed: Feed;
  const shop = () => app.db('shop');
  const orders = () => shop().collection<Item>('orders');

  test('reads, expiry and excluded databases are no writes', async () => {
    feed = await feedOf(READER);
    expect(await chooseFeed(feed.client)).toMatchObject({ kind: 'none', reason: 'Standalone' });
    await source.onEveryMongod({ setParameter: 1, ttlMonitorEnabled: false });
    await orders().createIndex({ at: 1 }, { expireAfterSeconds: 0 });
    await orders().insertMany([{ _id: 1 }, { _id: 2, at: new Date(0) }]);
    await shop().createCollection('visits', { timeseries: { timeField: 'at' } });
    const batch = await changesOf(feed, async () => {
      await source.onEveryMongod({ setParameter: 1, ttlMonitorEnabled: true });
      await app.db('excluded').collection('orders').insertOne({});
      await expect.poll(() => orders().countDocuments(), LONG_POLL).toBe(1);
    });
    expect(batch.replaced).toEqual(new Set());
  });

  const merge = [{ $set: { merged: true } }, { $merge: 'orders' }];
  test.each<[string, () => Promise<unknown>, string]>([
    ['an update', () => orders().updateOne({}, { $inc: { n: 1 } }), 'orders'],
    ['findAndModify', () => orders().findOneAndUpdate({}, { $inc: { n: 1 } }), 'orders'],
    ['$merge', () => orders().aggregate(merge).toArray(), 'orders'],
    [
      '$out',
      () =>
        orders()
          .aggregate([{ $out: 'orders' }])
          .toArray(),
      'orders',
    ],
    ['a delete', () => orders().deleteMany({}), 'orders'],
    [
      'a measurement',
      () => shop().collection('visits').insertOne({ at: new Date() }),
      'system.buckets.visits',
    ],
    ['a new collection', () => shop().createCollection('empty'), 'empty'],
    ['a drop', () => shop().dropCollection('empty'), 'empty'],
  ])('%s names its collection', async (_, write, name) => {
    const mark = await markWrites(feed);
    expect([...(await changesOf(feed, write)).replaced]).toEqual([`shop.${name}`]);
    const { quiet, clients } = await activitySince(feed, mark);
    expect([quiet, clients]).toEqual([false, expect.arrayContaining([{ ...APPLICATION, writing: false }])]);
  });

  test('after a restart, no collection counts as unchanged', async () => {
    await source.restart();
    const batch = await changesOf(feed, async () => {
      await orders().insertOne({ _id: 3 });
      await source.restart();
    });
    expect([...batch.replaced].sort()).toEqual(['shop.orders', 'shop.system.buckets.visits']);
  });

  test.runIf(version === MONGODB_7)(
    'counters that exceed one reply end the feed, and the survey reports them',
    async () => {
      const client = await connect(READER);
      const survey = () => surveySource(client, { include: [], exclude: [] });
      expect((await survey()).hasTooManyCollections).toBe(false);
      // A query gives a name its counters even if the collection does not exist.
      await inLanes(range(31_000), 16, async (n) => {
        await app.db('excluded').command({ find: String(n).padEnd(240, 'x') });
      });
      await expect((await feedOf(READER)).position()).rejects.toMatchObject({ code: 'TooManyCollections' });
      expect((await survey()).hasTooManyCollections).toBe(true);
    },
  );
});
