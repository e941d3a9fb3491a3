/** The steady cost of the fleet's control plane with metric history, against without. */
import { FLEET_OPTIONS } from './fleet.ts';
import { fleetSize, type RunningFleet, restart, WORKING_TREE, withFleet } from './fleetProcesses.part.ts';
import { type Watched, watchSteady } from './fleetSteady.part.ts';
import { type BenchResult, compared, load, none } from './lib.ts';

export const name = 'fleet-history';
export const withoutMongodb = true;

/** Every host's hour of samples is read once in this time. */
const WARM_UP_SECONDS = 60;

export async function run(): Promise<readonly BenchResult[]> {
  const { scale, seconds } = FLEET_OPTIONS;
  const size = fleetSize(scale);
  const inNewProcess = async (fleet: RunningFleet, args: readonly string[]): Promise<Watched> => {
    await restart(fleet.stack, size, args);
    return watchSteady(fleet, WARM_UP_SECONDS, seconds);
  };
  const { on, off } = await withFleet(WORKING_TREE, size, async (fleet) => ({
    on: await inNewProcess(fleet, []),
    off: await inNewProcess(fleet, ['--no-metric-history']),
  }));
  if (on.historyWrites === 0) throw new Error('no metric history was stored; observe for longer');
  const target = { ratioAtMost: 1.25, detail: { ...size, on, off, load: load() } };
  return [
    compared(
      'fleet-history: CPU with metric history, against without',
      on.cpu,
      '% of a core',
      off.cpu,
      target,
    ),
    compared(
      'fleet-history: memory with metric history, against without',
      on.rssMib,
      'MiB',
      off.rssMib,
      target,
    ),
    none(
      'fleet-history: writes to the store besides leases, without metric history',
      off.writes + off.historyWrites,
      { seconds },
    ),
  ];
}
