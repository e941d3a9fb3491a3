/**
 * The steady cost of a fleet whose databases all have a recovery window, beside the same fleet without backups.
 * BELAY_BENCH_SCALE (0.5) and BELAY_BENCH_SECONDS (300, which includes one plan of each database) are as in `fleet`.
 */

import { SECOND } from '../src/base/units.ts';
import { Database } from '../test/support/database.ts';
import type { Stack } from '../test/support/stack.ts';
import { clusterName, type FleetSize } from './fleet.part.ts';
import { fleetSize, PATIENCE, type RunningFleet, WORKING_TREE, withFleet } from './fleetProcesses.part.ts';
import { type Watched, watchSteady } from './fleetSteady.part.ts';
import { ARCHIVE_PERIODS } from './fleetWindows.part.ts';
import { type BenchResult, compared, load, until } from './lib.ts';

export const name = 'fleet-windows';
export const withoutMongodb = true;

const SECONDS = Number(process.env['BELAY_BENCH_SECONDS'] ?? 300);
const WARM_UP_SECONDS = 30;

/** Waits until a sample of the databases has its new snapshot, a running archive and no problem with its backups. */
async function untilProtected(stack: Stack, { clusters }: FleetSize): Promise<void> {
  for (let i = 0; i < clusters; i += Math.ceil(clusters / 50)) {
    const isReady = async (): Promise<boolean> => {
      const status = await new Database(stack, clusterName(i), {}).status();
      const ready = status.conditions?.find(({ type }) => type === 'BackupReady');
      return status.backup?.pitr === 'Running' && ready?.status === 'True';
    };
    await until(`the backups of ${clusterName(i)}`, isReady, PATIENCE, 500);
  }
}

export async function* run(): AsyncGenerator<BenchResult> {
  const size = fleetSize(Number(process.env['BELAY_BENCH_SCALE'] ?? 0.5));
  const steady = (fleet: RunningFleet): Promise<Watched> => watchSteady(fleet, WARM_UP_SECONDS, SECONDS);
  const windowsSince = Math.floor(Date.now() / SECOND) * SECOND;
  const [idle, busy] = await withFleet(WORKING_TREE, { ...size, windowsSince }, async (fleet) => {
    await untilProtected(fleet.stack, size);
    await until('the records', async () => fleet.agents.hasAllRecords, PATIENCE, 500);
    const first = await steady(fleet);
    fleet.agents.upload((SECOND * size.clusters) / ARCHIVE_PERIODS.busy);
    return [first, await steady(fleet)] as const;
  });
  const plain = await withFleet(WORKING_TREE, size, steady);
  for (const [archives, windows, ratioAtMost] of [
    ['idle', idle, 2.5],
    ['busy', busy, 4],
  ] as const)
    yield compared(
      `fleet-windows: CPU with ${archives} archives, against no backups`,
      windows.cpu,
      '% of a core',
      plain.cpu,
      {
        ratioAtMost,
        detail: { ...size, windows, plain, load: load() },
      },
    );
}
