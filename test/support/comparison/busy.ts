/**
 * The busy fixture: the seeded workload, with writes that reuse `_id` values and unique keys, and with documents of the largest
 * size. It never pauses for a backup, so the expected state of a time is read from the source's own history.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { BSON, type Document, Double, Long, type MongoClient, type Timestamp } from 'mongodb';
import { MIB } from '../../../src/base/units.ts';
import { OPERATIONS, type Operation } from '../../../src/selftest/operations.ts';
import { type RecordedState, recordState } from '../../../src/selftest/state.ts';
import { CONCURRENT_WRITES, Workload } from '../../../src/selftest/workload.ts';
import { range } from '../restores.ts';

/** MongoDB refuses the largest documents with a small cache. */
export const BUSY_MEMBER = { resources: { memory: '4Gi' } };

const PAUSE = 60;

type Item = Document & { _id: NonNullable<unknown> };

/** Adds a field that brings the document to exactly 16 MiB. */
export const largest = <T extends Document>(document: T, field = 'filler'): T => ({
  ...document,
  [field]: 'x'.repeat(16 * MIB - BSON.calculateObjectSize({ ...document, [field]: '' })),
});

const reuseId: Operation = async (t) => {
  const deleted = await t.db.collection(t.name).findOneAndDelete({});
  await t.db.collection(t.name).insertOne(t.document({ _id: deleted?._id ?? t.fresh }));
};

/** Before 8.0, a capped collection cannot be read at an earlier time, so its expected state is unknown. */
async function dropCollectionsWithoutHistory(client: MongoClient): Promise<void> {
  if ((await client.db().admin().buildInfo())['versionArray'][0] >= 8) return;
  for (const db of [client.db('shop'), client.db('crm')])
    for await (const { name } of db.listCollections({ 'options.capped': true }))
      await db.dropCollection(name);
}

export class BusyWorkload {
  readonly #client: MongoClient;
  readonly #workload: Workload;
  #counter: number;

  private constructor(client: MongoClient, seed: number) {
    this.#client = client;
    this.#workload = new Workload(client, seed);
    this.#counter = 1_000 + seed;
  }

  /** Replaces the workload's databases. The catalog does not change afterwards. The client needs all privileges. */
  static async create(client: MongoClient, seed: number, primaryShard?: string): Promise<BusyWorkload> {
    const busy = new BusyWorkload(client, seed);
    for (const name of ['shop', 'crm', 'busy']) {
      await client.db(name).dropDatabase();
      if (primaryShard) await client.db('admin').command({ enableSharding: name, primaryShard });
    }
    await busy.#workload.round(undefined, {});
    await dropCollectionsWithoutHistory(client);
    await client.db('shop').createCollection('report');
    const db = client.db('busy');
    const cache = await db.createCollection<Item>('cache', {
      ...(seed % 2 === 0 && { collation: { locale: 'en', strength: 1 } }),
    });
    for (const name of ['cache', 'large'])
      await db.collection(name).createIndex({ key: 1 }, { unique: true });
    // A scan needs several batches, between which the first documents move to the end.
    await cache.insertMany(range(600).map((n) => ({ _id: n % 2 ? n : `id${n}`, key: n })));
    await cache.insertOne(largest({ _id: 'largest', key: -1 }));
    await db.collection<Item>('large').insertOne({ _id: 0, key: 0 });
    return busy;
  }

  /** Writes until `work` ends. */
  async during<T>(work: Promise<T>): Promise<T> {
    const ended = new AbortController();
    const repeat = async (write: () => Promise<unknown>, first: number, growth = 1): Promise<void> => {
      for (let pause = first; !ended.signal.aborted; pause *= growth) {
        await write();
        await sleep(pause, undefined, ended).catch(() => {});
      }
    };
    const operations = { ...CONCURRENT_WRITES, transaction: OPERATIONS['transaction']!, reuseId };
    const [result] = await Promise.all([
      this.#workload.writeDuring(work, 4 * PAUSE, operations),
      repeat(() => this.#reuse(), PAUSE),
      // Otherwise a slow machine, on which the backup lasts longer, also has many more of these to replay.
      repeat(() => this.#writeLargest(), 60 * PAUSE, 2),
      work.finally(() => ended.abort()),
    ]).finally(() => ended.abort());
    return result;
  }

  /** The first two documents swap their unique keys. One of them returns with an equal `_id`, in another type or case. */
  async #reuse(): Promise<void> {
    const cache = this.#client
      .db('busy')
      .collection<Item>('cache', { writeConcern: { w: 1 }, readConcern: { level: 'local' } });
    const options = { limit: 2, hint: { $natural: 1 } };
    const [first, second] = await cache.find({ key: { $gte: 0 } }, options).toArray();
    if (!first || !second) throw new Error('the cache is empty');
    const _id =
      typeof first._id === 'string'
        ? String(first._id).toUpperCase()
        : [first._id, new Double(Number(first._id)), new Long(Number(first._id))][this.#counter++ % 3]!;
    await cache.deleteOne({ key: first['key'] });
    await cache.updateOne({ key: second['key'] }, { $set: { key: first['key'] } });
    await cache.insertOne({ _id, key: second['key'] });
  }

  /** By an insert, a replacement, an update or a transaction. Another document then takes its unique key. */
  async #writeLargest(): Promise<void> {
    const large = this.#client.db('busy').collection<Item>('large');
    const n = this.#counter++;
    const { _id, ...fields } = largest({ _id: 0, key: n }, `f${n}`);
    const filter: Document = { _id };
    await large.replaceOne(filter, { key: n });
    await [
      () => large.deleteOne(filter).then(() => large.insertOne({ _id, ...fields })),
      () => large.replaceOne(filter, fields),
      () => large.updateOne(filter, { $set: fields }),
      () =>
        this.#client.withSession((session) =>
          session.withTransaction(() => large.replaceOne(filter, fields, { session })),
        ),
    ][n % 4]!();
    await large.updateOne(filter, { $set: { key: -n } });
    await large.insertOne({ _id: n, key: n });
  }

  /** The server keeps five minutes of history. */
  stateAt(snapshotTime: Timestamp): Promise<RecordedState> {
    return this.#client.withSession({ snapshot: true }, (session) =>
      recordState(this.#client, Object.assign(session, { snapshotTime })),
    );
  }
}
