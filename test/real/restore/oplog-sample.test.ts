/** The check of restored documents, on real oplog entries. A server always equals its own oplog, until the test changes it. */
import { type Collection, Decimal128, type Document, Double, Long, type MongoClient } from 'mongodb';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { OPERATIONS } from '../../../src/selftest/operations.ts';
import { Workload } from '../../../src/selftest/workload.ts';
import { SEED } from '../../support/comparison/restores.ts';
import { ExternalSet } from '../../support/external/replicaSet.ts';
import { MONGODB_6, MONGODB_8 } from '../../support/mongodb.ts';
import { differenceFrom, sampleOf } from '../../support/oplogSample.ts';

type Items = Collection<Document & { _id: NonNullable<unknown> }>;
type Change = (items: Items) => Promise<unknown>;

describe.each([MONGODB_8, MONGODB_6])('MongoDB %s', (version) => {
  let set: ExternalSet;
  let client: MongoClient;
  let collections = 0;

  beforeAll(async () => {
    set = await ExternalSet.start({ version, auth: false, members: [{}] });
    client = await set.connect();
  });
  afterAll(async () => {
    await client?.close();
    await set?.stop();
  });

  /** Samples the oplog after `source`, then applies `afterwards` and compares. */
  async function compare(options: Document, source: Change, afterwards?: Change): Promise<string | null> {
    const items: Items = await client.db('cases').createCollection(`c${++collections}`, options);
    await source(items);
    const sample = await sampleOf(client);
    await afterwards?.(items);
    return differenceFrom(client, sample).finally(() => items.drop());
  }

  const inTransaction = (work: (options: Document) => Promise<unknown>): Promise<unknown> =>
    client.withSession((session) => session.withTransaction(() => work({ session })));
  const many = (length: number): Document[] => Array.from({ length }, (_, _id) => ({ _id, n: 0 }));
  const removeAll: Change = (items) => items.deleteMany({});

  // biome-ignore format: one case a line
  test.each<[string, Change, Change, string]>([
    ['a lost insert', (c) => c.insertMany(many(50) as never), (c) => c.deleteOne({ _id: 7 } as never), 'is missing'],
    ['a lost insert without retries', (c) => c.db.command({ insert: c.collectionName, documents: many(50) }), (c) => c.deleteOne({ _id: 7 } as never), 'is missing'],
    ['a lost delete', (c) => c.insertMany(many(50) as never).then(() => removeAll(c)), (c) => c.insertOne({ _id: 7 }), 'was deleted in the source'],
    ['a lost $inc', (c) => c.insertOne({ _id: 1, a: { n: 1 }, pad: 'x'.repeat(99) }).then(() => c.updateOne({}, { $inc: { 'a.n': 1 } })), (c) => c.updateOne({}, { $set: { 'a.n': 1 } }), 'has other values'],
    ['a lost $push', (c) => c.insertOne({ _id: 1, a: [1], pad: 'x'.repeat(99) }).then(() => c.updateOne({}, { $push: { a: 2 } } as never)), (c) => c.updateOne({}, { $pop: { a: 1 } } as never), 'has other values'],
    ['a lost $unset', (c) => c.insertOne({ _id: 1, a: 1, b: 1 }).then(() => c.updateOne({}, { $unset: { a: 1 } })), (c) => c.updateOne({}, { $set: { a: 1 } }), 'has other values'],
    ['a lost transaction', (c) => inTransaction((options) => c.insertOne({ _id: { a: 1 } }, options)), removeAll, 'is missing'],
  ])('%s is noticed', async (_, source, damage, text) => {
    expect(await compare({}, source, damage)).toContain(text);
  });

  const old = { _id: new Date(), at: new Date() };
  // biome-ignore format: one case a line
  test.each<[string, Document, Change, Change?]>([
    ['expiry by an index', {}, (c) => c.insertOne(old).then(() => c.createIndex({ at: 1 }, { expireAfterSeconds: 3600 })), removeAll],
    ['expiry of a clustered collection', { clusteredIndex: { key: { _id: 1 }, unique: true }, expireAfterSeconds: 1e9 }, (c) => c.insertOne(old), removeAll],
    ['the limit of a capped collection', { capped: true, size: 4096, max: 1 }, (c) => c.insertOne({ _id: 1 }), (c) => c.insertOne({ _id: 2 })],
    ['an _id that returns in another case', { collation: { locale: 'en', strength: 1 } }, async (c) => [await c.insertOne({ _id: 'a' }), await c.deleteOne({ _id: 'A' } as never), await c.insertOne({ _id: 'A' })]],
    ['an _id that returns with another type', {}, async (c) => [await c.insertOne({ _id: new Decimal128('1.0') }), await removeAll(c), await c.insertOne({ _id: new Double(1) })]],
    ['an _id whose type a replacement changes', {}, async (c) => [await c.insertOne({ _id: { n: Long.ONE } }), await c.replaceOne({}, { _id: { n: 1 } }), await removeAll(c)]],
    ['values of _id that round to one number', {}, async (c) => [await c.insertMany([1n, 2n].map((n) => ({ _id: Long.fromBigInt(2n ** 60n + n), n }))), await c.deleteOne({})]],
    ['an _id that JavaScript cannot represent', {}, (c) => c.db.aggregate([{ $documents: [{ _id: { $toDate: Long.MAX_VALUE } }] }, { $merge: c.collectionName }]).toArray()],
    ["a client's applyOps", { collation: { locale: 'en', strength: 1 } }, async (c) => [await c.insertOne({ _id: 'a' }), await client.db('admin').command({ applyOps: [{ op: 'd', ns: c.namespace, o: { _id: 'A' } }] })]],
  ])('%s raises no alarm', async (_, options, source, afterwards) => {
    expect(await compare(options, source, afterwards)).toBeNull();
  });

  test('no operation of the comparison workload raises an alarm', async () => {
    // MongoDB 6.0.16 crashes when these are applied to a view.
    const operations = Object.entries(OPERATIONS).filter(
      ([name]) => version !== MONGODB_6 || !name.startsWith('collMod capped'),
    );
    const differences: unknown[] = [];
    const check = async (): Promise<unknown> =>
      differences.push(await differenceFrom(client, await sampleOf(client)));
    await new Workload(client, SEED, Object.fromEntries(operations)).round((done) =>
      done % 40 === 0 ? check() : undefined,
    );
    await check();
    expect(differences.filter(Boolean)).toEqual([]);
    expect((await sampleOf(client)).documents.length).toBeGreaterThan(500);
  });
});
