/** Replays BELAY_BENCH_ENTRIES (1,000,000) small updates from the oplog archive, against the rate at which the primary took them. */
import { randomInt } from 'node:crypto';
import type { MongoClient } from 'mongodb';
import { MINUTE, SECOND } from '../src/base/units.ts';
import { startWithoutPbm, windowPolicy } from '../test/support/archive.ts';
import { Backups } from '../test/support/backups.ts';
import { nextSecond } from '../test/support/bank.ts';
import { untilSaved } from '../test/support/comparison/restores.ts';
import { Database } from '../test/support/database.ts';
import { ONE_MEMBER, restore } from '../test/support/restores.ts';
import { nextBackup } from '../test/support/snapshotRestores.ts';
import { VERSION } from './build.part.ts';
import { type BenchResult, compared, load } from './lib.ts';

export const name = 'replay';

const UPDATES = Number(process.env['BELAY_BENCH_ENTRIES'] ?? 1_000_000);
const DOCUMENTS = 100_000;
const BATCH = 1_000;
const WRITERS = 4;

async function rateOf(work: () => Promise<unknown>): Promise<number> {
  const started = performance.now();
  await work();
  return (UPDATES * SECOND) / (performance.now() - started);
}

async function measure(database: Database, client: MongoClient): Promise<BenchResult> {
  const counters = client.db('shop').collection<{ _id: number; n: number }>('counters');
  const contents = async (): Promise<string> => JSON.stringify(await counters.find().sort('_id').toArray());
  let left = UPDATES;
  const write = async (): Promise<void> => {
    while (left > 0) {
      const batch = Array.from({ length: Math.min(BATCH, left) }, () => ({
        updateOne: { filter: { _id: randomInt(DOCUMENTS) }, update: { $inc: { n: 1 } } },
      }));
      left -= batch.length;
      await counters.bulkWrite(batch, { ordered: false });
    }
  };
  await nextBackup(database);
  await counters.insertMany(Array.from({ length: DOCUMENTS }, (_, _id) => ({ _id, n: 0 })));
  await new Backups(database).take('base', { type: 'snapshot' });
  const taken = await rateOf(() => Promise.all(Array.from({ length: WRITERS }, write)));
  const [expected, pointInTime] = [await contents(), await nextSecond()];
  await counters.drop();
  await untilSaved(database, 'base', pointInTime);
  const replayed = await rateOf(() => restore(database, 'replay', { backup: 'base', pointInTime }));
  if ((await contents()) !== expected) throw new Error('the restored documents differ');
  return compared(`${name}: point-in-time restore to Ready`, replayed, 'updates/s', taken, {
    ratioAtLeast: 1.2,
    detail: { against: 'the primary', updates: UPDATES, load: load() },
  });
}

export async function* run(): AsyncGenerator<BenchResult> {
  const stack = await startWithoutPbm();
  stack.patience = 30 * MINUTE;
  try {
    const database = await Database.create(stack, 'big', {
      ...ONE_MEMBER,
      version: VERSION,
      maintenance: { interruption: 'Allowed' },
      ...windowPolicy('disk', { archiveInterval: '10s' }),
    });
    const client = await stack.connect('big', 'big-app');
    yield await measure(database, client).finally(() => client.close());
  } finally {
    await stack.stop();
  }
}
