/**
 * Snapshots of one member on the machine's own filesystem, as a client sees them that updates random documents of the
 * largest collection. It has BELAY_BENCH_MEGABYTES (2048) of documents, and a tenth of them before.
 */
import { randomBytes, randomInt } from 'node:crypto';
import type { Collection, MongoClient } from 'mongodb';
import { usedBytes } from '../src/agent/core/host/space.ts';
import { MIB, MINUTE, type Millis, SECOND } from '../src/base/units.ts';
import { Backups } from '../test/support/backups.ts';
import { Database } from '../test/support/database.ts';
import { dataDirectoryOf } from '../test/support/hosts.ts';
import { PBM_SCHEDULES } from '../test/support/pbmSchedules.ts';
import { startWithPassword } from '../test/support/snapshotRestores.ts';
import { suspendHold } from '../test/support/snapshots.ts';
import { kill } from '../test/support/stack.ts';
import { ONE_MEMBER } from './build.part.ts';
import { type BenchResult, compared, cpuMillisWithChildren, load, median, quantile, sleep } from './lib.ts';
import { MEGABYTES, MONGOD, note, type Order } from './snapshot.part.ts';

export const name = 'snapshot-online';

const DOCUMENT_BYTES = 16_384;
const DOCUMENTS = (MEGABYTES * MIB) / DOCUMENT_BYTES;
const COLLECTIONS = Number(process.env['BELAY_BENCH_COLLECTIONS'] ?? 5000);
const BATCH = 256;
const SAMPLES = 3;
const WRITE_PAUSE: Millis = 20;
const UPDATES_BEFORE_CRASH = 200 * BATCH;

/** `pause` is the longest write, and `cpu` is that of the agent with restic. */
type Sample = Readonly<Record<'pause' | 'p99' | 'rate' | 'cpu', number>>;

const policy = (snapshotMethod: string): object => ({
  storage: 'disk',
  schedules: PBM_SCHEDULES,
  snapshotMethod,
  proof: { enabled: false },
});

class Trial {
  readonly #database: Database;
  readonly #backups: Backups;
  readonly #orders: Collection<Order>;
  #count = 0;
  #taken = 0;

  constructor(database: Database, client: MongoClient) {
    this.#database = database;
    this.#backups = new Backups(database);
    this.#orders = client.db('shop').collection<Order>('orders', { writeConcern: { w: 'majority' } });
  }

  /** Also uploads the documents, so that the next snapshot is a routine one. */
  async fillTo(documents: number): Promise<void> {
    while (this.#count < documents) {
      await this.#orders.insertMany(
        Array.from({ length: BATCH }, () => ({ _id: this.#count++, payload: randomBytes(DOCUMENT_BYTES) })),
      );
      // The oplog is truncated only up to the last checkpoint, and would otherwise double the size of the files.
      if (this.#count % (64 * BATCH) === 0) await this.#database.command({ fsync: 1 });
    }
    await this.snapshots('Online', 1);
  }

  #update(): { readonly filter: { _id: number }; readonly update: object } {
    return { filter: { _id: randomInt(this.#count) }, update: { $inc: { version: 1 } } };
  }

  async during(work: () => Promise<unknown>): Promise<Sample> {
    const agent = this.#database.stack.agents.get('local')?.pid ?? 0;
    const [times, cpu, began] = [[] as Millis[], cpuMillisWithChildren(agent), performance.now()];
    let isRunning = true;
    const write = async (): Promise<void> => {
      for (; isRunning; await sleep(WRITE_PAUSE)) {
        const sent = performance.now();
        await this.#orders.bulkWrite([{ updateOne: this.#update() }]);
        times.push(performance.now() - sent);
      }
    };
    await Promise.all([work().finally(() => (isRunning = false)), write()]);
    const rate = (times.length * SECOND) / (performance.now() - began);
    const sample = {
      pause: Math.max(...times),
      p99: quantile(times, 0.99),
      rate,
      cpu: cpuMillisWithChildren(agent) - cpu,
    };
    note(JSON.stringify({ ...sample, load: load() }));
    return sample;
  }

  /** Returns the median of each figure. */
  async snapshots(method: 'Online' | 'Locked', count: number): Promise<Sample> {
    await this.#database.change({ backup: policy(method) });
    const take = async (): Promise<void> => {
      const { snapshot } = await this.#backups.take(`snapshot-${this.#taken++}`, { type: 'snapshot' });
      if (snapshot?.method !== (method === 'Online' ? 'online' : 'twoPass'))
        throw new Error(`not ${method}: ${JSON.stringify(snapshot)}`);
      note(`${method}, ${this.#count} documents: ${snapshot.lockedMillis} ms under lock`);
    };
    const samples: Sample[] = [];
    while (samples.length < count) samples.push(await this.during(take));
    const of = (key: keyof Sample): number => median(samples.map((sample) => sample[key]));
    return { pause: of('pause'), p99: of('p99'), rate: of('rate'), cpu: of('cpu') };
  }

  /** The time from killing mongod until it takes a write. */
  async #crash(): Promise<Millis> {
    const began = performance.now();
    kill(this.#database.stack.mongods()[0] ?? Number.NaN);
    await this.#database.stack.until(
      () => this.#orders.bulkWrite([{ updateOne: this.#update() }]).then(Boolean, () => false),
      'a write',
    );
    return performance.now() - began;
  }

  async crashInPause(): Promise<readonly BenchResult[]> {
    const { stack } = this.#database;
    const usual = await this.#crash();
    await this.#database.ready();
    const path = dataDirectoryOf(stack.mongods()[0] ?? 0);
    await this.#backups.request('paused', { type: 'snapshot' });
    const pass = await suspendHold(stack);
    const before = await usedBytes(path);
    for (let done = 0; done < UPDATES_BEFORE_CRASH; done += BATCH)
      await this.#orders.bulkWrite(Array.from({ length: BATCH }, () => ({ updateOne: this.#update() })));
    const after = await usedBytes(path);
    const paused = await this.#crash();
    await this.#backups.cancel('paused');
    kill(pass, 'SIGCONT');
    await this.#backups.finished('paused');
    note(JSON.stringify({ before, after, usual, paused }));
    const updates = `${UPDATES_BEFORE_CRASH} updates in a pause`;
    return [
      compared(`files after ${updates}`, after / MIB, 'MiB', before / MIB),
      compared(`crash recovery after ${updates}, against none`, paused, 'ms', usual),
    ];
  }
}

async function measure(database: Database, client: MongoClient): Promise<readonly BenchResult[]> {
  const trial = new Trial(database, client);
  await trial.fillTo(DOCUMENTS / 10);
  const small = await trial.snapshots('Online', SAMPLES);
  const crash = await trial.crashInPause();
  await trial.fillTo(DOCUMENTS);
  const idle = await trial.during(() => sleep(10 * SECOND));
  const online = await trial.snapshots('Online', SAMPLES);
  const locked = await trial.snapshots('Locked', 1);
  for (let n = 0; n < COLLECTIONS; n++)
    await client
      .db('many')
      .collection(`c${n}`)
      .insertOne({}, { writeConcern: { w: 1 } });
  await database.command({ fsync: 1 });
  const many = await trial.snapshots('Online', 1);
  const detail = { megabytes: MEGABYTES, load: load() };
  return [
    compared('longest pause, against two passes', online.pause, 'ms', locked.pause, {
      ratioAtMost: 0.03,
      detail,
    }),
    compared('the same, against a tenth of the data', online.pause, 'ms', small.pause, { ratioAtMost: 1.5 }),
    compared('CPU, against two passes', online.cpu, 'ms', locked.cpu),
    compared('throughput, against no snapshot', online.rate, 'writes/s', idle.rate),
    compared('p99, against no snapshot', online.p99, 'ms', idle.p99),
    compared(`longest pause with ${COLLECTIONS} collections`, many.pause, 'ms', online.pause),
    ...crash,
  ];
}

export async function run(): Promise<readonly BenchResult[]> {
  const stack = await startWithPassword();
  stack.patience = 20 * MINUTE;
  try {
    const database = await Database.create(stack, 'big', {
      ...ONE_MEMBER,
      backup: policy('Online'),
      ...MONGOD,
    });
    return await database.withClient((client) => measure(database, client));
  } finally {
    await stack.stop();
  }
}
