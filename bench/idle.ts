/**
 * The CPU use of the control plane and the agent with ten idle databases, and their store writes. BELAY_BENCH_MEMBERS
 * is the size of each (3; a mongod takes about 200 MB), and BELAY_BENCH_SECONDS the observation time.
 */
import { replicaSet } from '../test/support/documents.ts';
import { Stack } from '../test/support/stack.ts';
import { VERSION } from './build.part.ts';
import {
  type BenchResult,
  cpuMillis,
  freeRange,
  load,
  measured,
  metricsOf,
  none,
  otherWrites,
  round,
  say,
  sleep,
  until,
} from './lib.ts';

export const name = 'idle';

const CLUSTERS = 10;
const MEMBERS = Number(process.env['BELAY_BENCH_MEMBERS'] ?? 3);
const SECONDS = Number(process.env['BELAY_BENCH_SECONDS'] ?? 60);
/** The settling time for elections, logins and the first reconciles. */
const CALM_SECONDS = 35;

export async function run(): Promise<readonly BenchResult[]> {
  const stack = await Stack.start();
  try {
    for (let i = 0; i < CLUSTERS; i++) {
      await stack.apply(
        replicaSet(`idle${i}`, { members: MEMBERS, version: VERSION, port: await freeRange(MEMBERS) }),
      );
      await stack.untilReady(`idle${i}`);
    }
    say(`${CLUSTERS} clusters of ${MEMBERS} are Ready`);
    await sleep(CALM_SECONDS * 1_000);
    const watched = await watch(stack);
    const detail = { clusters: CLUSTERS, membersEach: MEMBERS, load: load(), ...watched };
    return [
      measured(
        'idle: CPU of the control plane with ten clusters at rest',
        watched.serverShare,
        '% of a core',
        {
          below: 1,
          detail,
        },
      ),
      measured('idle: CPU of the agent that carries them', watched.agentShare, '% of a core', { detail }),
      none('idle: writes to the store besides leases and metric history', watched.writes, detail),
      measured(
        'idle: writes of metric history',
        watched.historyWrites / Math.ceil(SECONDS / 60),
        'per minute',
        { below: 3, detail },
      ),
    ];
  } finally {
    await stack.stop();
  }
}

async function watch(stack: Stack) {
  const server = stack.server.process.pid as number;
  const agent = stack.agents.get('local')?.pid as number;
  const all = async () => metricsOf(stack.server);
  await until('all converged', async () => (await all()).converged === CLUSTERS);
  const [before, cpu, started] = [
    await all(),
    [cpuMillis(server), cpuMillis(agent)] as const,
    performance.now(),
  ];
  await sleep(SECONDS * 1_000);
  const millis = performance.now() - started;
  const share = (pid: number, was: number): number => round(((cpuMillis(pid) - was) / millis) * 100);
  const [serverShare, agentShare] = [share(server, cpu[0]), share(agent, cpu[1])];
  const after = await all();
  return {
    seconds: SECONDS,
    serverShare,
    agentShare,
    passes: after.passes - before.passes,
    passWrites: after.passWrites - before.passWrites,
    writes: otherWrites(after) - otherWrites(before),
    historyWrites: after.historyWrites - before.historyWrites,
  };
}
