/**
 * The oplog archive beside PBM. Two databases of one member take the same writes at full speed, one after the other, and each
 * saves its oplog to a directory every 10 s. BELAY_BENCH_MEGABYTES (400) sets the size of the inserts.
 */
import { hash } from 'node:crypto';
import { globSync, readFileSync, statSync } from 'node:fs';
import { ArchiveKeys } from '../src/backup/archive/keys.ts';
import { Merger } from '../src/backup/archive/merge.ts';
import { directoryFiles } from '../src/backup/storage/files.ts';
import { secret } from '../src/base/secret.ts';
import { type Bytes, MIB, MINUTE, SECOND } from '../src/base/units.ts';
import { segmentsIn } from '../test/support/archive.ts';
import { Backups } from '../test/support/backups.ts';
import { Database, type Fields } from '../test/support/database.ts';
import { killChild } from '../test/support/hosts.ts';
import { nextBackup, snapshotPolicy, startWithPassword } from '../test/support/snapshotRestores.ts';
import { PASSWORD } from '../test/support/snapshots.ts';
import type { Stack } from '../test/support/stack.ts';
import { ONE_MEMBER } from './build.part.ts';
import { type BenchResult, compared, cpuMillis, load, until } from './lib.ts';

export const name = 'archive';

const MEGABYTES = Number(process.env['BELAY_BENCH_MEGABYTES'] ?? 400);
const CLIENTS = 2;
/** About a MiB. */
const BATCH = 2_048;

/** Half of its values are random. */
const orderOf = (n: number): Fields => ({
  customer: hash('sha256', `customer ${n}`),
  status: ['new', 'paid', 'shipped'][n % 3],
  token: hash('sha512', String(n), 'base64'),
  lines: [1, 2, 3, 4].map((line) => ({
    product: `product-${(n * line * 7_919) % 50_000}`,
    quantity: line,
    cents: n % 9_973,
  })),
});

/** Returns the duration. */
const write = (db: Database, megabytes: number): Promise<number> =>
  db.withClient(async (client) => {
    const orders = client.db('shop').collection(`orders${Date.now()}`, { writeConcern: { w: 1 } });
    // No compressor's window reaches the next use of a batch.
    const batches = Array.from({ length: 32 }, (_, batch) =>
      Array.from({ length: BATCH }, (_, i) => orderOf(batch * BATCH + i)),
    );
    const began = performance.now();
    let next = 0;
    const insert = async (): Promise<void> => {
      while (next < megabytes)
        await orders.insertMany(batches[next++ % batches.length]!, { forceServerObjectId: true });
    };
    await Promise.all(Array.from({ length: CLIENTS }, insert));
    return performance.now() - began;
  });

const oplogBytes = async (db: Database): Promise<Bytes> =>
  (await db.withClient((client) => client.db('local').command({ collStats: 'oplog.rs' }), 'backup'))['size'];

async function untilSaved(db: Database, time = Date.now()): Promise<void> {
  const saved = async (): Promise<boolean> => {
    const { backup } = await db.status();
    return (backup?.destinations ?? [backup]).every(
      (each) => Date.parse(each?.restorable.at(-1)?.to ?? '') > time,
    );
  };
  await until('the saved oplog', saved, 10 * MINUTE, 250);
}

export async function measure(
  stack: Stack,
  database: string,
  policy: Fields,
  directory: string,
  pidOf: () => number,
) {
  const db = await Database.create(stack, database, {
    ...ONE_MEMBER,
    additionalMongodConfig: { replication: { oplogSizeMB: 990 + 4 * MEGABYTES } },
    ...policy,
  });
  const { destination: path = '' } = await new Backups(db).finished(await nextBackup(db));
  await write(db, 8);
  await untilSaved(db);
  const stored = (): Bytes =>
    globSync(`${path}/${directory}/*/*/*`).reduce((sum, file) => sum + statSync(file).size, 0);
  const before = { cpu: cpuMillis(pidOf()), oplog: await oplogBytes(db), stored: stored() };
  await write(db, MEGABYTES);
  const ended = Date.now();
  await untilSaved(db);
  const megabytes = ((await oplogBytes(db)) - before.oplog) / MIB;
  const cpu = (cpuMillis(pidOf()) - before.cpu) / megabytes;
  return {
    db,
    path,
    cpu,
    megabytes,
    stored: (stored() - before.stored) / MIB,
    lagMillis: Date.now() - ended,
  };
}

/** A new agent finds this much unsaved oplog. Its start counts as time for the upload. */
async function backlog(db: Database, megabytes: number) {
  const { stack } = db;
  await killChild(stack.agents.get('local'));
  const writeMillis = await write(db, megabytes);
  const began = Date.now();
  const { pid } = await stack.startAgent('local');
  await untilSaved(db, began - SECOND);
  const peak = Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1_024;
  return { peak, writeMillis, uploadMillis: Date.now() - began };
}

/** The CPU time of the two passes that merge segments, for each stored MiB. */
async function mergeCost(path: string, set: string): Promise<number> {
  const files = directoryFiles(path, new AbortController().signal);
  const before = await segmentsIn({ type: 'filesystem', path }, set);
  const keys = new ArchiveKeys(set, secret(PASSWORD));
  await keys.open(files, before[0]!.keyId);
  const [merger, cpu] = [new Merger(keys, 30 * SECOND), cpuMillis(process.pid)];
  await merger.pass(files);
  await merger.pass(files);
  const left = new Set((await segmentsIn({ type: 'filesystem', path }, set)).map(({ key }) => key));
  const merged = before.reduce((sum, { key, size }) => sum + (left.has(key) ? 0 : size), 0);
  return (cpuMillis(process.pid) - cpu) / (merged / MIB);
}

export async function* run(): AsyncGenerator<BenchResult> {
  const stack = await startWithPassword();
  try {
    const pbm = await measure(
      stack,
      'pbm',
      snapshotPolicy('disk', true, '10s'),
      'pbmPitr',
      () => stack.pbmAgents()[0]!,
    );
    await pbm.db.delete();
    const window = { backup: { storage: 'disk', recoveryWindow: '14d' } };
    const own = await measure(stack, 'own', window, 'oplog', () => stack.agents.get('local')!.pid!);
    const detail = { oplogMegabytes: own.megabytes, lagMillis: own.lagMillis, load: load() };
    yield compared('archive: CPU per MiB of oplog', own.cpu, 'ms', pbm.cpu, { ratioAtMost: 2.2, detail });
    yield compared('archive: stored', own.stored, 'MiB', pbm.stored, { ratioAtMost: 0.9 });
    const [small, large] = [await backlog(own.db, MEGABYTES / 5), await backlog(own.db, 2 * MEGABYTES)];
    yield compared(
      'archive: uploading a backlog against writing it',
      large.uploadMillis,
      'ms',
      large.writeMillis,
      { ratioAtMost: 0.6 },
    );
    yield compared('archive: peak memory at ten times the backlog', large.peak, 'MiB', small.peak, {
      ratioAtMost: 1.2,
    });
    await killChild(stack.agents.get('local'));
    const merging = ((await mergeCost(own.path, 'own')) * own.stored) / own.megabytes;
    yield compared('archive: CPU per MiB with the later merge', own.cpu + merging, 'ms', pbm.cpu, {
      ratioAtMost: 2.2,
    });
  } finally {
    await stack.stop();
  }
}
