/**
 * How long a snapshot holds one member, and what it costs, against the previous release on the same data. The member has
 * BELAY_BENCH_MEGABYTES (1024) of 1 KiB documents on the machine's own filesystem, and gets 200 scattered updates a second.
 */
import { randomBytes } from 'node:crypto';
import type { Collection, MongoClient } from 'mongodb';
import { KIB, MIB, MINUTE, type Millis, SECOND } from '../src/base/units.ts';
import { applyS3Storage, Backups } from '../test/support/backups.ts';
import { Database } from '../test/support/database.ts';
import { installRelease } from '../test/support/release.ts';
import { resticEnvironment } from '../test/support/restic.ts';
import { startS3 } from '../test/support/s3.ts';
import { type SlowBucket, serveSlowBucket } from '../test/support/slowBucket.ts';
import { applyPassword, ENCRYPTION, SNAPSHOT } from '../test/support/snapshots.ts';
import { Stack } from '../test/support/stack.ts';
import { ONE_MEMBER } from './build.part.ts';
import { type BenchResult, compared, cpuMillisWithChildren, load, measured, sleep } from './lib.ts';
import { randomUpdate, underUpdates, type Writes } from './scatteredUpdates.part.ts';
import { MONGOD, note, type Order } from './snapshot.part.ts';

export const name = 'snapshot-hold';

const MEGABYTES = Number(process.env['BELAY_BENCH_MEGABYTES'] ?? 1024);
const DOCUMENTS = (MEGABYTES * MIB) / KIB;
const BATCH = 4096;
const SLOW_LINK = 5_000_000;
const BURST_MEBIBYTES = 5 * 1024;
const BURST_DOCUMENT = 4;

type Method = 'Locked' | 'Online';

/** `cpu` is that of the agent with restic. */
type Sample = Writes & { readonly hold: Millis; readonly cpu: Millis; readonly load: number };

const policy = (snapshotMethod: Method): object => ({
  storage: 'bucket',
  recoveryWindow: '14d',
  schedules: [{ name: 'rare', cron: '0 0 29 2 *', type: 'snapshot' }],
  snapshotMethod,
  proof: { enabled: false },
});

class Trial {
  readonly #database: Database;
  readonly #backups: Backups;
  readonly #bucket: SlowBucket;
  readonly #client: MongoClient;
  readonly #admin: MongoClient;
  readonly #orders: Collection<Order>;
  #taken = 0;

  constructor(database: Database, client: MongoClient, admin: MongoClient, bucket: SlowBucket) {
    this.#database = database;
    this.#backups = new Backups(database);
    this.#bucket = bucket;
    this.#client = client;
    this.#admin = admin;
    this.#orders = client.db('shop').collection<Order>('orders', { writeConcern: { w: 'majority' } });
  }

  /** Also uploads the documents, so that each measured snapshot is a routine one. */
  async fill(): Promise<void> {
    for (let first = 0; first < DOCUMENTS; first += BATCH) {
      const text = randomBytes(BATCH * 490).toString('hex');
      const orderAt = (i: number): Order => ({ _id: first + i, text: text.slice(i * 980, (i + 1) * 980) });
      await this.#orders.insertMany(Array.from({ length: BATCH }, (_, i) => orderAt(i)));
    }
    await this.#age();
    await this.#database.change({ backup: policy('Locked') });
    await this.#backups.untilSummary(({ lastSuccessful }) => lastSuccessful !== undefined);
  }

  /** The changes of a day: two in a hundred documents. */
  async #age(): Promise<void> {
    await this.#orders.bulkWrite(
      Array.from({ length: Math.floor(DOCUMENTS / 50) }, () => ({ updateOne: randomUpdate(DOCUMENTS) })),
    );
    await this.#database.command({ fsync: 1 });
  }

  async underUpdates(work: () => Promise<unknown>): Promise<Writes> {
    const { connectionString, caPem } = await this.#database.login('big-app');
    return underUpdates({ connectionString, caPem, documents: DOCUMENTS }, work);
  }

  /** The pause of checkpoints is observed from outside, because the previous release does not report it. */
  async #untilFinished(backup: string): Promise<Millis> {
    let [paused, isFinished] = [0, false];
    const finished = this.#backups.finished(backup).finally(() => (isFinished = true));
    for (let at = performance.now(); !isFinished; at = performance.now()) {
      await sleep(SECOND / 4);
      const { syncdelay } = await this.#admin.db('admin').command({ getParameter: 1, syncdelay: 1 });
      if (syncdelay === 0) paused += performance.now() - at;
    }
    const { state, message, snapshot } = await finished;
    note(JSON.stringify({ state, message, ...snapshot, id: undefined, path: undefined }));
    if (snapshot === undefined) throw new Error(`${backup}: ${message}`);
    return snapshot.method === 'online' ? paused : snapshot.lockedMillis;
  }

  async snapshot(method: Method, rate: number, meanwhile = async (): Promise<void> => {}): Promise<Sample> {
    await this.#database.change({ backup: policy(method) });
    await this.#age();
    const backup = `snapshot-${this.#taken++}`;
    const agent = this.#database.stack.agents.get('local')?.pid ?? 0;
    const before = cpuMillisWithChildren(agent);
    let hold = 0;
    this.#bucket.rate = rate;
    const writes = await this.underUpdates(async () => {
      await this.#backups.request(backup, SNAPSHOT);
      // The rest of the upload has no effect on the hold.
      const freeLink = this.#backups
        .until(
          backup,
          ({ message = '', finishedAt }) =>
            finishedAt !== undefined || /uploading the (copy|spool)/.test(message),
        )
        .then(() => (this.#bucket.rate = Number.POSITIVE_INFINITY));
      [hold] = await Promise.all([this.#untilFinished(backup), freeLink, meanwhile()]);
    });
    const sample = { ...writes, hold, cpu: cpuMillisWithChildren(agent) - before, load: load() };
    note(`${method} at ${rate} B/s: ${JSON.stringify(sample)}`);
    return sample;
  }

  /** A batch job whose documents take little room on disk. */
  async burst(): Promise<void> {
    await new Promise((resolve) => {
      this.#bucket.onPack = () => resolve(null);
    });
    // The upload outlasts the job.
    this.#bucket.rate = SLOW_LINK / 10;
    const filler = this.#client.db('shop').collection<Order>('filler');
    for (let n = 0; n < BURST_MEBIBYTES / BURST_DOCUMENT; n++)
      await filler.replaceOne(
        { _id: 0 },
        { text: String(n % 10).repeat(BURST_DOCUMENT * MIB) },
        { upsert: true },
      );
    this.#bucket.rate = SLOW_LINK;
    const { status } = (await this.#database.stack.object('backups', `snapshot-${this.#taken - 1}`)) ?? {};
    note(`after the burst: ${status?.message}`);
  }
}

async function* measure(database: Database, trial: Trial): AsyncGenerator<BenchResult> {
  const free = Number.POSITIVE_INFINITY;
  await trial.fill();
  const oldSlow = {
    Locked: await trial.snapshot('Locked', SLOW_LINK),
    Online: await trial.snapshot('Online', SLOW_LINK),
  };
  // New files append their changed pages, and only aged ones scatter them, which triples a snapshot's work.
  const oldFree = await trial.snapshot('Locked', free);
  await database.stack.upgrade();
  for (const method of ['Locked', 'Online'] as const) {
    const idle = await trial.underUpdates(() => sleep(30 * SECOND));
    const fast = await trial.snapshot(method, free);
    const detail = { megabytes: MEGABYTES, load: fast.load };
    yield compared(`${method}: CPU, against two passes of 0.7.0`, fast.cpu, 'ms', oldFree.cpu, {
      ratioAtMost: 1.3,
      detail,
    });
    yield compared(`${method}: p99, against no snapshot`, fast.p99, 'ms', idle.p99, {
      ratioAtMost: 1.5,
      detail,
    });
    const { hold, load } = await trial.snapshot(method, SLOW_LINK);
    yield compared(`${method}: hold at 5 MB/s, against 0.7.0`, hold, 'ms', oldSlow[method].hold, {
      ratioAtMost: 0.2,
      detail: { load },
    });
  }
  const { longest, load } = await trial.snapshot('Online', SLOW_LINK, () => trial.burst());
  yield measured('longest write, with 5 GiB of writes during the upload', longest, 'ms', {
    below: 2000,
    detail: { load },
  });
}

export async function* run(): AsyncGenerator<BenchResult> {
  const s3 = await startS3();
  const bucket = await serveSlowBucket(s3.endpointUrl);
  const stack = await Stack.start({
    executable: await installRelease('0.7.0'),
    env: await resticEnvironment(),
  });
  stack.patience = 60 * MINUTE;
  try {
    await applyPassword(stack);
    await applyS3Storage(stack, { ...s3, endpointUrl: bucket.endpointUrl }, 'bucket', ENCRYPTION);
    const database = await Database.create(stack, 'big', { ...ONE_MEMBER, ...MONGOD });
    await using client = await stack.connect('big', 'big-app');
    await using admin = await stack.connect('big', 'clusterAdmin');
    yield* measure(database, new Trial(database, client, admin, bucket));
  } finally {
    await stack.stop();
    bucket.close();
    await s3.close();
  }
}
