/** Orders of 1 KiB with text and three secondary indexes, which compress as ordinary documents do. The same size gives the same orders. */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { type Collection, MongoClient } from 'mongodb';
import { makeRng } from '../src/base/rng.ts';
import { type Bytes, KIB, MIB, MINUTE, type Millis, SECOND } from '../src/base/units.ts';
import type { MemberStatus } from '../src/model/kinds/mongodbStatus.ts';
import type { Database, Fields } from '../test/support/database.ts';
import { keysBelow } from '../test/support/keyfiles.ts';
import { commandOf, type Stack } from '../test/support/stack.ts';
import { cpuMillis, cpuMillisWithChildren, until } from './lib.ts';
import { note, type Order } from './snapshot.part.ts';

export const MEGABYTES: number = Number(process.env['BELAY_BENCH_MEGABYTES'] ?? 1024);
export const DOCUMENTS: number = (MEGABYTES * MIB) / KIB;

/** The oplog's limit is a tenth of the documents. */
export const MONGOD: Fields = {
  additionalMongodConfig: {
    storage: { wiredTiger: { engineConfig: { cacheSizeGB: 1 } } },
    replication: { oplogSizeMB: Math.max(50, Math.round(MEGABYTES / 10)) },
  },
};

const BATCH = 4096;
const TEXT_LENGTH = 850;
const STATES = ['new', 'paid', 'packed', 'shipped', 'returned'];
const FIRST_ORDER = Date.UTC(2025, 0, 1);

const rng = makeRng(1);
const letters = (length: number): string =>
  Array.from({ length }, () => 'eeeettaaooiinnsshrdlcumwfgypbv'[rng.below(30)]).join('');
const WORDS = Array.from({ length: 5000 }, (_, rank) => letters(2 + Math.min(rank, 2) + rng.below(7)));
/** By Zipf's law, as in a natural language. */
const DRAWS = WORDS.flatMap((word, rank) =>
  Array<string>(Math.ceil(WORDS.length / (rank + 1))).fill(`${word} `),
);

function orderOf(_id: number): Order {
  let note = '';
  while (note.length < TEXT_LENGTH) note += DRAWS[rng.below(DRAWS.length)];
  return {
    _id,
    customer: rng.below(100_000),
    code: rng.below(2 ** 30).toString(36),
    at: new Date(FIRST_ORDER + (_id * MINUTE) / 2),
    state: STATES[rng.below(STATES.length)],
    total: rng.below(100_000) / 100,
    version: 0,
    address: { street: WORDS[rng.below(WORDS.length)], city: WORDS[rng.below(200)] },
    note,
  };
}

export async function insertOrders(orders: Collection<Order>, first: number, count: number): Promise<void> {
  for (let done = 0; done < count; done += BATCH)
    await orders.insertMany(
      Array.from({ length: Math.min(BATCH, count - done) }, (_, n) => orderOf(first + done + n)),
    );
}

/** Gives the oplog's file the size that it has on a member without a bulk load. No system user may compact it. */
async function shrinkOplog(database: Database, member: MemberStatus): Promise<void> {
  const { stack } = database;
  // The agent's disk may be in another mount namespace.
  const [password = ''] = keysBelow(`/proc/${stack.agents.get('local')?.pid}/root${stack.agentDir()}`);
  await using client = await MongoClient.connect(`mongodb://${member.host}:${member.port}`, {
    directConnection: true,
    auth: { username: '__system', password },
    authSource: 'local',
    tls: true,
    ca: (await database.login()).caPem,
  });
  const local = client.db('local');
  const isSmall = async (): Promise<boolean> => {
    await client.db('admin').command({ fsync: 1 });
    await local.command({ compact: 'oplog.rs', force: true });
    const { storageSize, size, maxSize } = await local.command({ collStats: 'oplog.rs' });
    // mongod truncates the oplog only when it has grown by another part after a checkpoint.
    if (size > 1.5 * maxSize)
      await database.command({ appendOplogNote: 1, data: { text: 'x'.repeat(8 * MIB) } });
    return storageSize < maxSize && size <= 1.5 * maxSize;
  };
  await until(`a small oplog on ${member.name}`, isSmall, 10 * MINUTE, SECOND);
}

export async function loadOrders(database: Database): Promise<void> {
  const step = 16 * BATCH;
  await database.withClient(async (client) => {
    const orders = client.db('shop').collection<Order>('orders');
    for (let first = 0; first < DOCUMENTS; first += step) {
      await insertOrders(orders, first, Math.min(step, DOCUMENTS - first));
      // Otherwise the journal would keep the whole load.
      await database.commandOnEach({ fsync: 1 });
    }
    await orders.createIndexes(['customer', 'code', 'at'].map((field) => ({ key: { [field]: 1 } })));
  });
  await database.commandOnEach({ fsync: 1 });
  note('loaded');
  for (const member of await database.members()) await shrinkOplog(database, member);
  note('the oplog is small');
}

/** Updates random orders among those from `first` up to `end`. */
export const updateOrders = (
  orders: Collection<Order>,
  [first, end]: readonly [number, number],
  count: number,
): Promise<unknown> =>
  orders.bulkWrite(
    Array.from({ length: count }, () => ({
      updateOne: {
        filter: { _id: first + rng.below(end - first) },
        update: { $inc: { version: 1 }, $set: { state: STATES[rng.below(STATES.length)] } } as object,
      },
    })),
  );

/** The CPU time of the agent and its programs, without the members. One program, which writes to a directory storage, keeps running. */
export function agentCpu({ agents }: Stack): Millis {
  const agent = agents.get('local')?.pid ?? 0;
  const children = readFileSync(`/proc/${agent}/task/${agent}/children`, 'utf8').split(' ').map(Number);
  const workers = children.filter((pid) => commandOf(pid).join().includes('fileWorker'));
  return workers.reduce((sum, pid) => sum + cpuMillis(pid), cpuMillisWithChildren(agent));
}

/** Runs a shell pipeline, and returns the size of its output and the CPU time of its programs. */
export async function pipeline(command: string, env = {}): Promise<{ bytes: Bytes; cpu: Millis }> {
  const script = `set -eo pipefail; TIMEFORMAT='%U %S'; { time { ${command}; } 2>&3 | wc -c; } 3>&2 2>&1`;
  const { stdout } = await promisify(execFile)('bash', ['-c', script], { env: { ...process.env, ...env } });
  const [bytes = 0, user = 0, system = 0] = stdout.trim().split(/\s+/).map(Number);
  return { bytes, cpu: (user + system) * SECOND };
}
