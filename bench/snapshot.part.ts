/** The data of the snapshot benchmarks, and their baseline: a logical restore with bare pbm. */
import { execFile, spawn } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import type { Collection } from 'mongodb';
import { MIB, type Millis, SECOND } from '../src/base/units.ts';
import type { Database, Fields } from '../test/support/database.ts';
import { killChild } from '../test/support/hosts.ts';
import { pbmBuild, pbmEnvironment } from '../test/support/pbm.ts';
import { resticProcesses } from '../test/support/snapshots.ts';
import { kill, lineOf } from '../test/support/stack.ts';
import { say, until } from './lib.ts';

export const MEGABYTES: number = Number(process.env['BELAY_BENCH_MEGABYTES'] ?? 2048);
const DOCUMENT_BYTES = 512;
/** The rest of a document is its id, the indexed fields and BSON's framing. */
const PAYLOAD_BYTES = DOCUMENT_BYTES - 88;
export const DOCUMENTS: number = Math.round((MEGABYTES * MIB) / DOCUMENT_BYTES);
const BATCH = 8192;

export interface Order {
  readonly _id: number;
  readonly [field: string]: unknown;
}

const INDEXES = ['customer', 'code', 'at'];

export const MONGOD: Fields = {
  additionalMongodConfig: {
    storage: { wiredTiger: { engineConfig: { cacheSizeGB: 0.5 } } },
    replication: { oplogSizeMB: 990 },
  },
};

/** Prints progress with the seconds since the benchmark began. */
export const note = (text: string): void => say(`${Math.round(performance.now() / SECOND)} s, ${text}`);

export const nextSecond = (): Millis => Math.ceil(Date.now() / SECOND + 1) * SECOND;

interface Contents {
  readonly count: number;
  readonly indexes: number;
}

export class Orders implements Contents {
  count: number = 0;
  indexes: number = 0;
  readonly #collection: Collection<Order>;

  constructor(collection: Collection<Order>) {
    this.#collection = collection;
  }

  /** Building the indexes afterwards is faster than maintaining them. */
  async fillTo(count: number): Promise<void> {
    await this.dropIndexes();
    await this.append(count - this.count);
    await this.createIndexes();
  }

  async createIndexes(): Promise<void> {
    await this.#collection.createIndexes(INDEXES.map((field) => ({ key: { [field]: 1 } })));
    this.indexes = INDEXES.length;
  }

  async dropIndexes(): Promise<void> {
    if (this.indexes > 0) await this.#collection.dropIndexes();
    this.indexes = 0;
  }

  async shrinkTo(count: number): Promise<void> {
    await this.#collection.deleteMany({ _id: { $gte: count } });
    this.count = count;
  }

  async append(count: number): Promise<void> {
    let sending: Promise<unknown> = Promise.resolve();
    for (const end = this.count + Math.round(count); this.count < end;) {
      const length = Math.min(BATCH, end - this.count);
      const bytes = randomBytes(length * PAYLOAD_BYTES);
      const batch = Array.from({ length }, (_, i) => {
        const payload = bytes.subarray(i * PAYLOAD_BYTES, (i + 1) * PAYLOAD_BYTES);
        const [customer, code] = [randomInt(100_000), payload.toString('hex', 0, 8)];
        return { _id: this.count + i, customer, code, at: new Date(), payload };
      });
      // Two batches are in flight, so that the server works while the next one is made.
      const previous = sending;
      sending = this.#collection.insertMany(batch, { ordered: false });
      sending.catch(() => {});
      await previous;
      this.count += length;
    }
    await sending;
  }

  async updateEveryHundredth(): Promise<void> {
    const ids = Array.from({ length: Math.floor(this.count / 100) }, (_, i) => i * 100);
    await this.#collection.updateMany({ _id: { $in: ids } }, { $set: { customer: 0 } });
  }

  /** Deletes a document, and checks that `work` brings it back. */
  async timeRestore(work: () => Promise<unknown>, expected: Contents = this): Promise<Millis> {
    await this.#collection.deleteOne({ _id: 0 });
    const started = performance.now();
    await work();
    const millis = performance.now() - started;
    const count = await this.#collection.countDocuments({}, { hint: '_id_' });
    const indexes = (await this.#collection.indexes()).length - 1;
    if (count !== expected.count || indexes !== expected.indexes)
      throw new Error(
        `restored ${count} of ${expected.count} documents and ${indexes} of ${expected.indexes} secondary indexes`,
      );
    [this.count, this.indexes] = [count, indexes];
    return millis;
  }
}

/** Stops Belay, and with it the snapshot that follows a restore. `timeRestore` takes a logical backup, and times its restore. */
export async function withPbm<T>(
  database: Database,
  orders: Orders,
  work: (timeRestore: () => Promise<Millis>) => Promise<T>,
): Promise<T> {
  const { stack } = database;
  const [all, admin, { connectionString, caPem }] = await Promise.all([
    database.members(),
    database.login(),
    database.login('backup'),
  ]);
  const members = all.filter(({ role }) => role !== 'router');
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
  const uriOf = (hosts: typeof members): string =>
    `${connectionString.replace(/@.*/, '')}@${hosts.map(({ host, port }) => `${host}:${port}`)}/?authSource=admin&replicaSet=${hosts[0]?.replicaSet}&tls=true&tlsCAFile=${caFile}`;
  // The config servers, if there are any, are listed first.
  const uri = uriOf(members.filter(({ replicaSet }) => replicaSet === members[0]?.replicaSet));
  const [{ directory }, environment] = await Promise.all([pbmBuild(), pbmEnvironment()]);
  const pbm = async (...args: readonly string[]): Promise<string> =>
    (
      await promisify(execFile)(path.join(directory, 'pbm'), args, {
        env: { ...environment, PBM_MONGODB_URI: uri },
      })
    ).stdout;
  const agents = members.map((member) =>
    spawn(path.join(directory, 'pbm-agent'), {
      env: { ...environment, PBM_MONGODB_URI: uriOf([member]) },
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
    return await work(async () => {
      const output = await retried('backup', '--compression=s2', '--wait');
      // --wait returns before every pbm-agent has released its lock.
      const idle = async (): Promise<boolean> =>
        JSON.parse(await retried('status', '--sections=running', '--out=json')).running?.type === undefined;
      await until('the end of the backup', idle, stack.patience / 10, SECOND / 2);
      const millis = await orders.timeRestore(() =>
        pbm('restore', /\d{4}-\d\d-\d\dT[\d:]+Z/.exec(output)?.[0] ?? '', '--wait'),
      );
      note(`pbm restored ${orders.indexes} secondary indexes in ${Math.round(millis)} ms`);
      return millis;
    });
  } finally {
    for (const agent of agents) agent.kill('SIGKILL');
  }
}
