/**
 * One member with BELAY_BENCH_MEGABYTES (2048) of documents, under 1,000 writes a second, with a bucket behind TLS: two snapshots,
 * a proof, and a point-in-time restore that must equal the client's record. Belay's predictions are the baselines.
 */
import { randomBytes, randomInt } from 'node:crypto';
import type { Collection, MongoClient } from 'mongodb';
import { MIB, MINUTE, type Millis, SECOND } from '../src/base/units.ts';
import { restoreMillisAt } from '../src/model/display/predictionText.ts';
import type { Prediction } from '../src/model/kinds/prediction.ts';
import { startWithoutPbm } from '../test/support/archive.ts';
import { applyS3Storage, Backups } from '../test/support/backups.ts';
import { Database } from '../test/support/database.ts';
import { restore } from '../test/support/restores.ts';
import { startS3 } from '../test/support/s3.ts';
import { nextBackup } from '../test/support/snapshotRestores.ts';
import { ENCRYPTION, SNAPSHOT } from '../test/support/snapshots.ts';
import { VERSION } from './build.part.ts';
import { type BenchResult, compared, load, sleep } from './lib.ts';
import { MEGABYTES, MONGOD, nextSecond, note } from './snapshot.part.ts';

export const name = 'largest';

const DOCUMENT_BYTES = 8192;
const DOCUMENTS = (MEGABYTES * MIB) / DOCUMENT_BYTES;
/** The rest of a document is constant, so it compresses about as well as typical data. */
const RANDOM_BYTES = 2730;
const LOAD_BATCH = 1024;
/** The client sends its writes in batches, so that it takes little of the CPU. */
const TICK: Millis = 100;
const [INSERTS, UPDATES] = [90, 10];
const WITHIN_TWICE = { ratioAtLeast: 0.5, ratioAtMost: 2 };

interface Order {
  readonly _id: number;
  readonly version?: number;
  readonly at?: Date;
}

async function fill(orders: Collection<Order>): Promise<void> {
  const filler = Buffer.alloc(DOCUMENT_BYTES - RANDOM_BYTES);
  for (let first = 0; first < DOCUMENTS; first += LOAD_BATCH) {
    const random = randomBytes(LOAD_BATCH * RANDOM_BYTES);
    const batch = Array.from({ length: Math.min(LOAD_BATCH, DOCUMENTS - first) }, (_, n) => ({
      _id: first + n,
      payload: random.subarray(n * RANDOM_BYTES, (n + 1) * RANDOM_BYTES),
      filler,
    }));
    await orders.insertMany(batch, { writeConcern: { w: 1 } });
  }
}

/** Appends small documents and updates random large ones, and records what was acknowledged. */
class Client {
  readonly #orders: Collection<Order>;
  readonly #versions = new Map<number, number>();
  #count = DOCUMENTS;
  longestWait: Millis = 0;
  writesPerSecond = 0;

  constructor(orders: Collection<Order>) {
    this.#orders = orders;
  }

  async writeDuring<T>(work: () => Promise<T>): Promise<T> {
    let isRunning = true;
    const write = async (): Promise<void> => {
      const began = performance.now();
      let ticks = 0;
      for (; isRunning; await sleep(Math.max(0, began + ++ticks * TICK - performance.now())))
        await this.#tick();
      this.writesPerSecond = (ticks * (INSERTS + UPDATES) * SECOND) / (performance.now() - began);
    };
    const [result] = await Promise.all([work().finally(() => (isRunning = false)), write()]);
    return result;
  }

  async #tick(): Promise<void> {
    const ids = Array.from({ length: UPDATES }, () => randomInt(DOCUMENTS));
    const sent = performance.now();
    await Promise.all([
      this.#orders.insertMany(
        Array.from({ length: INSERTS }, () => ({ _id: this.#count++, at: new Date() })),
      ),
      this.#orders.bulkWrite(
        ids.map((_id) => ({ updateOne: { filter: { _id }, update: { $inc: { version: 1 } } } })),
      ),
    ]);
    this.longestWait = Math.max(this.longestWait, performance.now() - sent);
    for (const id of ids) this.#versions.set(id, (this.#versions.get(id) ?? 0) + 1);
  }

  /** Reads every document, and throws unless they are those of the record. */
  async check(): Promise<void> {
    let [count, updated] = [0, 0];
    for await (const { _id, version } of this.#orders.find({}, { projection: { version: 1 } })) {
      if (_id >= this.#count || version !== this.#versions.get(_id))
        throw new Error(`document ${_id} has the version ${version}, which the client did not write`);
      count++;
      updated += Number(version !== undefined);
    }
    if (count !== this.#count) throw new Error(`${count} of ${this.#count} documents were restored`);
    note(`all ${count} documents match the record, ${updated} of them updated`);
  }
}

async function measure(database: Database, connection: MongoClient): Promise<readonly BenchResult[]> {
  const orders = connection.db('shop').collection<Order>('orders', { writeConcern: { w: 'majority' } });
  const [backups, client] = [new Backups(database), new Client(orders)];
  const predicted = async (from: string | undefined): Promise<Prediction> => {
    const { predictions } = await backups.untilSummary(
      ({ predictions }) =>
        predictions?.[0]?.restore.from === from && predictions?.[0]?.restore.countedUntil !== undefined,
    );
    return predictions![0]!;
  };
  const durationOf = ({ startedAt = '', finishedAt = '' }): Millis =>
    Date.parse(finishedAt) - Date.parse(startedAt);

  await fill(orders);
  note(`loaded ${DOCUMENTS} documents`);
  const { first, expected, second } = await client.writeDuring(async () => {
    await database.apply({ backup: { storage: 's3', schedules: [{ name: 'rare', cron: '0 0 1 1 *' }] } });
    const base = await nextBackup(database);
    const first = await backups.until(base, ({ proof }) => proof !== undefined);
    note(`first snapshot: ${durationOf(first)} ms, ${JSON.stringify([first.snapshot, first.proof])}`);
    if (first.proof?.state === 'Failed') throw new Error(first.proof.message);
    const expected = await predicted(first.restoreTo);
    const second = await backups.take('second', SNAPSHOT);
    note(`second snapshot: ${durationOf(second)} ms, ${JSON.stringify(second.snapshot)}`);
    await sleep(MINUTE);
    return { first, expected, second };
  });

  const time = nextSecond();
  await sleep(time + SECOND - Date.now());
  await orders.deleteMany({ _id: { $lt: 100 } });
  await backups.until('second', ({ restorableUntil = '' }) => Date.parse(restorableUntil) > time);
  const expectedRestore = restoreMillisAt(await predicted(second.restoreTo), time);
  note(
    (await database.stack.run('describe', 'mongodb', database.name)).match(/on s3: .*/g)?.join('; ') ?? '',
  );
  const began = performance.now();
  await restore(database, 'back', { backup: 'second', pointInTime: new Date(time).toISOString() });
  const restoreMillis = performance.now() - began;
  note(`restored in ${Math.round(restoreMillis)} ms`);
  await client.check();

  const detail = { megabytes: MEGABYTES, filesBytes: second.snapshot?.restoredBytes, load: load() };
  const options = { ...WITHIN_TWICE, detail };
  return [
    compared(
      'second snapshot, against its prediction',
      durationOf(second),
      'ms',
      expected.snapshotMillis,
      options,
    ),
    compared(
      'its hold, against its prediction',
      second.snapshot?.holdMillis ?? 0,
      'ms',
      expected.holdMillis,
      options,
    ),
    compared('point-in-time restore, against its prediction', restoreMillis, 'ms', expectedRestore, options),
    compared(
      'added by the second snapshot, against the first',
      second.sizeBytes ?? 0,
      'bytes',
      first.sizeBytes ?? 0,
    ),
    compared('longest write, against maxWriteStall', client.longestWait, 'ms', 5 * SECOND, {
      ratioAtMost: 1,
    }),
    compared('writes, against the intended rate', client.writesPerSecond, 'writes/s', 1000, {
      ratioAtLeast: 0.95,
    }),
  ];
}

export async function run(): Promise<readonly BenchResult[]> {
  const [s3, stack] = await Promise.all([startS3(), startWithoutPbm()]);
  stack.patience = 120 * MINUTE;
  try {
    await applyS3Storage(stack, s3, 's3', ENCRYPTION);
    const spec = {
      type: 'Standalone',
      version: VERSION,
      maintenance: { interruption: 'Allowed' },
      ...MONGOD,
    };
    const database = await Database.create(stack, 'big', spec);
    return await database.withClient((client) => measure(database, client));
  } finally {
    await stack.stop();
    await s3.close();
  }
}
