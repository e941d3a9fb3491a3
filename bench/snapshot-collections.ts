/** The outage of a snapshot restore with BELAY_BENCH_COLLECTIONS (5000) collections against a restart, and a drill of it. */
import type { MongoClient } from 'mongodb';
import { MINUTE, type Millis } from '../src/base/units.ts';
import { MajorityWriter } from '../src/selftest/writer.ts';
import { Backups } from '../test/support/backups.ts';
import { Database } from '../test/support/database.ts';
import { range, restore } from '../test/support/restores.ts';
import { snapshotPolicy, startWithPassword } from '../test/support/snapshotRestores.ts';
import { ONE_MEMBER, VERSION } from './build.part.ts';
import { type BenchResult, compared, load, measured } from './lib.ts';
import { note } from './snapshot.part.ts';

export const name = 'snapshot-collections';

const COLLECTIONS = Number(process.env['BELAY_BENCH_COLLECTIONS'] ?? 5000);
const DATABASES = 10;

const fill = (client: MongoClient): Promise<unknown> =>
  Promise.all(
    range(DATABASES).map(async (db) => {
      for (let n = db; n < COLLECTIONS; n += DATABASES)
        await client
          .db(`tenant${db}`)
          .collection(`c${n}`)
          .insertOne({ n }, { writeConcern: { w: 1 } });
    }),
  );

async function countCollections(client: MongoClient): Promise<number> {
  return (await Promise.all(range(DATABASES).map((db) => client.db(`tenant${db}`).collections()))).flat()
    .length;
}

/** The longest time without an acknowledged write, and when each step began. */
async function outageOf(
  database: Database,
  work: () => Promise<unknown>,
): Promise<{ readonly millis: Millis; readonly steps: string }> {
  await database.command({ fsync: 1 });
  const writer = await MajorityWriter.start(await database.stack.connect('big', 'big-app'), 50, {
    bursts: false,
  });
  try {
    const startedAt = Date.now();
    await work();
    await writer.proceeds();
    const { longestGapMillis: millis } = await writer.stop();
    const steps = (await database.journal())
      .flatMap(({ step, at }) => (at < startedAt ? [] : `${step}@${at - startedAt}`))
      .join(' ');
    note(`an outage of ${millis} ms: ${steps}`);
    return { millis, steps };
  } finally {
    await writer.close();
  }
}

export async function* run(): AsyncGenerator<BenchResult> {
  const stack = await startWithPassword();
  stack.patience = 60 * MINUTE;
  try {
    const database = await Database.create(stack, 'big', { ...ONE_MEMBER, ...snapshotPolicy('disk', false) });
    await database.withClient(fill, 'databaseAdmin');
    note(`created ${COLLECTIONS} collections`);
    await new Backups(database).take('all', { type: 'snapshot' });
    note('took the snapshot');
    await database.withClient((client) => client.db('tenant0').dropCollection('c0'), 'databaseAdmin');
    const restarted = await outageOf(database, () => database.operate({ type: 'Restart' }));
    const restored = await outageOf(database, () => restore(database, 'back', { backup: 'all' }));
    const collections = await database.withClient(countCollections, 'databaseAdmin');
    if (collections !== COLLECTIONS) throw new Error(`restored ${collections} of ${COLLECTIONS} collections`);
    yield compared(
      `${name}: outage of a restore, against a restart`,
      restored.millis,
      'ms',
      restarted.millis,
      {
        ratioAtMost: 1.5,
        detail: { collections, version: VERSION, steps: restored.steps, load: load() },
      },
    );
    const started = performance.now();
    const result = (await stack.run('backup', 'drill', 'big')).trim().split('\n').at(-1);
    yield measured(`${name}: drill`, performance.now() - started, 'ms', { detail: { result, load: load() } });
  } finally {
    await stack.stop();
  }
}
