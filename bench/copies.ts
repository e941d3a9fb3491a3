/**
 * Two destinations beside one. Two databases of one member take the same writes, one after the other, and archive them to
 * directories. BELAY_BENCH_MEGABYTES (400) sets the size of the inserts.
 */
import { startWithoutPbm } from '../test/support/archive.ts';
import { documentOf } from '../test/support/backups.ts';
import { ENCRYPTION } from '../test/support/snapshots.ts';
import { measure } from './archive.ts';
import { type BenchResult, compared, load } from './lib.ts';

export const name = 'copies';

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
    await one.db.delete();
    const two = await measure(
      stack,
      'two',
      { backup: { ...backup, copies: [{ storage: 'offsite' }] } },
      'oplog',
      agent,
    );
    yield compared('copies: CPU per MiB of oplog', two.cpu, 'ms', one.cpu, {
      ratioAtMost: 1.6,
      detail: { load: load() },
    });
  } finally {
    await stack.stop();
  }
}
