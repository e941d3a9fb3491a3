/**
 * What backups with the default settings cost, against a nightly `mongodump | zstd -3` with the same oplog. One member holds
 * BELAY_BENCH_MEGABYTES (1024) of orders, of which 1 % change in a day, and a clock skips to each night. Each of BELAY_BENCH_WORKLOADS
 * runs for at least BELAY_BENCH_DAYS (1), and then until a night takes a snapshot.
 */
import { globSync, statSync, writeFileSync } from 'node:fs';
import type { Collection } from 'mongodb';
import { type Bytes, formatMoment, MIB, MINUTE, type Millis, SECOND } from '../src/base/units.ts';
import { Backups } from '../test/support/backups.ts';
import { Database } from '../test/support/database.ts';
import { Days } from '../test/support/days.ts';
import { installMongoTools } from '../test/support/migration/install.ts';
import { MONGODB_7 } from '../test/support/mongodb.ts';
import { clone } from '../test/support/restores.ts';
import { resticProcesses } from '../test/support/snapshots.ts';
import { type BenchResult, compared, cpuMillis, load, sleep } from './lib.ts';
import {
  agentCpu,
  DOCUMENTS,
  insertOrders,
  loadOrders,
  MEGABYTES,
  MONGOD,
  pipeline,
  updateOrders,
} from './orders.part.ts';
import { note, type Order } from './snapshot.part.ts';

export const name = 'month';

const [MONTH, WINDOW] = [30, 14];
const DAYS = Number(process.env['BELAY_BENCH_DAYS'] ?? 1);
const SPEC = { type: 'ReplicaSet', members: 1, version: MONGODB_7, ...MONGOD };
/** A day's writes come in this many parts, each followed by a checkpoint. In one part, they would make the files grow by a third. */
const PARTS = 10;
const WRITES = Math.round(DOCUMENTS / 100 / PARTS);
/** An agent without work uses less than this in two seconds. */
const QUIET_CPU: Millis = 150;
const RECENT = Math.round(DOCUMENTS / 20);

/** Each makes one part of a day's writes to `count` orders, and returns their new number. */
const WORKLOADS: Readonly<Record<string, (orders: Collection<Order>, count: number) => Promise<number>>> = {
  scattered: (orders, count) => updateOrders(orders, [0, count], WRITES).then(() => count),
  recent: (orders, count) => updateOrders(orders, [count - RECENT, count], WRITES).then(() => count),
  inserts: (orders, count) => insertOrders(orders, count, WRITES).then(() => count + WRITES),
};

/** What a day and its night have cost. */
interface Day {
  readonly kind: 'snapshot' | 'proof';
  /** The agent's CPU time during the writes, which is the archive's. */
  readonly dayCpu: Millis;
  /** That of the agent, its programs and the member. */
  readonly nightCpu: Millis;
  /** At night, which includes the merges of the day's oplog. */
  readonly uploaded: Readonly<Record<'restic' | 'oplog', Bytes>>;
  /** The oplog of the day, as it is stored. */
  readonly oplogBytes: Bytes;
  readonly storedBytes: Bytes;
  /** The end of the day's writes, and the snapshot from which that time is restored. */
  readonly target: { readonly pointInTime: string; readonly backup: string };
}

/** Counts each file that appears in the storage once. */
class Uploads {
  readonly #directory: string;
  readonly #seen = new Set<string>();
  readonly #timer = setInterval(() => this.scan(), 2 * SECOND).unref();
  #bytes = { restic: 0, oplog: 0 };

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Returns the size of the storage. */
  scan(): Bytes {
    let stored = 0;
    for (const file of globSync(`${this.#directory}/**/{restic/{data/*,index,snapshots}/*,*.zst.age}`)) {
      const size = file.endsWith('.tmp') ? 0 : (statSync(file, { throwIfNoEntry: false })?.size ?? 0);
      if (!this.#seen.has(file)) this.#bytes[file.includes('/restic/') ? 'restic' : 'oplog'] += size;
      this.#seen.add(file);
      stored += size;
    }
    return stored;
  }

  /** The bytes since the last call. */
  take(): Day['uploaded'] {
    this.scan();
    const bytes = this.#bytes;
    this.#bytes = { restic: 0, oplog: 0 };
    return bytes;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}

const sumOf = (days: readonly Day[], value: (day: Day) => number): number =>
  days.reduce((sum, day) => sum + value(day), 0);

class Trial {
  readonly #clock: Days;
  readonly #database: Database;
  readonly #backups: Backups;
  readonly #uploads: Uploads;
  #count = DOCUMENTS;
  /** What the first snapshot has stored for each order. */
  #wholeBytes: Bytes = 0;

  constructor(clock: Days, database: Database, uploads: Uploads) {
    this.#clock = clock;
    this.#database = database;
    this.#backups = new Backups(database);
    this.#uploads = uploads;
  }

  #withOrders<T>(work: (orders: Collection<Order>) => Promise<T>): Promise<T> {
    return this.#database.withClient((client) => work(client.db('shop').collection<Order>('orders')));
  }

  readonly #flush = (): Promise<unknown> => this.#database.command({ fsync: 1 });
  readonly #agentCpu = (): Millis => agentCpu(this.#clock.stack);

  async #memberCpu(): Promise<Millis> {
    return cpuMillis(this.#database.pidOf(await this.#database.member({})) ?? 0);
  }

  /** A read-back follows each proof, and a prune follows some. */
  async #untilQuiet(): Promise<void> {
    for (
      let cpu = Number.NEGATIVE_INFINITY;
      this.#agentCpu() - cpu > QUIET_CPU || resticProcesses(this.#clock.stack).length > 0;
    ) {
      cpu = this.#agentCpu();
      await sleep(2 * SECOND);
    }
  }

  async begin(): Promise<void> {
    await loadOrders(this.#database);
    // With the default interval, an idle archive would follow a jump of the clock only after the night had begun.
    await this.#database.change({ backup: { storage: 'disk', archiveInterval: '1s' } });
    await this.#backups.untilSummary(({ proof }) => proof?.state === 'Proven');
    await this.#untilQuiet();
    this.#wholeBytes = this.#uploads.take().restic / DOCUMENTS;
    note(`the first snapshot has stored ${Math.round((this.#wholeBytes * DOCUMENTS) / MIB)} MiB`);
  }

  async #day(workload: string): Promise<Day> {
    const began = this.#agentCpu();
    await this.#withOrders(async (orders) => {
      for (let part = 0; part < PARTS; part++) {
        this.#count = await WORKLOADS[workload]!(orders, this.#count);
        await this.#flush();
      }
    });
    const end = this.#clock.now + SECOND;
    const { lastSuccessful } = await this.#backups.untilSummary(
      ({ restorable }) => Date.parse(restorable.at(-1)?.to ?? '') > end,
    );
    const [dusk, member, oplogBytes] = [
      this.#agentCpu(),
      await this.#memberCpu(),
      this.#uploads.take().oplog,
    ];
    const kind = await this.#clock.passNight(this.#database);
    await this.#untilQuiet();
    const day: Day = {
      kind,
      dayCpu: dusk - began,
      nightCpu: this.#agentCpu() - dusk + (await this.#memberCpu()) - member,
      uploaded: this.#uploads.take(),
      oplogBytes,
      storedBytes: this.#uploads.scan(),
      target: { pointInTime: formatMoment(end), backup: lastSuccessful?.name ?? '' },
    };
    note(`${workload}: ${JSON.stringify({ ...day, load: load() })}`);
    return day;
  }

  /** Returns the time of the slowest restore, which replays all days of the last period. */
  async *workload(workload: string, dump: string): AsyncGenerator<BenchResult, Millis> {
    const days: Day[] = [];
    while (days.length < DAYS || days.at(-1)?.kind !== 'snapshot') days.push(await this.#day(workload));
    const member = await this.#memberCpu();
    const peer = await pipeline(dump);
    const peerCpu = peer.cpu + (await this.#memberCpu()) - member;
    const daily = (value: (day: Day) => number): number => sumOf(days, value) / days.length;
    const period = days.length / sumOf(days, ({ kind }) => Number(kind === 'snapshot'));
    const oplog = daily(({ oplogBytes }) => oplogBytes);
    // Just before a snapshot expires, the storage has it, those of the window, and all oplog since.
    const added = period * daily(({ uploaded }) => uploaded.restic);
    const later = Math.ceil(WINDOW / period);
    const derived = this.#wholeBytes * this.#count + later * added + (WINDOW + period) * oplog;
    const steady = days.slice(WINDOW + Math.ceil(period)).map(({ storedBytes }) => storedBytes);
    const detail = { megabytes: MEGABYTES, days: days.length, period, load: load() };
    const options = { ratioAtMost: 0.5, detail };
    yield compared(
      `${workload}: stored, ${steady.length > 0 ? 'measured' : 'derived'}`,
      (steady.length > 0 ? Math.max(...steady) : derived) / MIB,
      'MiB',
      ((WINDOW + 1) * (peer.bytes + oplog)) / MIB,
      options,
    );
    const uploaded = oplog + daily(({ uploaded }) => uploaded.restic + uploaded.oplog);
    yield compared(
      `${workload}: uploaded in a month`,
      (MONTH * uploaded) / MIB,
      'MiB',
      (MONTH * (peer.bytes + oplog)) / MIB,
      options,
    );
    const [archiveCpu, nightCpu] = [daily(({ dayCpu }) => dayCpu), daily(({ nightCpu }) => nightCpu)];
    yield compared(
      `${workload}: CPU in a month`,
      (MONTH * (archiveCpu + nightCpu)) / SECOND,
      's',
      (MONTH * (archiveCpu + peerCpu)) / SECOND,
      options,
    );
    const started = performance.now();
    await clone(this.#clock.stack, workload, { ...SPEC, dataSource: days.at(-1)?.target });
    const millis = performance.now() - started;
    note(`restored in ${Math.round(millis)} ms`);
    await this.#clock.stack.run('delete', 'mongodb', workload, '--yes');
    return millis;
  }
}

/** The commands that write a dump to a file and to their output, and that load it under another name. */
async function peerCommands(database: Database): Promise<Record<'dump' | 'restore', string>> {
  const { dir } = database.stack;
  const [bin, { connectionString, caPem }] = [
    await installMongoTools(),
    await database.login('databaseAdmin'),
  ];
  writeFileSync(`${dir}/tools.pem`, caPem);
  writeFileSync(`${dir}/tools.yaml`, `uri: ${connectionString}\n`, { mode: 0o600 });
  const options = `--config ${dir}/tools.yaml --sslCAFile ${dir}/tools.pem --archive --quiet`;
  return {
    dump: `${bin}/mongodump ${options} --db shop | zstd -3 | tee ${dir}/dump.zst`,
    restore: `zstd -dc ${dir}/dump.zst | ${bin}/mongorestore ${options} --nsFrom 'shop.*' --nsTo 'peer.*' --numInsertionWorkersPerCollection 4`,
  };
}

export async function* run(): AsyncGenerator<BenchResult> {
  const workloads = process.env['BELAY_BENCH_WORKLOADS']?.split(',') ?? Object.keys(WORKLOADS);
  const unknown = workloads.find((workload) => !(workload in WORKLOADS));
  if (unknown !== undefined)
    throw new Error(`BELAY_BENCH_WORKLOADS: ${unknown} is not one of ${Object.keys(WORKLOADS).join(', ')}`);
  const clock = await Days.start();
  clock.stack.patience = 30 * MINUTE;
  try {
    using uploads = new Uploads(`${clock.stack.dir}/backups`);
    const database = await Database.create(clock.stack, 'big', SPEC);
    const [trial, peer] = [new Trial(clock, database, uploads), await peerCommands(database)];
    await trial.begin();
    const restores = new Map<string, Millis>();
    for (const workload of workloads) restores.set(workload, yield* trial.workload(workload, peer.dump));
    // The archive would share the CPUs with the peer's restore.
    await database.change({ backup: { storage: 'disk', enabled: false } });
    const started = performance.now();
    await pipeline(peer.restore);
    const peerMillis = performance.now() - started;
    for (const [workload, millis] of restores)
      yield compared(`${workload}: slowest restore`, millis / SECOND, 's', peerMillis / SECOND, {
        ratioAtMost: 0.5,
        detail: { load: load() },
      });
  } finally {
    await clock.stop();
  }
}
