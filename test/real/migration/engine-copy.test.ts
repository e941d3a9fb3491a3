/** The engine of a migration, from a replica set of MongoDB 5.0 to one of 7.0. */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  Binary,
  BSON,
  type Collection,
  type Db,
  Decimal128,
  Double,
  Long,
  MaxKey,
  MinKey,
  ObjectId,
  Timestamp,
} from 'mongodb';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { documentSequence } from '../../../src/internals/driver.ts';
import { finishWithoutSource } from '../../../src/migration/finish.ts';
import { removeCheckpoint } from '../../../src/migration/target/checkpoint.ts';
import { largest } from '../../support/comparison/busy.ts';
import { type EngineRun, type Item, Pair } from '../../support/migration/engine.ts';
import { Source } from '../../support/migration/source.ts';
import { MONGODB_5, MONGODB_7 } from '../../support/mongodb.ts';

const range = (length: number): number[] => Array.from({ length }, (_, n) => n);
const items = (db: Db, name: string): Collection<Item> => db.collection<Item>(name);
const TTL_MONITOR = ['--setParameter', 'ttlMonitorSleepSecs=1'];

let servers: Source[] = [];
let pair: Pair;

beforeAll(async () => {
  servers = await Promise.all([
    Source.start({ version: MONGODB_5, args: ['--setParameter', 'ttlMonitorEnabled=false'] }),
    Source.start({ version: MONGODB_7, args: TTL_MONITOR }),
  ]);
  pair = await Pair.connect(servers[0]!, servers[1]!);
});
afterEach(() => pair.stopRuns());
afterAll(() => Promise.all(servers.map((server) => server.stop())));

/** Replaces one text in the BSON with another of the same length, which the driver would not serialise. */
async function insertAltered(
  db: Db,
  insert: string,
  document: Item,
  text: string,
  bytes: Buffer,
): Promise<void> {
  const altered = Buffer.from(BSON.serialize(document));
  bytes.copy(altered, altered.indexOf(text));
  expect(await db.command({ insert, documents: documentSequence('documents', altered) })).toMatchObject({
    n: 1,
  });
}

test('copies and follows unusual documents, options and indexes exactly', async () => {
  const db = pair.source.db('traps');
  const odd = items(db, 'odd');
  await odd.insertOne(largest({ _id: 'largest' }));
  await odd.insertMany([
    { _id: 'time', at: 1 },
    { _id: 'dotted', 'a.b': 1, 2: 1 },
  ]);
  await odd.updateOne({ _id: 'time' }, { $set: { at: new Timestamp(0n) } });
  await insertAltered(db, 'odd', { _id: 'twice', first: 1, other: 2 }, 'other', Buffer.from('first'));
  await insertAltered(db, 'odd', { _id: 'utf8', text: 'BAD' }, 'BAD', Buffer.of(0xff, 0xfe, 0xc0));
  await insertAltered(db, 'oddIds', { _id: 'BAD', n: 1 }, 'BAD', Buffer.of(0xff, 0xfe, 0xc0));

  const names = await db.createCollection<Item>('names', { collation: { locale: 'fr', strength: 1 } });
  await names.insertMany(['a', 'B', 'é', 1].map((_id, key) => ({ _id, key })));
  await names.createIndex({ key: 1 }, { unique: true, collation: { locale: 'simple' } });
  await names.createIndex({ label: 1 }, { collation: { locale: 'de' }, sparse: true });
  await db.createCollection('french', {
    viewOn: 'names',
    pipeline: [{ $match: { key: new Long(1) } }],
    collation: { locale: 'fr' },
  });

  const shop = items(db, 'shop');
  await shop.insertMany(
    range(5).map((n) => ({ _id: n, n, text: 'word', at: { type: 'Point', coordinates: [n, n] } })),
  );
  await db.command({ collMod: 'shop', validator: { approved: true } });
  await shop.createIndexes([
    { key: { text: 'text' } },
    { key: { at: '2dsphere' } },
    { key: { '$**': 1 }, wildcardProjection: { n: 1 } },
    { key: { n: 'hashed' }, hidden: true },
    { key: { n: -1 }, partialFilterExpression: { n: { $gt: new Double(1) } } },
    { key: { n: 1 }, name: 'plain' },
    { key: { n: 1 }, name: 'twin', unique: true },
  ]);

  const log = await db.createCollection<Item>('log', { capped: true, size: 100_000, max: 6 });
  await log.insertMany([9, 3, 7, 1].map((_id) => ({ _id })));
  const visits = await db.createCollection('visits', {
    timeseries: { timeField: 'at', metaField: 'site' },
    expireAfterSeconds: 10 ** 9,
  });
  const visit = (value: unknown) => visits.insertOne({ at: new Date(), site: 'a', value });
  await visits.createIndex({ site: 1, at: -1 });
  for (const value of [1, 'mixed']) await visit(value);
  await items(db, 'system.js').insertOne({
    _id: 'twice',
    value: new BSON.Code('function (n) { return 2 * n }'),
  });
  for (const name of ['dropped', 'renamed', 'replaced']) await items(db, name).insertOne({ _id: name });

  const run = pair.migration('traps', 'later')();
  expect(await run.caughtUp()).toMatchObject({ feed: 'oplog', collections: { total: 11, verified: 11 } });

  await odd.updateMany({ _id: { $in: ['time', 'dotted', 'utf8'] } }, { $set: { n: 1 } });
  await odd.replaceOne({ _id: 'largest' }, largest({ _id: 'largest' }, 'other'));
  await odd.insertOne({ _id: 'dollar', $price: 1 });
  await items(db, 'oddIds').updateMany({}, { $inc: { n: 1 } });
  // Equal `_id`s return in another form, and unique keys change places.
  await names.deleteMany({ _id: { $in: ['a', 1] } });
  await names.insertMany([
    { _id: 'A', key: 3 },
    { _id: new Double(1), key: 0 },
  ]);
  for (const [_id, key] of [
    ['B', 9],
    ['é', 1],
    ['B', 2],
  ] as const)
    await names.updateOne({ _id }, { $set: { key } });
  await log.insertMany([8, 2, 6, 9].map((_id) => ({ _id })));
  await visit(true);
  await items(db, 'dropped').drop();
  await items(db, 'renamed').rename('replaced', { dropTarget: true });
  await db.command({
    collMod: 'shop',
    validator: {},
    validationLevel: 'moderate',
    index: { name: 'n_hashed', hidden: false },
  });
  await shop.dropIndex('text_text');
  await shop.createIndex({ text: 1, n: 1 }, { unique: true });
  await db.command({ collMod: 'french', viewOn: 'names', pipeline: [] });
  await items(pair.source.db('later'), 'new').insertOne({ _id: 1 });
  await items(pair.source.db('excluded'), 'other').insertOne({ _id: 1 });

  expect(await run.cutOver()).toMatchObject({ collections: 10 });
  await pair.expectEqual('traps', 'later');
  expect(await pair.target.db('excluded').listCollections().toArray()).toEqual([]);
  await Promise.all([pair.source, pair.target].map((client) => client.db('traps').dropDatabase()));
});

test('resumes a large collection with _ids of every type at its checkpoint', async () => {
  const db = pair.source.db('large');
  const types: ((n: number) => Item['_id'])[] = [
    (n: number) => n,
    (n: number) => new Decimal128(`${n}.5`),
    (n: number) => `text ${n}`,
    (n: number) =>
      new Map([
        ['2', n],
        ['1', n],
      ]),
    (n: number) => new Binary(Buffer.from(`bytes ${n}`)),
    () => new ObjectId(),
    (n: number) => new Date(n),
  ];
  const ids = [new MinKey(), true, new MaxKey(), ...types.flatMap((type) => range(1000).map(type))];
  await items(db, 'mixed').insertMany(ids.map((_id, n) => ({ _id, n, filler: 'x'.repeat(1000) })));
  const copy = items(pair.target.db('large'), 'mixed');
  const start = pair.migration('large');
  const first = start({ phase: 'follow', bytesPerSecond: 300_000 });
  const { bytes } = await first.until(({ bytes }) => bytes.copied > 0);
  await expect.poll(() => copy.countDocuments(), { interval: 20 }).toBeGreaterThan(bytes.copied / 1000);
  await first.stop();
  expect(await copy.countDocuments()).toBeLessThan(ids.length);
  const uuidOf = async () =>
    (await pair.target.db('large').listCollections({}, { nameOnly: false }).next())?.info?.uuid;
  const uuid = await uuidOf();

  // The changes fall before the checkpoint, among the documents copied after it, and among those not copied yet.
  await items(db, 'mixed').deleteMany({ n: { $mod: [7, 0] } });
  await items(db, 'mixed').updateMany({ n: { $mod: [5, 0] } }, { $set: { changed: true } });
  const second = start({ phase: 'follow', bytesPerSecond: 300_000 });
  const resumed = await second.until(({ bytes }) => bytes.total > 0);
  expect(resumed.bytes.copied).toBeGreaterThanOrEqual(bytes.copied);
  await second.until(({ changesApplied }) => changesApplied > 0);
  await second.cutOver();
  await pair.expectEqual('large');
  expect(await uuidOf()).toEqual(uuid);
  await Promise.all([pair.source, pair.target].map((client) => client.db('large').dropDatabase()));
});

test('resumes a capped collection after the last document that the target has', async () => {
  const log = await pair.source.db('capped').createCollection<Item>('log', { capped: true, size: 10 ** 8 });
  await log.insertMany(range(30_000).map((n) => ({ _id: (n * 7919) % 30_000, filler: 'x'.repeat(100) })));
  const copy = items(pair.target.db('capped'), 'log');
  const start = pair.migration('capped');
  const first = start({ phase: 'follow', bytesPerSecond: 1_000 });
  await first.until(({ bytes }) => bytes.copied > 0);
  await first.stop();
  expect(await copy.countDocuments()).toBeLessThan(30_000);
  const inserted = async () => (await pair.target.db().admin().serverStatus())['opcounters'].insert;
  const before = await inserted();
  await start().cutOver();
  expect((await inserted()) - before).toBeLessThan(30_000);
  await pair.expectEqual('capped');
  await Promise.all([pair.source, pair.target].map((client) => client.db('capped').dropDatabase()));
});

test('follows the changes while it copies a capped collection, also those of that collection', async () => {
  const db = pair.source.db('long');
  const log = await db.createCollection<Item>('log', { capped: true, size: 10 ** 8, max: 20_000 });
  await log.insertMany(range(20_000).map((_id) => ({ _id, n: 0, filler: 'x'.repeat(100) })));
  await items(db, 'orders').insertOne({ _id: 0 });
  const run = pair.migration('long')({ phase: 'follow', bytesPerSecond: 100_000 });
  const copy = items(pair.target.db('long'), 'log');
  await expect.poll(() => copy.countDocuments()).toBeGreaterThan(0);
  const uuidOf = async () =>
    (await pair.target.db('long').listCollections({ name: 'log' }, { nameOnly: false }).next())?.info?.uuid;
  const uuid = await uuidOf();

  await log.updateMany({ _id: { $mod: [50, 0] } as never }, { $set: { n: 1 } });
  await log.insertMany(range(100).map((n) => ({ _id: -n - 1 })));
  await items(db, 'orders').insertOne({ _id: 1 });
  await expect
    .poll(() => items(pair.target.db('long'), 'orders').countDocuments(), { timeout: 40_000 })
    .toBe(2);
  expect(await copy.countDocuments()).toBeLessThan(19_000);
  await run.cutOver();
  await pair.expectEqual('long');
  expect(await uuidOf()).toEqual(uuid);
});

test('drops a database with the source, so that another one can have its name in other case', async () => {
  await items(pair.source.db('Shop'), 'orders').insertOne({ _id: 1 });
  const run = pair.migration('Shop', 'shop')();
  await run.caughtUp();
  await pair.source.db('Shop').dropDatabase();
  await items(pair.source.db('shop'), 'orders').insertOne({ _id: 2 });
  await run.cutOver();
  await pair.expectEqual('shop');
});

test('starts a collection again that is replaced under its cursor', async () => {
  const db = pair.source.db('moved');
  await items(db, 'old').insertMany(range(5000).map((_id) => ({ _id, filler: 'x'.repeat(1000) })));
  const run = pair.migration('moved')({ phase: 'follow', bytesPerSecond: 200_000 });
  await expect.poll(() => items(pair.target.db('moved'), 'old').countDocuments()).toBeGreaterThan(0);
  await items(db, 'old').rename('new');
  await items(db, 'old').insertOne({ _id: 1 });
  await run.cutOver();
  await pair.expectEqual('moved');
});

describe('a planted difference fails the verification', () => {
  async function fill(name: string): Promise<Db> {
    const db = pair.source.db(name);
    await items(db, 'items').insertMany(range(500).map((_id) => ({ _id, a: 2, b: 3 })));
    await items(db, 'items').createIndex({ a: 1 });
    await db.createCollection('view', { viewOn: 'items', pipeline: [{ $match: { a: 2 } }] });
    await (await db.createCollection<Item>('log', { capped: true, size: 4096 })).insertMany([
      { _id: 2 },
      { _id: 1 },
    ]);
    return pair.target.db(name);
  }

  test('in the documents, while the application writes others', async () => {
    const copy = await fill('documents');
    const start = pair.migration('documents');
    const first = start();
    first.onProgress = ({ stage }) => void (stage === 'verifying' && first.stop());
    await expect(first.result).rejects.toThrow('stopped');
    await items(copy, 'items').deleteOne({ _id: 1 });
    await items(copy, 'items').insertOne({ _id: 'extra' });
    await items(copy, 'items').updateOne({ _id: 3 }, { $set: { a: new Double(2) } });
    await items(copy, 'items').replaceOne({ _id: 4 }, { b: 3, a: 2 });
    await items(copy, 'log').deleteOne({ _id: 2 });
    await items(copy, 'log').insertOne({ _id: 2 });

    let isWriting = true;
    const writing = (async () => {
      for (; isWriting; await sleep(20))
        await items(pair.source.db('documents'), 'items').updateMany(
          { _id: { $gt: 400 } },
          { $inc: { b: 1 } },
        );
    })();
    // The collections may be verified in different slices, so each is repaired once its differences were reported.
    const found = [];
    for (const _ of range(2)) {
      const failure = await start().failure();
      expect(failure).toMatchObject({ code: 'VerificationFailed', resumable: false });
      found.push(...failure.differences);
      if (found.length >= 5) break;
      await items(pair.source.db('documents'), failure.differences[0]!.namespace.split('.')[1]!).drop();
    }
    isWriting = false;
    await writing;
    expect(found.map(({ namespace, kind, subject }) => `${namespace} ${kind} ${subject}`).sort()).toEqual([
      'documents.items document 3',
      'documents.items document 4',
      'documents.items extra "extra"',
      'documents.items missing 1',
      'documents.log order 1',
    ]);
  });

  test('in the catalog, before a run is caught up', async () => {
    const copy = await fill('catalog');
    const start = pair.migration('catalog');
    const first = start();
    await first.caughtUp();
    await first.stop();
    await copy.command({ collMod: 'items', validationLevel: 'off', index: { name: 'a_1', hidden: true } });
    await items(copy, 'items').createIndex({ b: 1 });
    await copy.command({ collMod: 'view', viewOn: 'items', pipeline: [{ $match: { a: new Double(2) } }] });
    await items(copy, 'log').rename('other');
    const { code, differences } = await start().failure();
    expect(code).toBe('VerificationFailed');
    expect(
      differences.map(({ namespace, kind, subject = '' }) => `${namespace} ${kind} ${subject}`).sort(),
    ).toEqual([
      'catalog.items index a_1',
      'catalog.items index b_1',
      'catalog.items options validationLevel',
      'catalog.log missing ',
      'catalog.other extra ',
      'catalog.view view ',
    ]);
  });
});

describe('expiry', () => {
  const ttlOf = async (name: string): Promise<unknown> =>
    (await items(pair.target.db(name), 'sessions').indexes()).at(-1)?.expireAfterSeconds;

  async function followSessions(name: string, at: Date): Promise<[EngineRun, ReturnType<Pair['migration']>]> {
    const sessions = items(pair.source.db(name), 'sessions');
    await sessions.createIndex({ at: 1 }, { expireAfterSeconds: 60 });
    await sessions.insertOne({ _id: 1, at });
    await pair.source.db(name).createCollection('log', { capped: true, size: 4096, max: 3 });
    const start = pair.migration(name);
    const run = start();
    await run.caughtUp();
    return [run, start];
  }

  test('begins at the cutover, which waits for a quiet source', async () => {
    const [run] = await followSessions('expiry', new Date('1900-01-01'));
    const passes = async () => (await pair.target.db().admin().serverStatus())['metrics'].ttl.passes;
    await expect.poll(passes).toBeGreaterThan((await passes()) + 1);
    const copy = items(pair.target.db('expiry'), 'sessions');
    expect(await copy.countDocuments()).toBe(1);

    await pair.source.withSession(async (session) => {
      session.startTransaction();
      await items(pair.source.db('expiry'), 'sessions').insertOne({ _id: 2 }, { session });
      run.goal = { phase: 'cutover' };
      const waiting = await run.until(({ sourceWrites }) => sourceWrites !== undefined);
      expect(waiting).toMatchObject({ stage: 'waitingForQuiet', sourceWrites: { inProgress: 1 } });
      await session.commitTransaction();
    });
    await run.cutOver();
    await expect.poll(() => copy.find().toArray()).toEqual([{ _id: 2 }]);
  });

  test('ends again if a cutover is given up, and begins without the source if one is forced', async () => {
    const [first, start] = await followSessions('again', new Date('2200-01-01'));
    const result = await first.cutOver();
    expect(await start({ phase: 'cutover' }).result).toEqual(result);
    expect(await ttlOf('again')).toBe(60);

    await items(pair.source.db('again'), 'log').insertMany(range(5).map((_id) => ({ _id })));
    const second = start(undefined, { id: 'again' });
    expect(await second.failure()).toMatchObject({ code: 'TargetNotEmpty' });
    const forced = {
      id: 'again',
      runner: 'test',
      target: pair.engine.target,
      signal: new AbortController().signal,
    };
    await expect(finishWithoutSource(forced)).rejects.toThrow('never complete');

    await removeCheckpoint(pair.engine.target);
    await pair.target.db('again').dropDatabase();
    await start(undefined, { id: 'again' }).cutOver();
    await items(pair.source.db('again'), 'sessions').insertOne({ _id: 'late' });
    const third = start(undefined, { id: 'again' });
    await third.caughtUp();
    await third.stop();
    expect(await ttlOf('again')).toBeUndefined();
    expect((await finishWithoutSource(forced)).incomplete).toEqual([]);
    await pair.expectEqual('again');
  });
});

test('refuses a kind of collection that it does not know, and continues once that is gone', async () => {
  const db = pair.source.db('unknown');
  await items(db, 'known').insertOne({ _id: 1 });
  await db.command({ create: 'system.buckets.orphan', timeseries: { timeField: 'at' } }).catch(() => {});
  await db.createCollection('system.buckets.orphan').catch(() => {});
  const start = pair.migration('unknown');
  expect(await start().failure()).toMatchObject({
    code: 'UnsupportedCollection',
    message: expect.stringContaining('unknown.system.buckets.orphan'),
    resumable: true,
  });
  await db.command({ drop: 'system.buckets.orphan' });
  await start().caughtUp();
  await pair.expectEqual('unknown');
});

test('refuses a user who sees only some of the databases', async () => {
  const login = { user: 'partial', pwd: 'partial-secret', roles: [{ role: 'read', db: 'moved' }] };
  await pair.source.db('admin').command({ createUser: login.user, pwd: login.pwd, roles: login.roles });
  const run = pair.migration()(undefined, { source: await servers[0]!.connect(login) });
  expect(await run.failure()).toMatchObject({ code: 'SourceRefused' });
});

test('a later run stops the earlier one, and a run that cannot write stalls', async () => {
  await items(pair.source.db('fenced'), 'items').insertOne({ _id: 1 });
  const start = pair.migration('fenced');
  const first = start();
  await first.caughtUp();
  const second = start(undefined, { runner: 'other', stallLimit: 30_000 });
  expect(await first.failure()).toMatchObject({ code: 'MigrationSuperseded' });
  await items(pair.source.db('fenced'), 'items').insertOne({ _id: 2 });
  await second.until(({ changesApplied }) => changesApplied > 0);
  await second.stop();
  await pair.expectEqual('fenced');

  await pair.target.db('admin').command({ fsync: 1, lock: true });
  const stalled = await start(undefined, { stallLimit: 2_000 })
    .failure()
    .finally(() => pair.target.db('admin').command({ fsyncUnlock: 1 }));
  expect(stalled).toMatchObject({ code: 'MigrationStalled', resumable: true });
});
