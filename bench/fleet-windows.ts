/**
 * The steady cost of a fleet whose databases all have a recovery window, beside the same fleet without backups, and beside
 * Belay 0.5.0 without backups. BELAY_BENCH_SCALE and BELAY_BENCH_SECONDS are as in `fleet`.
 */

import { SECOND } from '../src/base/units.ts';
import { Database } from '../test/support/database.ts';
import type { Stack } from '../test/support/stack.ts';
import { clusterName, type FleetSize } from './fleet.part.ts';
import { FLEET_OPTIONS } from './fleet.ts';
import {
  fleetSize,
  PATIENCE,
  releasedVersion,
  type Version,
  WORKING_TREE,
  withFleet,
} from './fleetProcesses.part.ts';
import { type Watched, watchSteady } from './fleetSteady.part.ts';
import { type BenchResult, compared, load, sleep, until } from './lib.ts';

export const name = 'fleet-windows';
export const withoutMongodb = true;

const WARM_UP_SECONDS = 30;
/** After its start, the control plane derives a key for the record of each database. */
const RECORD_SECONDS = 0.15;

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

const steady = (version: Version, size: FleetSize): Promise<Watched> =>
  withFleet(version, size, async (fleet) => {
    if (size.windowsSince)
      await Promise.all([untilProtected(fleet.stack, size), sleep(size.clusters * RECORD_SECONDS * SECOND)]);
    return watchSteady(fleet, WARM_UP_SECONDS, FLEET_OPTIONS.seconds);
  });

export async function* run(): AsyncGenerator<BenchResult> {
  const size = fleetSize(FLEET_OPTIONS.scale);
  const windows = await steady(WORKING_TREE, {
    ...size,
    windowsSince: Math.floor(Date.now() / SECOND) * SECOND,
  });
  const plain = await steady(WORKING_TREE, size);
  const detail = { ...size, windows, plain, load: load() };
  yield compared('fleet-windows: CPU, against no backups', windows.cpu, '% of a core', plain.cpu, {
    ratioAtMost: 1.3,
    detail,
  });
  const released = await steady(await releasedVersion('0.5.0'), size);
  yield compared(
    'fleet-windows: memory, against Belay 0.5.0 without backups',
    windows.rssMib,
    'MiB',
    released.rssMib,
    {
      ratioAtMost: 0.75,
      detail: { released },
    },
  );
}
