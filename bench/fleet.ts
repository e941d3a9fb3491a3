/**
 * One control plane on SQLite with 2,000 fake agents, 10,000 databases and 30,000 members, all converged.
 * BELAY_BENCH_SCALE shrinks the fleet, and BELAY_BENCH_SECONDS is how long each steady state is observed.
 */
import path from 'node:path';
import { statusOf } from '../src/cli/core/display/status.ts';
import { LEASE_PARTITIONS } from '../src/engine/limits.ts';
import { RELEASES } from '../test/support/release.ts';
import { ROOT, type Server, Stack } from '../test/support/stack.ts';
import { clusterName, type FleetSize, fillStore, MEMBERS, userDocument, writeFleet } from './fleet.part.ts';
import {
  type Convergence,
  converged,
  FakeAgents,
  FLEET_STACK,
  fill,
  fleetSize,
  numbers,
  PATIENCE,
  peers,
  releasedVersion,
  restart,
  startServer,
  untilIdle,
  withFleet,
} from './fleetProcesses.part.ts';
import { reportsPerSecond, watch, watchScraped, watchSteady } from './fleetSteady.part.ts';
import {
  type BenchResult,
  compared,
  load,
  measured,
  metricsOf,
  none,
  quantile,
  round,
  say,
  sleep,
  until,
} from './lib.ts';

export const name = 'fleet';
export const withoutMongodb = true;

export interface FleetOptions {
  readonly scale: number;
  /** Each steady state. */
  readonly seconds: number;
  readonly changes: number;
  /** With a PostgreSQL store a second control plane shares the work, and the first is killed instead of restarted. */
  readonly storeUrl?: string;
}

export const FLEET_OPTIONS: FleetOptions = {
  scale: Number(process.env['BELAY_BENCH_SCALE'] ?? 1),
  seconds: Number(process.env['BELAY_BENCH_SECONDS'] ?? 60),
  changes: Number(process.env['BELAY_BENCH_CHANGES'] ?? 300),
};

/** A release reconciles each database a second time within 30 s of its start, which is not a steady cost. */
const WARM_UP_SECONDS = 30;

export async function run(): Promise<readonly BenchResult[]> {
  const { scale, seconds } = FLEET_OPTIONS;
  const wanted = process.env['BELAY_BENCH_RELEASE'] ?? '0.4.0';
  const release = RELEASES.find((known) => known === wanted);
  if (release === undefined) throw new Error(`BELAY_BENCH_RELEASE must be one of ${RELEASES.join(', ')}`);
  const baseline = await withFleet(await releasedVersion(release), fleetSize(scale), (fleet) =>
    watchSteady(fleet, WARM_UP_SECONDS, seconds),
  );
  const { results, steadyCpu } = await runFleet(FLEET_OPTIONS);
  const target = { ratioAtMost: 0.6, detail: { baseline, scale, load: load() } };
  return [
    ...results,
    compared(`fleet: steady CPU, against Belay ${release}`, steadyCpu, '% of a core', baseline.cpu, target),
  ];
}

interface FleetResults {
  readonly results: readonly BenchResult[];
  /** With reports and scrapes, in percent of a core. */
  readonly steadyCpu: number;
}

export async function runFleet({ scale, seconds, changes, storeUrl }: FleetOptions): Promise<FleetResults> {
  const size = fleetSize(scale);
  const stack = await Stack.start({ ...FLEET_STACK, ...(storeUrl === undefined ? {} : { storeUrl }) });
  let agents: FakeAgents | null = null;
  try {
    const fleet = await fill(stack, (dataDir, url) => fillStore(dataDir, size, [url], storeUrl));
    const first = await startServer(stack);
    const args = ['--master-key-file', path.join(stack.dir, 'server', 'master.key')];
    const second = storeUrl === undefined ? null : await stack.startServer('second', { args });
    if (second !== null) peers.set(stack, second);
    const urls = second === null ? fleet.urls : [...fleet.urls, second.agentUrl];
    agents = new FakeAgents(ROOT, writeFleet(stack.dir, { ...fleet, urls }));
    const begun = await converged(stack, size, first);
    say(`converged after ${begun.millis} ms`);
    if (second !== null) await balanced(stack, size);
    await untilIdle(stack);
    // The first scrape compiles its code, so it is not measured.
    await watchScraped(stack, 1);
    const still = await watch(stack, seconds);
    agents.report(reportsPerSecond(size));
    const reporting = await watch(stack, seconds);
    const scraped = await watchScraped(stack, seconds);
    const changed = await change(stack, agents, size, changes);
    await settled(stack, size, changed.clusters);
    agents.report(0);
    const again = second === null ? await restart(stack, size) : await takeOver(stack, size, second);
    const context = { ...size, members: size.clusters * MEMBERS, users: size.clusters, scale, load: load() };
    const results = [
      measured('fleet: CPU of the control plane, all quiet', still.cpu, '% of a core', {
        below: 100,
        detail: { ...context, ...still },
      }),
      measured(
        'fleet: CPU of the control plane, every member reports unchanged every 30 s',
        reporting.cpu,
        '% of a core',
        {
          below: 100,
          detail: { ...context, ...reporting },
        },
      ),
      measured(
        'fleet: CPU of the control plane, with reports and a scrape every 30 s',
        scraped.cpu,
        '% of a core',
        { below: 100, detail: { ...context, ...scraped } },
      ),
      measured(
        'fleet: memory of the control plane (RSS)',
        Math.max(reporting.rssMib, scraped.rssMib),
        'MiB',
        {
          below: 2_048,
          detail: context,
        },
      ),
      none(
        'fleet: writes to the store besides leases and metric history',
        still.writes + reporting.writes + scraped.writes,
        {
          ...context,
          seconds: 3 * seconds,
          storeWritesPerSecond: round(
            (still.storeWrites + reporting.storeWrites + scraped.storeWrites) / (3 * seconds),
          ),
        },
      ),
      measured('fleet: change of a spec to its agent, median', quantile(changed.millis, 0.5), 'ms', {
        detail: { changes, ...context },
      }),
      measured(
        'fleet: change of a spec to its agent, 99th percentile',
        quantile(changed.millis, 0.99),
        'ms',
        {
          below: 1_000,
          detail: { changes, most: round(Math.max(...changed.millis)), ...context },
        },
      ),
      measured(
        `fleet: all converged after a ${second === null ? 'restart' : 'takeover'}`,
        again.millis / 1_000,
        's',
        {
          detail: { ...again, firstStartSeconds: round(begun.millis / 1_000), ...context },
        },
      ),
    ];
    return { results, steadyCpu: scraped.cpu };
  } finally {
    agents?.stop();
    await stack.stop();
  }
}

async function balanced(stack: Stack, size: FleetSize): Promise<void> {
  const held = async (): Promise<number> =>
    ((await (await fetch(`${stack.server.url}/readyz`)).json()) as { leases: number }).leases;
  await until('the leases are shared', async () => (await held()) === LEASE_PARTITIONS / 2, PATIENCE, 500);
  await converged(stack, size, performance.now());
}

/** Kills the first control plane. `firstReconcileMillis` ends when the second uses one of its leases. */
async function takeOver(
  stack: Stack,
  size: FleetSize,
  second: Server,
): Promise<Convergence & { readonly firstReconcileMillis: number }> {
  await until(
    'agents connected to the second',
    async () => (await metricsOf(second)).connected === size.hosts,
    PATIENCE,
    500,
  );
  const before = (await metricsOf(second)).converged;
  const killed = performance.now();
  stack.server.process.kill('SIGKILL');
  stack.server = second;
  await until('the second reconciles', async () => (await numbers(stack)).converged > before, PATIENCE, 100);
  const firstReconcileMillis = Math.round(performance.now() - killed);
  return { ...(await converged(stack, size, killed)), firstReconcileMillis };
}

// ── changes ────────────────────────────────────────────────────────────────────────────────────────────────────────

interface Changes {
  readonly millis: readonly number[];
  readonly clusters: ReadonlySet<number>;
}

/** Changes the roles of users of random clusters, one after the other, and waits for each at its primary's agent. */
async function change(
  stack: Stack,
  agents: FakeAgents,
  { clusters }: FleetSize,
  count: number,
): Promise<Changes> {
  const millis: number[] = [];
  const changed = new Set<number>();
  for (let i = 0; i < count; i++) {
    const cluster = Math.floor(Math.random() * clusters);
    changed.add(cluster);
    const arrival = agents.next(`svc-${clusterName(cluster)}-0`, 'reconcileUsers');
    const started = performance.timeOrigin + performance.now();
    await stack.apply(userDocument(cluster, ['read', `role${i}`]));
    millis.push((await arrival) - started);
    await sleep(Math.random() * 40);
  }
  return { millis, clusters: changed };
}

/** Every changed user is Ready again for its newest generation. */
async function settled(stack: Stack, size: FleetSize, clusters: ReadonlySet<number>): Promise<void> {
  for (const cluster of clusters) {
    await stack.untilPhase(`${clusterName(cluster)}-app`, 'Ready', 'default', 'mongodbusers');
    const { phase } = statusOf((await stack.object('mongodb', clusterName(cluster))) ?? ({} as never));
    if (phase !== 'Ready') throw new Error(`${clusterName(cluster)} is ${phase}`);
  }
  const { converged: count } = await numbers(stack);
  if (count !== size.clusters) throw new Error(`${count} of ${size.clusters} clusters are converged`);
}
