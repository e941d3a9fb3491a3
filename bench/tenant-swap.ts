/** How long the swap of a tenant with 20 collections and BELAY_BENCH_MEGABYTES (2048) pauses its writes, against a tenth of that size. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Collection, Db } from 'mongodb';
import { MIB, MINUTE, type Millis, SECOND } from '../src/base/units.ts';
import { startWithoutPbm, windowPolicy } from '../test/support/archive.ts';
import { Database } from '../test/support/database.ts';
import { range } from '../test/support/restores.ts';
import { nextBackup } from '../test/support/snapshotRestores.ts';
import type { Stack } from '../test/support/stack.ts';
import { ONE_MEMBER } from './build.part.ts';
import { fill, restore } from './collection-restore.ts';
import { type BenchResult, compared, load, median } from './lib.ts';
import { MEGABYTES, MONGOD, note } from './snapshot.part.ts';

export const name = 'tenant-swap';

const COLLECTIONS = 20;
/** Each undo swaps the same collections again, without a download. */
const UNDOS = 3;
const WRITE_INTERVAL: Millis = 20;
const TRANSACTION: Millis = 45 * SECOND;
const MEASUREMENTS = 500_000;

/** The longest time between two acknowledged writes to a collection during `work`. */
async function longestPause(
  collections: readonly Collection[],
  work: () => Promise<unknown>,
): Promise<Millis> {
  let [isWriting, longest] = [true, 0];
  const writers = collections.map(async (collection) => {
    for (let last = performance.now(); isWriting; await sleep(WRITE_INTERVAL)) {
      const isAcknowledged = await collection
        .insertOne({}, { writeConcern: { w: 1 } })
        .then(Boolean, () => false);
      longest = Math.max(longest, performance.now() - last);
      if (isAcknowledged) last = performance.now();
    }
  });
  await work().finally(() => {
    isWriting = false;
  });
  await Promise.all(writers);
  return Math.round(longest);
}

async function fillSeries(db: Db): Promise<void> {
  const series = await db.createCollection('series', {
    timeseries: { timeField: 'at', metaField: 'sensor' },
  });
  for (let done = 0; done < MEASUREMENTS; done += 10_000) {
    const measurement = (n: number): object => ({
      at: new Date(1e12 + (done + n) * 100),
      sensor: n % 10,
      value: Math.random(),
    });
    await series.insertMany(range(10_000).map(measurement));
  }
}

/** Keeps a transaction open on the collection from the moment at which `work` begins its last copy. */
async function withTransaction(collection: Collection, work: () => Promise<unknown>): Promise<void> {
  const { db } = collection;
  const lastCopies = async (): Promise<readonly string[]> =>
    (await db.listCollections({ name: new RegExp(`^belay\\..*\\.${COLLECTIONS - 1}$`) }).toArray()).map(
      ({ name }) => name,
    );
  const earlier = await lastCopies();
  const hold = db.client.withSession(async (session) => {
    while ((await lastCopies()).every((name) => earlier.includes(name))) await sleep(WRITE_INTERVAL);
    session.startTransaction();
    await collection.insertOne({}, { session });
    await sleep(TRANSACTION);
  });
  await Promise.all([work(), hold]);
}

interface Cost {
  readonly pauses: readonly Millis[];
  readonly undoSeconds: readonly number[];
  readonly otherTenant: readonly Millis[];
  readonly otherTenantWithTransaction?: Millis;
  readonly series?: string;
}

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const started = performance.now();
  await work();
  return Number(((performance.now() - started) / SECOND).toFixed(1));
}

/** Only the large tenant is also measured with a transaction and a time series. */
async function measure(stack: Stack, label: 'small' | 'large', megabytes: number): Promise<Cost> {
  const database = await Database.create(stack, label, { ...ONE_MEMBER, ...MONGOD });
  return database.withClient(async (client) => {
    const collections = range(COLLECTIONS).map((n) => client.db('tenant').collection(`c${n}`));
    for (const collection of collections) await fill(collection, megabytes / COLLECTIONS);
    if (label === 'large') await fillSeries(client.db('sensors'));
    await database.apply(windowPolicy('disk', { proof: { enabled: false } }));
    const backup = await nextBackup(database);
    note(await restore(database, `${label}-0`, { backup, namespaces: ['tenant.*'], replace: true }));
    const [pauses, otherTenant, undoSeconds] = [[] as Millis[], [] as Millis[], [] as number[]];
    const other = [client.db('other').collection('c')];
    const undo = (round: number) => async (): Promise<unknown> =>
      undoSeconds.push(
        await secondsOf(() => restore(database, `${label}-${round + 1}`, { undo: `${label}-${round}` })),
      );
    for (const round of range(UNDOS))
      otherTenant.push(
        await longestPause(other, async () => pauses.push(await longestPause(collections, undo(round)))),
      );
    note(`${megabytes} MiB: pauses of ${pauses} ms, in undos of ${undoSeconds} s`);
    if (label === 'small') return { pauses, undoSeconds, otherTenant };
    const otherTenantWithTransaction = await longestPause(other, () =>
      withTransaction(collections[COLLECTIONS / 2]!, undo(UNDOS)),
    );
    note(`another tenant: ${otherTenant} ms, and ${otherTenantWithTransaction} ms with a transaction`);
    await restore(database, `${label}-series`, { backup, namespaces: ['sensors.*'], replace: true });
    const { size } = await client.db('sensors').command({ collStats: 'series' });
    const seconds = await secondsOf(() =>
      restore(database, `${label}-series-undo`, { undo: `${label}-series` }),
    );
    const series = `${MEASUREMENTS} measurements in ${(size / MIB).toFixed(1)} MiB of buckets took ${seconds} s`;
    return { pauses, undoSeconds, otherTenant, otherTenantWithTransaction, series };
  }, 'databaseAdmin');
}

export async function* run(): AsyncGenerator<BenchResult> {
  const stack = await startWithoutPbm();
  stack.patience = 20 * MINUTE;
  try {
    const small = await measure(stack, 'small', Math.round(MEGABYTES / 10.24));
    const large = await measure(stack, 'large', MEGABYTES);
    yield compared(
      `${name}: longest pause at ${MEGABYTES} MiB, against a tenth`,
      median(large.pauses),
      'ms',
      median(small.pauses),
      {
        ratioAtMost: 1.3,
        detail: {
          ...large,
          smallPauses: small.pauses,
          smallUndoSeconds: small.undoSeconds,
          load: load(),
        },
      },
    );
  } finally {
    await stack.stop();
  }
}
