/**
 * What one snapshot costs under 200 scattered updates a second, against `tar | zstd -3 | age` of the same files. BELAY_BENCH_MEMBERS (1)
 * members hold BELAY_BENCH_MEGABYTES (1024) of orders. With BELAY_BENCH_DISK_MEGABYTES, their disk moves only that much in a second,
 * and the hold of a local copy is compared with that of a spool.
 */
import { execFile } from 'node:child_process';
import { rmSync, statfsSync } from 'node:fs';
import { promisify } from 'node:util';
import { GIB, MIB, MINUTE, SECOND } from '../src/base/units.ts';
import type { BackupStatus } from '../src/mongodb/plan/protection/backup/types.ts';
import { startWithoutPbm, windowPolicy } from '../test/support/archive.ts';
import { Backups } from '../test/support/backups.ts';
import { Database } from '../test/support/database.ts';
import { MemberDisk } from '../test/support/memberDisk.ts';
import { nextBackup } from '../test/support/snapshotRestores.ts';
import { SNAPSHOT } from '../test/support/snapshots.ts';
import { VERSION } from './build.part.ts';
import { type BenchResult, compared, load, sleep } from './lib.ts';
import { agentCpu, DOCUMENTS, loadOrders, MEGABYTES, MONGOD, pipeline, updateOrders } from './orders.part.ts';
import { underUpdates, type Writes } from './scatteredUpdates.part.ts';
import { note, type Order } from './snapshot.part.ts';

export const name = 'snapshot-cost';

const MEMBERS = Number(process.env['BELAY_BENCH_MEMBERS'] ?? 1);
const DISK_RATE = Number(process.env['BELAY_BENCH_DISK_MEGABYTES'] ?? 0) * MIB;
/** A local copy leaves a tenth of the volume free, so it does not fit into this much, but a spool does. */
const [DISK, CROWDED] = [40 * MEGABYTES * MIB + 20 * GIB, 4 * MEGABYTES * MIB + 2 * GIB];
/** tar exits with 1 if a file changes, which does not alter its cost. */
const TAR = `{ tar -C "$DATA" --exclude=diagnostic.data --exclude='*Preplog*' -cf - . || [ $? = 1 ]; } | zstd -3 | age -r "$(age-keygen 2>/dev/null | age-keygen -y)"`;

const exec = promisify(execFile);

/** `cpu` is that of the agent with its programs. */
type Sample = NonNullable<BackupStatus['snapshot']> & Writes & { readonly cpu: number };

const policy = (fields = {}) =>
  windowPolicy('disk', {
    archiveInterval: '10s',
    schedules: [{ name: 'rare', cron: '0 0 29 2 *', type: 'snapshot' }],
    proof: { enabled: false },
    ...fields,
  });

async function updating(database: Database, work: () => Promise<unknown>): Promise<Writes> {
  const { connectionString, caPem } = await database.login('big-app');
  return underUpdates({ connectionString, caPem, documents: DOCUMENTS }, work);
}

/** `take` returns the name of the Backup. */
async function sample(database: Database, take: () => Promise<string>): Promise<Sample> {
  await database.withClient((client) =>
    updateOrders(client.db('shop').collection<Order>('orders'), [0, DOCUMENTS], Math.round(DOCUMENTS / 100)),
  );
  await database.commandOnEach({ fsync: 1 });
  let [backup, cpu] = ['', -agentCpu(database.stack)];
  const writes = await updating(database, async () => (backup = await take()));
  cpu += agentCpu(database.stack);
  const { snapshot, message } = await new Backups(database).finished(backup);
  if (snapshot === undefined) throw new Error(`${backup}: ${message}`);
  note(JSON.stringify({ ...snapshot, id: undefined, path: undefined, ...writes, cpu, load: load() }));
  return { ...snapshot, ...writes, cpu };
}

const first = (database: Database): Promise<Sample> =>
  sample(database, () => database.change(policy()).then(() => nextBackup(database)));

const next = (database: Database, backup: string): Promise<Sample> =>
  sample(database, () => new Backups(database).take(backup, SNAPSHOT).then(() => backup));

async function* againstTar(database: Database): AsyncGenerator<BenchResult> {
  const idle = (): Promise<Writes> => updating(database, () => sleep(20 * SECOND));
  const [whole, before, routine, after] = [
    await first(database),
    await idle(),
    await next(database, 'routine'),
    await idle(),
  ];
  const tar = await pipeline(TAR, { DATA: routine.path });
  const detail = { members: MEMBERS, megabytes: MEGABYTES, method: routine.method, load: load() };
  for (const [title, { addedBytes, cpu }] of Object.entries({ first: whole, next: routine })) {
    yield compared(`${title} snapshot: stored`, addedBytes / MIB, 'MiB', tar.bytes / MIB, {
      ratioAtMost: 1.1,
      detail,
    });
    yield compared(`${title} snapshot: CPU`, cpu, 'ms', tar.cpu, { ratioAtMost: 2, detail });
  }
  yield compared('next snapshot: p99, against no snapshot', routine.p99, 'ms', (before.p99 + after.p99) / 2, {
    ratioAtMost: 1.5,
    detail: { ...detail, before: before.p99, after: after.p99 },
  });
}

async function* againstSpool(database: Database, disk: MemberDisk): AsyncGenerator<BenchResult> {
  await first(database);
  disk.limitRate(DISK_RATE);
  const filler = `${disk.files}/filler`;
  // Large files do not stay in the page cache.
  const evict = ['-name', '*.wt', '-size', '+8M', '-exec', 'dd', 'if={}', 'iflag=nocache', 'count=0', ';'];
  const evicting = setInterval(
    () => exec('find', [`${disk.files}/volumes`, ...evict]).catch(() => {}),
    2 * SECOND,
  );
  try {
    for (const snapshotMethod of ['Online', 'Locked']) {
      await database.change(policy({ snapshotMethod }));
      const copy = await next(database, `copy-${snapshotMethod.toLowerCase()}`);
      const { bavail, bsize } = statfsSync(disk.files);
      await exec('fallocate', ['--length', String(bavail * bsize - CROWDED), filler]);
      const spool = await next(database, `spool-${snapshotMethod.toLowerCase()}`);
      rmSync(filler);
      if (!copy.copyBytes || !spool.spoolBytes)
        throw new Error('the snapshots did not use a copy and a spool');
      const detail = { megabytes: MEGABYTES, diskMegabytes: DISK_RATE / MIB, load: load() };
      const title = `${snapshotMethod}, a copy against a spool`;
      yield compared(`${title}: hold`, copy.holdMillis ?? 0, 'ms', spool.holdMillis ?? 0, {
        ratioAtMost: 1,
        detail,
      });
      yield compared(`${title}: stored`, copy.addedBytes / MIB, 'MiB', spool.addedBytes / MIB, { detail });
      yield compared(`${title}: CPU`, copy.cpu, 'ms', spool.cpu, { detail });
    }
  } finally {
    clearInterval(evicting);
    disk.limitRate(0);
  }
}

export async function* run(): AsyncGenerator<BenchResult> {
  const stack = await startWithoutPbm([]);
  stack.patience = 30 * MINUTE;
  const disk = DISK_RATE > 0 ? await MemberDisk.create(stack.agentDir(), { size: DISK }) : null;
  try {
    await stack.startAgent('local', disk ? { prefix: disk.enter } : {});
    const database = await Database.create(stack, 'big', {
      ...{ type: 'ReplicaSet', members: MEMBERS, version: VERSION, ...MONGOD },
      ...(disk && { maintenance: { interruption: 'Allowed' } }),
    });
    await loadOrders(database);
    yield* disk ? againstSpool(database, disk) : againstTar(database);
  } finally {
    await disk?.close();
    await stack.stop();
  }
}
