/**
 * From the start of a control plane to a converged fleet, against Belay 0.1.0. Each version fills its own store and
 * runs its own fake agents.
 */
import {
  type Convergence,
  fleetSize,
  type RunningFleet,
  releasedVersion,
  restart,
  untilIdle,
  WORKING_TREE,
  withFleet,
} from './fleetProcesses.part.ts';
import { type BenchResult, compared, load, say } from './lib.ts';

export const name = 'restart';
export const withoutMongodb = true;

const SCALE = Number(process.env['BELAY_BENCH_SCALE'] ?? 1);
const ROUNDS = Number(process.env['BELAY_BENCH_ROUNDS'] ?? 3);

export async function run(): Promise<readonly BenchResult[]> {
  const size = fleetSize(SCALE);
  const baseline = await withFleet(await releasedVersion('0.1.0'), size, restarts);
  const current = await withFleet(WORKING_TREE, size, restarts);
  // A round in which agents reconnect after the grace period also measures the writes of their outage.
  const seconds = (rounds: readonly Convergence[], field: 'millis' | 'cpuMillis'): number =>
    Math.min(...rounds.map((round) => round[field])) / 1_000;
  return [
    compared(
      'restart: all converged, against Belay 0.1.0',
      seconds(current, 'millis'),
      's',
      seconds(baseline, 'millis'),
      { ratioAtMost: 1.3, detail: { ...size, current, baseline, load: load() } },
    ),
    compared(
      'restart: CPU time of the control plane, against Belay 0.1.0',
      seconds(current, 'cpuMillis'),
      's',
      seconds(baseline, 'cpuMillis'),
    ),
  ];
}

async function restarts({ stack, size }: RunningFleet): Promise<readonly Convergence[]> {
  const rounds: Convergence[] = [];
  while (rounds.length < ROUNDS) {
    await untilIdle(stack);
    rounds.push(await restart(stack, size));
    say(JSON.stringify(rounds.at(-1)));
  }
  return rounds;
}
