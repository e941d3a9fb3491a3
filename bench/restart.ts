/**
 * From the start of a control plane to a converged fleet, against Belay 0.1.0. Each version fills its own store and
 * runs its own fake agents.
 */
import path from 'node:path';
import { installRelease } from '../test/support/release.ts';
import { ROOT, Stack } from '../test/support/stack.ts';
import { type FleetFile, type FleetSize, fillStore, writeFleet } from './fleet.part.ts';
import {
  type Convergence,
  converged,
  FakeAgents,
  fill,
  fleetSize,
  restart,
  startServer,
  untilIdle,
} from './fleetProcesses.part.ts';
import { type BenchResult, compared, load, say } from './lib.ts';

export const name = 'restart';
export const withoutMongodb = true;

const SCALE = Number(process.env['BELAY_BENCH_SCALE'] ?? 1);
const ROUNDS = Number(process.env['BELAY_BENCH_ROUNDS'] ?? 3);

interface Version {
  readonly root: string;
  readonly fillStore: (dataDir: string, size: FleetSize, agentUrl: string) => Promise<FleetFile>;
}

const WORKING_TREE: Version = {
  root: ROOT,
  fillStore: (dataDir, size, agentUrl) => fillStore(dataDir, size, [agentUrl]),
};

export async function run(): Promise<readonly BenchResult[]> {
  const size = fleetSize(SCALE);
  const baseline = await restarts(await firstRelease(), size);
  const current = await restarts(WORKING_TREE, size);
  // A round in which agents reconnect after the grace period also measures the writes of their outage.
  const seconds = (rounds: readonly Convergence[], field: 'millis' | 'cpuMillis'): number =>
    Math.min(...rounds.map((round) => round[field])) / 1_000;
  return [
    compared(
      'restart: all converged, against Belay 0.1.0',
      seconds(current, 'millis'),
      's',
      seconds(baseline, 'millis'),
      { ratioAtMost: 1.2, detail: { ...size, current, baseline, load: load() } },
    ),
    compared(
      'restart: CPU time of the control plane, against Belay 0.1.0',
      seconds(current, 'cpuMillis'),
      's',
      seconds(baseline, 'cpuMillis'),
    ),
  ];
}

async function firstRelease(): Promise<Version> {
  const root = path.resolve(await installRelease('0.1.0'), '../..');
  const { fillStore } = (await import(path.join(root, 'bench/fleet.part.ts'))) as Pick<Version, 'fillStore'>;
  return { root, fillStore };
}

async function restarts({ root, fillStore }: Version, size: FleetSize): Promise<readonly Convergence[]> {
  const stack = await Stack.start({ agents: [], executable: path.join(root, 'bin/belay') });
  let agents: FakeAgents | null = null;
  try {
    const fleet = await fill(stack, (dataDir, agentUrl) => fillStore(dataDir, size, agentUrl));
    const started = await startServer(stack);
    agents = new FakeAgents(root, writeFleet(stack.dir, fleet));
    await converged(stack, size, started);
    const rounds: Convergence[] = [];
    while (rounds.length < ROUNDS) {
      await untilIdle(stack);
      rounds.push(await restart(stack, size));
      say(JSON.stringify(rounds.at(-1)));
    }
    return rounds;
  } finally {
    agents?.stop();
    await stack.stop();
  }
}
