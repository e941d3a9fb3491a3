/**
 * Snapshots of three members with BELAY_BENCH_MEGABYTES (2048) of incompressible documents and three secondary
 * indexes, on a filesystem storage. A first round on a tenth of the data and oplog is the baseline for the outage and
 * the agent's memory. At the end Belay is stopped, and bare pbm backs up and restores the same members.
 */
import { execFile, spawn } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import type { Collection } from 'mongodb';
import { MIB, MINUTE, SECOND } from '../src/base/units.ts';
import type { BackupStatus } from '../src/mongodb/plan/protection/backup/types.ts';
import { Backups } from '../test/support/backups.ts';
import { Database } from '../test/support/database.ts';
import { killChild } from '../test/support/hosts.ts';
import { MONGODB_8 } from '../test/support/mongodb.ts';
import { pbmBuild, pbmEnvironment } from '../test/support/pbm.ts';
import { restore } from '../test/support/restores.ts';
import { nextBackup, snapshotPolicy, startWithPassword } from '../test/support/snapshotRestores.ts';
import { resticProcesses } from '../test/support/snapshots.ts';
import { kill, lineOf } from '../test/support/stack.ts';
import { MajorityWriter } from '../test/support/writer.ts';
import { type BenchResult, compared, load, measured, rssBytes, say, sleep, until } from './lib.ts';

export const name = 'snapshot';

const MEGABYTES = Number(process.env['BELAY_BENCH_MEGABYTES'] ?? 2048);
const DOCUMENT_BYTES = 512;
/** The rest of a document is its id, the indexed fields and BSON's framing. */
const PAYLOAD_BYTES = DOCUMENT_BYTES - 88;
const DOCUMENTS = (MEGABYTES * MIB) / DOCUMENT_BYTES;
const BATCH = 8192;

interface Order {
  readonly _id: number;
  readonly [field: string]: unknown;
}

interface Round {
  readonly first: BackupStatus;
  readonly appended: BackupStatus;
  readonly updated: BackupStatus | null;
  readonly requestedAt: number;
  readonly restore: number;
  /** The restore that replays the updates. */
  readonly replayed: number;
  readonly outage: number;
  readonly peak: number;
  readonly steps: string;
}

class Orders {
  count: number = 0;
  readonly #collection: Collection<Order>;

  constructor(collection: Collection<Order>) {
    this.#collection = collection;
  }

  /** Building the indexes afterwards is faster than maintaining them. */
  async fillTo(count: number): Promise<void> {
    if (this.count > 0) await this.#collection.dropIndexes();
    await this.append(count - this.count);
    await this.#collection.createIndexes([
      { key: { customer: 1 } },
      { key: { code: 1 } },
      { key: { at: 1 } },
    ]);
  }

  async append(count: number): Promise<void> {
    for (const end = this.count + Math.round(count); this.count < end; ) {
      const length = Math.min(BATCH, end - this.count);
      const bytes = randomBytes(length * PAYLOAD_BYTES);
      const batch = Array.from({ length }, (_, i) => {
        const payload = bytes.subarray(i * PAYLOAD_BYTES, (i + 1) * PAYLOAD_BYTES);
        const [customer, code] = [randomInt(100_000), payload.toString('hex', 0, 8)];
        return { _id: this.count + i, customer, code, at: new Date(), payload };
      });
      await this.#collection.insertMany(batch, { ordered: false });
      this.count += length;
    }
  }

  async updateEveryHundredth(): Promise<void> {
    const ids = Array.from({ length: Math.floor(this.count / 100) }, (_, i) => i * 100);
    await this.#collection.updateMany({ _id: { $in: ids } }, { $set: { customer: 0 } });
  }

  /** Deletes a document, and checks that `work` brings it back. */
  async timeRestore(work: () => Promise<unknown>): Promise<number> {
    await this.#collection.deleteOne({ _id: 0 });
    const started = performance.now();
    await work();
    const millis = performance.now() - started;
    const found = await this.#collection.countDocuments({}, { hint: '_id_' });
    const indexes = (await this.#collection.indexes()).length;
    if (found !== this.count || indexes !== 4)
      throw new Error(`restored ${found} of ${this.count} documents and ${indexes} of 4 indexes`);
    return millis;
  }
}

export async function run(): Promise<readonly BenchResult[]> {
  const stack = await startWithPassword();
  stack.patience = 60 * MINUTE;
  try {
    const database = await Database.create(stack, 'big', {
      type: 'ReplicaSet',
      members: 3,
      version: MONGODB_8,
      additionalMongodConfig: {
        storage: { wiredTiger: { engineConfig: { cacheSizeGB: 0.5 } } },
        replication: { oplogSizeMB: 990 },
      },
      ...snapshotPolicy('disk', false),
    });
    return await database.withClient(async (client) => {
      const orders = new Orders(client.db('shop').collection<Order>('orders', { writeConcern: { w: 3 } }));
      const small = await round(database, orders, 'small', DOCUMENTS / 10);
      await nextBackup(database, small.requestedAt);
      await database.change(snapshotPolicy('disk', false));
      const large = await round(database, orders, 'large', DOCUMENTS);
      return results(small, large, await withPbm(database, orders));
    });
  } finally {
    await stack.stop();
  }
}

const nextSecond = (): number => Math.ceil(Date.now() / SECOND + 1) * SECOND;

/** The oplog is not saved during the load. Turning that on takes the first snapshot. */
async function round(database: Database, orders: Orders, title: string, documents: number): Promise<Round> {
  const { stack } = database;
  const backups = new Backups(database);
  const note = (text: string): void => say(`${Math.round(performance.now() / SECOND)} s, ${title}: ${text}`);
  await orders.fillTo(documents);
  note(`loaded ${orders.count} documents`);
  let peak = 0;
  const sampler = setInterval(() => {
    peak = Math.max(peak, rssBytes(stack.agents.get('local')?.pid ?? 0));
  }, 100);
  try {
    const loaded = Date.now() - SECOND;
    await database.apply(snapshotPolicy('disk', true));
    const first = await backups.finished(await nextBackup(database, loaded));
    await orders.append(orders.count / 100);
    const backup = `${title}-appended`;
    const appended = await backups.take(backup, { type: 'snapshot' });
    const beforeUpdates = nextSecond();
    await sleep(beforeUpdates - Date.now());
    await orders.updateEveryHundredth();
    const afterUpdates = nextSecond();
    const updated = title === 'large' ? await backups.take('updated', { type: 'snapshot' }) : null;
    note('took the snapshots');
    const writer = await MajorityWriter.start(await stack.connect('big', 'big-app'), 50);
    await backups.until(backup, ({ restorableUntil = '' }) => Date.parse(restorableUntil) >= afterUpdates);
    const restoreTo = async (time: number): Promise<number> => {
      await database.commandOnEach({ fsync: 1 });
      const pointInTime = new Date(time).toISOString();
      return orders.timeRestore(() => restore(database, `${title}-${time}`, { backup, pointInTime }));
    };
    const started = Date.now();
    const millis = await restoreTo(beforeUpdates);
    await writer.proceeds();
    const { longestGapMillis: outage } = await writer.stop();
    note(`restored in ${Math.round(millis)} ms with an outage of ${outage} ms`);
    const steps = (await database.journal()).flatMap(({ step, at }) =>
      at < started ? [] : `${step}@${at - started}`,
    );
    await backups.finished(await nextBackup(database, started));
    const requestedAt = Date.now();
    const replayed = await restoreTo(afterUpdates);
    note(`restored with the updates in ${Math.round(replayed)} ms`);
    return {
      first,
      appended,
      updated,
      requestedAt,
      restore: millis,
      replayed,
      outage,
      peak,
      steps: steps.join(' '),
    };
  } finally {
    clearInterval(sampler);
  }
}

/** Stops Belay, and with it the snapshot that follows a restore. Returns the time of a logical restore. */
async function withPbm(database: Database, orders: Orders): Promise<number> {
  const { stack } = database;
  const [members, admin, { connectionString, caPem }] = await Promise.all([
    database.members(),
    database.login(),
    database.login('backup'),
  ]);
  await Promise.all([stack.server.process, ...stack.agents.values()].map(killChild));
  for (const pid of [...stack.pbmAgents(), ...resticProcesses(stack, 'backup')]) kill(pid);
  for (const member of members)
    if ((await database.commandOn(member, { currentOp: 1, op: 'none' }, admin))['fsyncLock'])
      await database.commandOn(member, { fsyncUnlock: 1 }, admin);
  const [caFile, config] = [path.join(stack.dir, 'ca.pem'), path.join(stack.dir, 'pbm.json')];
  writeFileSync(caFile, caPem);
  writeFileSync(
    config,
    JSON.stringify({ storage: { type: 'filesystem', filesystem: { path: `${stack.dir}/bare` } } }),
  );
  const uri = `${connectionString}&tlsCAFile=${caFile}`;
  const [hosts = ''] = /(?<=@)[^/]+/.exec(uri) ?? [];
  const [{ directory }, environment] = await Promise.all([pbmBuild(), pbmEnvironment()]);
  const pbm = async (...args: readonly string[]): Promise<string> =>
    (
      await promisify(execFile)(path.join(directory, 'pbm'), args, {
        env: { ...environment, PBM_MONGODB_URI: uri },
      })
    ).stdout;
  const agents = hosts.split(',').map((host) =>
    spawn(path.join(directory, 'pbm-agent'), {
      env: { ...environment, PBM_MONGODB_URI: uri.replace(hosts, host) },
    }),
  );
  try {
    await Promise.all(agents.map((agent) => lineOf(agent, 'listening for the commands')));
    for (const agent of agents) agent.stderr.resume();
    // A lock of a killed pbm-agent expires after 30 seconds.
    const retried = async (...args: readonly string[]): Promise<string> => {
      let output: string | null = null;
      const attempt = async (): Promise<boolean> => {
        output = await pbm(...args).catch((error: unknown) => say(String(error)) ?? null);
        return output !== null;
      };
      await until(`pbm ${args[0]}`, attempt, stack.patience / 10, 2 * SECOND);
      return output ?? '';
    };
    await retried('config', '--file', config, '--wait');
    const output = await retried('backup', '--compression=s2', '--wait');
    const millis = await orders.timeRestore(() =>
      pbm('restore', /\d{4}-\d\d-\d\dT[\d:]+Z/.exec(output)?.[0] ?? '', '--wait'),
    );
    say(`pbm: restored in ${Math.round(millis)} ms`);
    return millis;
  } finally {
    for (const agent of agents) agent.kill('SIGKILL');
  }
}

function results(small: Round, large: Round, bare: number): readonly BenchResult[] {
  const detail = { megabytes: MEGABYTES, load: load() };
  const onATenth = { against: 'the same on a tenth of the data and oplog', ...detail };
  const added = (backup: BackupStatus | null): number => (backup?.snapshot?.addedBytes ?? Number.NaN) / MIB;
  const firstSnapshot = { against: 'the first snapshot', ...detail };
  const locked = (title: string, backup: BackupStatus | null): BenchResult =>
    measured(`snapshot: time under lock, ${title}`, backup?.snapshot?.lockedMillis ?? Number.NaN, 'ms', {
      detail: {
        totalMillis: Date.parse(backup?.finishedAt ?? '') - Date.parse(backup?.startedAt ?? ''),
        ...detail,
      },
    });
  return [
    compared('snapshot: point-in-time restore to Ready', large.restore, 'ms', bare, {
      ratioAtMost: 0.33,
      detail: { against: 'pbm restore --wait, without oplog', ...detail, steps: large.steps },
    }),
    compared('snapshot: the same, replaying an update of every 100th document', large.replayed, 'ms', bare, {
      detail,
    }),
    compared('snapshot: outage of a restore', large.outage, 'ms', small.outage, {
      ratioAtMost: 1.5,
      detail: onATenth,
    }),
    compared('snapshot: added after 1 % more documents', added(large.appended), 'MiB', added(large.first), {
      ratioAtMost: 0.1,
      detail: firstSnapshot,
    }),
    compared(
      'snapshot: added after updating every 100th document',
      added(large.updated),
      'MiB',
      added(large.first),
      {
        detail: firstSnapshot,
      },
    ),
    locked('first', large.first),
    locked('after 1 % more documents', large.appended),
    locked('after the updates', large.updated),
    compared("snapshot: the agent's peak memory", large.peak / MIB, 'MiB', small.peak / MIB, {
      ratioAtMost: 1.2,
      detail: onATenth,
    }),
  ];
}
