/**
 * Two destinations beside one. Two databases of one member take the same writes, one after the other, and archive them to
 * directories. BELAY_BENCH_MEGABYTES (400) sets the size of the inserts. With TMPDIR on XFS, the locks use reflinks.
 */
import { startWithoutPbm } from '../test/support/archive.ts';
import { Backups, documentOf } from '../test/support/backups.ts';
import type { Database } from '../test/support/database.ts';
import { ENCRYPTION } from '../test/support/snapshots.ts';
import { measure } from './archive.ts';
import { type BenchResult, compared, load, median } from './lib.ts';

export const name = 'copies';

const SNAPSHOTS = 5;

/** The median time for which a snapshot locks the member. */
async function lockOf(db: Database, storages: readonly string[]) {
  const snapshots = [];
  for (let i = 0; i < SNAPSHOTS; i++)
    snapshots.push(
      (await new Backups(db).take(`${db.name}-${i}`, { storage: storages[i % storages.length] })).snapshot!,
    );
  return { millis: median(snapshots.map(({ lockedMillis }) => lockedMillis)), method: snapshots[0]!.method };
}

export async function* run(): AsyncGenerator<BenchResult> {
  const stack = await startWithoutPbm();
  try {
    await stack.apply(
      documentOf('BackupStorage', 'offsite', {
        type: 'Filesystem',
        path: `${stack.dir}/offsite`,
        ...ENCRYPTION,
      }),
    );
    const agent = (): number => stack.agents.get('local')!.pid!;
    const backup = { storage: 'disk', recoveryWindow: '14d', proof: { enabled: false } };
    const one = await measure(stack, 'one', { backup }, 'oplog', agent);
    const single = await lockOf(one.db, ['disk']);
    await one.db.delete();
    const two = await measure(
      stack,
      'two',
      { backup: { ...backup, copies: [{ storage: 'offsite' }] } },
      'oplog',
      agent,
    );
    const both = await lockOf(two.db, ['disk', 'offsite']);
    yield compared('copies: CPU per MiB of oplog', two.cpu, 'ms', one.cpu, {
      ratioAtMost: 1.6,
      detail: { load: load() },
    });
    yield compared('copies: lock of a snapshot', both.millis, 'ms', single.millis, {
      ratioAtMost: 1.1,
      detail: { method: both.method },
    });
  } finally {
    await stack.stop();
  }
}
