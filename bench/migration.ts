/** Migrates BELAY_BENCH_MEGABYTES (2,048) with two secondary indexes, against `mongodump | mongorestore`. */
import { execFile, fork } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import type { Collection, MongoClient } from 'mongodb';
import { MIB, type Millis, SECOND } from '../src/base/units.ts';
import { installMongoTools } from '../test/support/migration/install.ts';
import { READER, ROOT, Source } from '../test/support/migration/source.ts';
import { VERSION } from './build.part.ts';
import {
  AGENT_ENVIRONMENT,
  AGENT_FLAGS,
  type BenchResult,
  compared,
  cpuMillis,
  load,
  round,
  say,
} from './lib.ts';
import type { EngineTask, EngineUsage } from './migrationEngine.part.ts';

export const name = 'migration';

const MEGABYTES = Number(process.env['BELAY_BENCH_MEGABYTES'] ?? 2048);
const UPDATES = Number(process.env['BELAY_BENCH_ENTRIES'] ?? 100_000);
const DOCUMENT_BYTES = 1024;
const BATCH = 1_000;
const WRITERS = 4;
const LAST_UPDATES = 500;

interface Server {
  readonly deployment: Source;
  readonly client: MongoClient;
  readonly pid: number;
}

async function withServer<T>(work: (server: Server) => Promise<T>): Promise<T> {
  const deployment = await Source.start({ version: VERSION, args: ['--oplogSize', '990'] });
  try {
    const client = await deployment.connect();
    return await work({ deployment, client, pid: Number((await client.db().admin().serverStatus())['pid']) });
  } finally {
    await deployment.stop();
  }
}

const orders = ({ client }: Server): Collection<{ _id: number; n: number }> =>
  client.db('shop').collection('orders');

/** Runs `write` for the numbers up to `count` in batches, from several clients. */
async function inBatches(count: number, write: (numbers: number[]) => Promise<unknown>): Promise<void> {
  let next = 0;
  const writer = async (): Promise<void> => {
    while (next < count) await write(Array.from({ length: Math.min(BATCH, count - next) }, () => next++));
  };
  await Promise.all(Array.from({ length: WRITERS }, writer));
}

async function fill(source: Server, from: number, to: number): Promise<void> {
  await inBatches(to - from, (numbers) => {
    const text = randomBytes(450 * numbers.length).toString('hex');
    const documents = numbers.map((number, at) => ({
      _id: from + number,
      n: 0,
      customer: randomInt(100_000),
      at: new Date(),
      status: 'open',
      address: { city: `city ${number % 1000}`, zip: number % 100_000 },
      text: text.slice(900 * at, 900 * (at + 1)),
    }));
    return orders(source).insertMany(documents, { ordered: false });
  });
  await orders(source).createIndexes([{ key: { customer: 1 } }, { key: { at: 1 } }]);
  await source.client.db('admin').command({ fsync: 1 });
}

const update = (source: Server, count: number, documents: number): Promise<void> =>
  inBatches(count, (numbers) =>
    orders(source).bulkWrite(
      numbers.map(() => ({
        updateOne: { filter: { _id: randomInt(documents) }, update: { $inc: { n: 1 } } },
      })),
      { ordered: false },
    ),
  );

interface Cost {
  readonly source: Millis;
  readonly client: Millis;
  readonly target: Millis;
  readonly wall: Millis;
}

const total = ({ source, client, target }: Cost): Millis => source + client + target;

/** Includes the checkpoint that writes the target's data to its disk. */
async function costOf<T extends { readonly cpuMillis: Millis }>(
  source: Server,
  target: Server,
  work: () => Promise<T>,
): Promise<[Cost, T]> {
  const [sourceBefore, targetBefore, started] = [
    cpuMillis(source.pid),
    cpuMillis(target.pid),
    performance.now(),
  ];
  const result = await work();
  await target.client.db('admin').command({ fsync: 1 });
  const cost = {
    source: Math.round(cpuMillis(source.pid) - sourceBefore),
    client: Math.round(result.cpuMillis),
    target: Math.round(cpuMillis(target.pid) - targetBefore),
    wall: Math.round(performance.now() - started),
  };
  return [cost, result];
}

async function dumpAndRestore(source: Server, target: Server): Promise<{ readonly cpuMillis: Millis }> {
  const bin = await installMongoTools();
  const connection = ({ deployment }: Server, uri: string): string => {
    const file = path.join(deployment.dir, 'tools.yaml');
    writeFileSync(file, `uri: ${uri}&authSource=admin\n`, { mode: 0o600 });
    return `--config ${file} --sslCAFile ${deployment.caFile} --archive --quiet`;
  };
  const dump = `${bin}/mongodump ${connection(source, source.deployment.uri(READER))} --db shop`;
  const restore = `${bin}/mongorestore ${connection(target, target.deployment.uri(ROOT))} --numInsertionWorkersPerCollection 4`;
  const script = `set -eo pipefail; TIMEFORMAT='%U %S'; time (${dump} | ${restore})`;
  const { stderr } = await promisify(execFile)('bash', ['-c', script]);
  const [user, system] = stderr.trim().split(/\s+/).slice(-2).map(Number);
  return { cpuMillis: (user! + system!) * SECOND };
}

async function runEngine(source: Server, target: Server, until: EngineTask['until']): Promise<EngineUsage> {
  const child = fork(path.join(import.meta.dirname, 'migrationEngine.part.ts'), {
    execArgv: AGENT_FLAGS,
    env: { ...process.env, ...AGENT_ENVIRONMENT },
  });
  let usage: EngineUsage | undefined;
  child.on('message', (message: EngineUsage) => {
    usage = message;
  });
  child.send({
    source: { uri: source.deployment.uri(READER), ca: source.deployment.caPem },
    target: { uri: target.deployment.uri(ROOT), ca: target.deployment.caPem },
    until,
  } satisfies EngineTask);
  await once(child, 'close');
  if (usage === undefined) throw new Error(`the engine failed before ${until}`);
  return usage;
}

async function checkCopy(source: Server, target: Server): Promise<void> {
  const summary = async (server: Server): Promise<string> => {
    const sums = orders(server).aggregate([{ $group: { _id: 0, count: { $sum: 1 }, n: { $sum: '$n' } } }]);
    return JSON.stringify([await sums.toArray(), (await orders(server).indexes()).length]);
  };
  const [expected, found] = await Promise.all([summary(source), summary(target)]);
  if (expected !== found) throw new Error(`the target has ${found} instead of ${expected}`);
}

async function migrate(source: Server, target: Server, documents: number, updates: number) {
  const [copy, copying] = await costOf(source, target, () => runEngine(source, target, 'verifying'));
  const [verification, verifying] = await costOf(source, target, () => runEngine(source, target, 'caughtUp'));
  const started = performance.now();
  await update(source, updates, documents);
  const updating = performance.now() - started;
  const [catchUp, catchingUp] = await costOf(source, target, () => runEngine(source, target, 'caughtUp'));
  await update(source, LAST_UPDATES, documents);
  const { times } = await runEngine(source, target, 'done');
  await checkCopy(source, target);
  return {
    copy,
    verification,
    catchUp,
    catchUpPeakBytes: catchingUp.peakBytes,
    peakBytes: Math.max(copying.peakBytes, verifying.peakBytes),
    takenRate: (updates * SECOND) / updating,
    catchUpRate: (updates * SECOND) / catchingUp.times['caughtUp']!,
    cutover: times['done']! - times['caughtUp']!,
    afterQuiet: times['done']! - times['cuttingOver']!,
  };
}

async function measure(source: Server): Promise<BenchResult[]> {
  const documents = Math.round((MEGABYTES * MIB) / DOCUMENT_BYTES);
  const tenth = Math.round(documents / 10);
  say('a tenth of the size');
  await fill(source, 0, tenth);
  const small = await withServer((target) => migrate(source, target, tenth, LAST_UPDATES));
  say('mongodump | mongorestore');
  await fill(source, tenth, documents);
  const tools = await withServer(async (target) => {
    const [cost] = await costOf(source, target, () => dumpAndRestore(source, target));
    await checkCopy(source, target);
    return cost;
  });
  say('the migration');
  const large = await withServer((target) => migrate(source, target, documents, UPDATES));
  const { copy, verification, catchUp } = large;
  return [
    compared(`${name}: CPU of the copy`, total(copy), 'ms', total(tools), {
      ratioAtMost: 0.8,
      detail: { megabytes: MEGABYTES, copy, tools, load: load() },
    }),
    compared(`${name}: CPU with the verification`, total(copy) + total(verification), 'ms', total(tools), {
      ratioAtMost: 1.25,
      detail: { verification },
    }),
    compared(`${name}: cutover against a tenth of the size`, large.cutover, 'ms', small.cutover, {
      ratioAtMost: 1.3,
      detail: { afterQuietMillis: round(large.afterQuiet), afterQuietAtTenthMillis: round(small.afterQuiet) },
    }),
    compared(
      `${name}: memory against a tenth of the size`,
      large.peakBytes / MIB,
      'MiB',
      small.peakBytes / MIB,
      {
        ratioAtMost: 1.3,
        detail: { catchUpMiB: round(large.catchUpPeakBytes / MIB) },
      },
    ),
    compared(
      `${name}: catching up against the source's updates`,
      large.catchUpRate,
      'updates/s',
      large.takenRate,
      {
        ratioAtLeast: 0.5,
        detail: { updates: UPDATES, catchUp },
      },
    ),
  ];
}

export const run = (): Promise<BenchResult[]> => withServer(measure);
