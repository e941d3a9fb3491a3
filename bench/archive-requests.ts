/**
 * The requests that a new database of three members sends to S3, with one write every two seconds and the default
 * `archiveInterval`. BELAY_BENCH_SECONDS (600) sets the time of observation.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { MINUTE, SECOND } from '../src/base/units.ts';
import { MajorityWriter } from '../src/selftest/writer.ts';
import { startWithoutPbm } from '../test/support/archive.ts';
import { applyS3Storage, Backups } from '../test/support/backups.ts';
import { startCountingProxy } from '../test/support/countingProxy.ts';
import { Database } from '../test/support/database.ts';
import { startS3 } from '../test/support/s3.ts';
import { nextBackup } from '../test/support/snapshotRestores.ts';
import { ENCRYPTION } from '../test/support/snapshots.ts';
import { VERSION } from './build.part.ts';
import { type BenchResult, compared } from './lib.ts';

export const name = 'archive-requests';

const DURATION = Number(process.env['BELAY_BENCH_SECONDS'] ?? 600) * SECOND;
/** Release 0.4.0 sent 62 uploads and 185 listings in ten minutes. */
const RELEASED_REQUESTS = 247;

const kindOf = (line: string): string =>
  `${line.includes('list-type=') ? 'LIST' : line.split(' ')[0]} ${line.includes('oplog/') ? 'archive' : 'other'}`;

export async function* run(): AsyncGenerator<BenchResult> {
  const [s3, stack] = await Promise.all([startS3(), startWithoutPbm()]);
  const proxy = await startCountingProxy(s3);
  try {
    await applyS3Storage(stack, s3, 's3', { ...ENCRYPTION, endpointUrl: proxy.endpointUrl });
    const backup = { storage: 's3', recoveryWindow: '14d' };
    const db = await Database.create(stack, 'shop', {
      type: 'ReplicaSet',
      members: 3,
      version: VERSION,
      backup,
    });
    await nextBackup(db);
    await new Backups(db).condition('Configured');
    const writer = await MajorityWriter.start(await stack.connect('shop', 'shop-app'), 2 * SECOND, {
      bursts: false,
    });
    const first = proxy.requests.length;
    await sleep(DURATION);
    const lines = proxy.requests.slice(first).map(({ line }) => line);
    await writer.close();
    const detail = Object.fromEntries(
      [...Map.groupBy(lines, kindOf)].map(([kind, all]) => [kind, all.length]),
    );
    const inTenMinutes = (lines.length * 10 * MINUTE) / DURATION;
    yield compared('archive-requests: in ten minutes', inTenMinutes, 'requests', RELEASED_REQUESTS, {
      ratioAtMost: 0.6,
      detail,
    });
  } finally {
    await stack.stop();
    proxy.close();
    await s3.close();
  }
}
