/**
 * The time of each read-only command of the npm package, against `kubectl get` of the same objects on a local API server.
 * One database runs on a real agent, with a backup. In the second pass, 999 more run on fake agents.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { listAll } from '../src/cli/core/connection/client.ts';
import { buildBelay } from '../test/support/build.ts';
import { resticEnvironment } from '../test/support/restic.ts';
import { ROOT, Stack } from '../test/support/stack.ts';
import { ApiServer } from './apiServer.part.ts';
import { fillStore, writeFleet } from './fleet.part.ts';
import {
  converged,
  FakeAgents,
  FLEET_STACK,
  fill,
  startServer,
  stopServer,
  untilIdle,
} from './fleetProcesses.part.ts';
import { type BenchResult, compared, cpuMillis, cpuMillisWithChildren, load, median, round } from './lib.ts';
import { createShop } from './shop.part.ts';

export const name = 'cli';
const ROUNDS = Number(process.env['BELAY_BENCH_ROUNDS'] ?? 5);
const SELECTED = new RegExp(process.env['BELAY_BENCH_COMMANDS'] ?? '');
const OTHERS = { hosts: 20, clusters: 999 };

/** These read every database, or something of each. Their baseline is kubectl's list of all databases. */
const LISTS = [
  'get mongodb',
  'get mongodb -o json',
  'get mongodb -o yaml',
  'get mongodbusers',
  'get hosts',
  'status',
  'events',
  'access',
  'backup report',
  'doctor',
  'doctor --production',
  'maintenance nodes',
];

/** Their baseline is kubectl's `get` of one database. */
const SINGLES = [
  'get mongodb shop',
  'describe mongodb shop',
  'wait mongodb shop --for Ready',
  'logs shop',
  'queries shop',
  'current-ops shop',
  'connect shop --print',
  'operations shop',
  'incidents',
  'silence',
  'audit',
  'backup list shop',
  'backup describe first',
  'backup approve',
  'restore list',
  'restore find shop',
  'plan -f shop.json',
  'apply -f shop.json --dry-run',
  'restart shop --plan',
  'convert -f shop.json',
  'maintenance list',
  'maintenance explain --host local',
  'notifications list',
  'token list',
  'api-key list',
  'explain mongodb.spec',
  'catalog',
  'version',
  'complete get mongodb s',
  '--help',
];

/** These report what they find by their exit code. */
const JUDGING = /^(doctor|maintenance explain)|plan/;

type Run = () => Promise<{ readonly millis: number; readonly cpuMillis: number }>;

const childrenMillis = (): number => cpuMillisWithChildren(process.pid) - cpuMillis(process.pid);

const runner =
  (program: string, line: string, cwd: string, env: Readonly<Record<string, string>>): Run =>
  async () => {
    const [cpu, started] = [childrenMillis(), performance.now()];
    const child = spawn(program, line.split(' '), {
      cwd,
      env: { PATH: process.env['PATH'], HOME: cwd, ...env },
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    const [[code], chunks] = await Promise.all([once(child, 'exit'), child.stderr.toArray()]);
    const result = { millis: performance.now() - started, cpuMillis: childrenMillis() - cpu };
    const err = chunks.join('');
    if (code !== 0 && (!JUDGING.test(line) || /^error/m.test(err)))
      throw new Error(`${program} ${line} exited with ${code}: ${err}`);
    return result;
  };

/** The two take turns, after a run of each that fills its caches. The CPU times are means, because the kernel reports them in ticks. */
async function compare(title: string, belay: Run, kubectl: Run, ratioAtMost?: number): Promise<BenchResult> {
  const pairs = [];
  for (let turn = 0; turn <= ROUNDS; turn++) pairs.push({ own: await belay(), peer: await kubectl() });
  const [own, peer] = [pairs.slice(1).map(({ own }) => own), pairs.slice(1).map(({ peer }) => peer)];
  const time = (runs: typeof own): number => median(runs.map(({ millis }) => millis));
  const cpu = (runs: typeof own): number => runs.reduce((sum, run) => sum + run.cpuMillis, 0) / ROUNDS;
  return compared(`cli: ${title}`, time(own), 'ms', time(peer), {
    ...(ratioAtMost && { ratioAtMost }),
    detail: {
      cpuMillis: round(cpu(own)),
      kubectlCpuMillis: round(cpu(peer)),
      cpuRatio: round(cpu(own) / cpu(peer)),
      load: load(),
    },
  });
}

export async function* run(): AsyncGenerator<BenchResult> {
  const executable = path.join(await buildBelay(), 'bin/belay');
  await using apiServer = await ApiServer.start();
  const stack = await Stack.start({
    ...FLEET_STACK,
    executable,
    env: { ...FLEET_STACK.env, ...(await resticEnvironment()) },
  });
  const belay = (line: string, env: Readonly<Record<string, string>> = {}): Run =>
    runner(executable, line, stack.dir, {
      BELAY_SERVER: stack.server.url,
      BELAY_TOKEN: stack.server.token,
      ...env,
    });
  const kubectl = (line: string): Run =>
    runner(apiServer.kubectl, line, stack.dir, { KUBECONFIG: apiServer.kubeconfig });

  async function* measure(size: string): AsyncGenerator<BenchResult> {
    await untilIdle(stack);
    await apiServer.copy(await listAll(stack.server.api, 'mongodb', 'default'));
    for (const line of [...LISTS, ...SINGLES].filter((each) => SELECTED.test(`${each}; ${size}`))) {
      const peer = line.startsWith('get mongodb ')
        ? line
        : `get mongodb${LISTS.includes(line) ? '' : ' shop'}`;
      const target = /^get mongodb( shop)?$/.test(line) ? 1 : undefined;
      yield await compare(`${line}; ${size}`, belay(line), kubectl(peer), target);
    }
  }

  let agents: FakeAgents | undefined;
  try {
    // It is placed before the fake hosts exist.
    await createShop(stack);
    const { status: _, ...shop } = JSON.parse(await stack.run('get', 'mongodb', 'shop', '-o', 'json'));
    writeFileSync(path.join(stack.dir, 'shop.json'), JSON.stringify({ ...shop, metadata: { name: 'shop' } }));
    yield* measure('1 database');

    await stopServer(stack);
    await startServer(stack, ['--tls']);
    const env = { BELAY_CA_FILE: path.join(stack.dir, 'server/control-plane-ca.pem') };
    yield await compare(
      'get mongodb with TLS; 1 database',
      belay('get mongodb', env),
      kubectl('get mongodb'),
      1,
    );

    const fleet = await fill(stack, (dataDir, url) => fillStore(dataDir, OTHERS, [url]));
    const started = await startServer(stack);
    agents = new FakeAgents(ROOT, writeFleet(stack.dir, fleet));
    await converged(stack, { hosts: OTHERS.hosts + 1, clusters: OTHERS.clusters + 1 }, started);
    yield* measure('1,000 databases');
  } finally {
    agents?.stop();
    await stack.stop();
  }
}
