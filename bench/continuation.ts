/** The time from the first write after a restore until that write is restorable, with BELAY_BENCH_MEGABYTES (2048) and a tenth of them. */
import { randomBytes } from 'node:crypto';
import type { MongoClient } from 'mongodb';
import { MIB, MINUTE, type Millis } from '../src/base/units.ts';
import { startWithoutPbm } from '../test/support/archive.ts';
import { Backups } from '../test/support/backups.ts';
import { Database } from '../test/support/database.ts';
import { restore } from '../test/support/restores.ts';
import { nextBackup } from '../test/support/snapshotRestores.ts';
import type { Stack } from '../test/support/stack.ts';
import { ONE_MEMBER } from './build.part.ts';
import { type BenchResult, compared, load, median, sleep } from './lib.ts';
import { MEGABYTES, MONGOD, note } from './snapshot.part.ts';

export const name = 'continuation';

const DOCUMENT_BYTES = 16_384;
const ROUNDS = Number(process.env['BELAY_BENCH_ROUNDS'] ?? 3);

/** The restore removes the marker, so the first insert of it that succeeds is a write to the restored data. */
async function delayAfterRestore(
  db: Database,
  client: MongoClient,
  backup: string,
  round: number,
): Promise<Millis> {
  const mark = (): Promise<boolean> =>
    client
      .db('shop')
      .collection<{ _id: number }>('markers')
      .insertOne({ _id: 0 })
      .then(Boolean, () => false);
  await mark();
  const restored = restore(db, `${db.name}-${round}`, { backup, previousData: 'Discard' });
  while (!(await Promise.race([mark(), restored.then(mark)]))) await sleep(50);
  const writtenAt = Date.now();
  await new Backups(db).untilSummary(({ restorable }) =>
    restorable.some(({ from, to }) => Date.parse(from) <= writtenAt && Date.parse(to) > writtenAt),
  );
  const delay = Date.now() - writtenAt;
  note(`${db.name}: ${delay} ms`);
  await restored;
  return delay;
}

async function measure(stack: Stack, megabytes: number): Promise<Millis> {
  const db = await Database.create(stack, `size-${megabytes}`, { ...ONE_MEMBER, ...MONGOD });
  return db.withClient(async (client) => {
    for (let n = 0; n < megabytes; n++)
      await client
        .db('shop')
        .collection('orders')
        .insertMany(
          Array.from({ length: MIB / DOCUMENT_BYTES }, () => ({ payload: randomBytes(DOCUMENT_BYTES) })),
        );
    await db.change({
      backup: { storage: 'disk', recoveryWindow: '14d', snapshotMethod: 'Online', proof: { enabled: false } },
    });
    const backup = await nextBackup(db);
    const delays: Millis[] = [];
    while (delays.length < ROUNDS) delays.push(await delayAfterRestore(db, client, backup, delays.length));
    return median(delays);
  });
}

export async function run(): Promise<readonly BenchResult[]> {
  const stack = await startWithoutPbm();
  stack.patience = 20 * MINUTE;
  try {
    const small = await measure(stack, Math.round(MEGABYTES / 10));
    const large = await measure(stack, MEGABYTES);
    return [
      compared('first write to restorable, against a tenth of the data', large, 'ms', small, {
        ratioAtMost: 1.5,
        detail: { megabytes: MEGABYTES, load: load() },
      }),
    ];
  } finally {
    await stack.stop();
  }
}
