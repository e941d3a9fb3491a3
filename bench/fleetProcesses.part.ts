/** The processes of the fleet benchmarks: the real control plane, and one process with all fake agents. */
import { type ChildProcess, fork } from 'node:child_process';
import path from 'node:path';
import { installRelease, type Release } from '../test/support/release.ts';
import { ROOT, type Server, Stack, type StackOptions } from '../test/support/stack.ts';
import { type FleetFile, type FleetSize, fillStore, MEMBERS, writeFleet } from './fleet.part.ts';
import { type ControlPlaneMetrics, cpuMillis, metricsOf, say, until } from './lib.ts';
import type { FromPlayer, ToPlayer } from './player.part.ts';

/** The longest wait for the whole fleet. */
export const PATIENCE = 1_800_000;

/** Tests replace the catalog of advisories with an empty one. A fleet uses the shipped one, because advisories enlarge each status. */
export const FLEET_STACK: StackOptions = { agents: [], env: { BELAY_CATALOG: '' } };

export const fleetSize = (scale: number): FleetSize => ({
  hosts: Math.max(MEMBERS, Math.round(2_000 * scale)),
  clusters: Math.max(1, Math.round(10_000 * scale)),
});

/** A source tree of Belay. Each fills its own store and runs its own fake agents. */
export interface Version {
  readonly root: string;
  readonly fillStore: (dataDir: string, size: FleetSize, agentUrl: string) => Promise<FleetFile>;
}

export const WORKING_TREE: Version = {
  root: ROOT,
  fillStore: (dataDir, size, agentUrl) => fillStore(dataDir, size, [agentUrl]),
};

export async function releasedVersion(release: Release): Promise<Version> {
  const root = path.resolve(await installRelease(release), '../..');
  const released = await import(path.join(root, 'bench/fleet.part.ts'));
  return {
    root,
    fillStore: (dataDir, size, agentUrl) =>
      released.fillStore(dataDir, size, release === '0.1.0' ? agentUrl : [agentUrl]),
  };
}

export interface RunningFleet {
  readonly stack: Stack;
  readonly agents: FakeAgents;
  readonly size: FleetSize;
}

/** Starts a fleet with one control plane, and calls `measure` once it has converged and is idle. */
export async function withFleet<T>(
  { root, fillStore }: Version,
  size: FleetSize,
  measure: (fleet: RunningFleet) => Promise<T>,
): Promise<T> {
  const stack = await Stack.start({ ...FLEET_STACK, executable: path.join(root, 'bin/belay') });
  let agents: FakeAgents | null = null;
  try {
    const fleet = await fill(stack, (dataDir, agentUrl) => fillStore(dataDir, size, agentUrl));
    const started = await startServer(stack);
    agents = new FakeAgents(root, writeFleet(stack.dir, fleet));
    await converged(stack, size, started);
    // The first snapshots and their records keep writing for minutes.
    if (!size.windowsSince) await untilIdle(stack);
    return await measure({ stack, agents, size });
  } finally {
    agents?.stop();
    await stack.stop();
  }
}

/** Stops the control plane, whose first start created its key and CA, and writes the fleet to its store. */
export async function fill<T>(
  stack: Stack,
  write: (dataDir: string, agentUrl: string) => Promise<T>,
): Promise<T> {
  await stopServer(stack);
  const started = performance.now();
  const fleet = await write(path.join(stack.dir, 'server'), stack.server.agentUrl);
  say(`fleet stored in ${Math.round(performance.now() - started)} ms`);
  return fleet;
}

export const pidOf = (stack: Stack): number => stack.server.process.pid as number;

export async function stopServer(stack: Stack): Promise<void> {
  const { process: child } = stack.server;
  const ended = new Promise((resolve) => child.once('exit', resolve));
  child.kill('SIGTERM');
  await ended;
}

/** Returns the time at which the process was started. */
export async function startServer(stack: Stack, args: readonly string[] = []): Promise<number> {
  const started = performance.now();
  stack.server = await stack.startServer('server', { args });
  say(`control plane ready after ${Math.round(performance.now() - started)} ms`);
  return started;
}

export async function restart(
  stack: Stack,
  size: FleetSize,
  args: readonly string[] = [],
): Promise<Convergence> {
  await stopServer(stack);
  return converged(stack, size, await startServer(stack, args));
}

/** A stack's second control plane. */
export const peers = new WeakMap<Stack, Server>();

/** The first control plane's metrics. Converged databases and the writes of reconciles are summed over both. */
export async function numbers(stack: Stack): Promise<ControlPlaneMetrics> {
  const own = await metricsOf(stack.server);
  const peer = peers.get(stack);
  if (peer === undefined || peer === stack.server) return own;
  const { converged, passWrites } = await metricsOf(peer);
  return { ...own, converged: own.converged + converged, passWrites: own.passWrites + passWrites };
}

export interface Convergence {
  readonly millis: number;
  readonly cpuMillis: number;
  readonly connectedMillis: number;
  readonly passWrites: number;
  readonly passes: number;
}

/** Waits until every agent is connected and every database has converged. */
export async function converged(stack: Stack, size: FleetSize, started: number): Promise<Convergence> {
  let connectedMillis = 0;
  let printed = performance.now();
  let last = await numbers(stack);
  await until(
    'the whole fleet converged',
    async () => {
      last = await numbers(stack);
      if (performance.now() - printed > 10_000) {
        printed = performance.now();
        say(
          `  ${last.connected} connected, ${last.converged} converged, ${last.passWrites} writes, CPU ${cpuMillis(pidOf(stack))} ms`,
        );
      }
      if (connectedMillis === 0 && last.connected === size.hosts)
        connectedMillis = Math.round(performance.now() - started);
      return connectedMillis > 0 && last.converged === size.clusters;
    },
    PATIENCE,
    500,
  );
  const millis = Math.round(performance.now() - started);
  const { passes, passWrites } = last;
  return { millis, connectedMillis, cpuMillis: Math.round(cpuMillis(pidOf(stack))), passes, passWrites };
}

/** Waits for a second in which no reconcile writes. */
export async function untilIdle(stack: Stack): Promise<void> {
  let before = -1;
  await until(
    'no more writes',
    async () => {
      const { passWrites } = await numbers(stack);
      const same = passWrites === before;
      before = passWrites;
      return same;
    },
    PATIENCE,
    1_000,
  );
}

export class FakeAgents {
  /** The storages have the record of every database. */
  hasAllRecords = false;
  readonly #child: ChildProcess;
  readonly #waiting = new Map<string, (at: number) => void>();

  /** `root` is the source tree whose agents run: the working tree or a release. */
  constructor(root: string, fleetFile: string) {
    this.#child = fork(path.join(root, 'bench/player.part.ts'), [fleetFile], {
      execArgv: ['--disable-warning=ExperimentalWarning'],
    });
    this.#child.on('message', (message: FromPlayer) => {
      this.hasAllRecords ||= message.t === 'recorded';
      if (message.t === 'run') this.#waiting.get(`${message.serviceId} ${message.kind}`)?.(message.at);
    });
  }

  report(perSecond: number): void {
    this.#child.send({ t: 'report', perSecond } satisfies ToPlayer);
  }

  upload(perSecond: number): void {
    this.#child.send({ t: 'upload', perSecond } satisfies ToPlayer);
  }

  /** When the next command of this kind arrives at a member's agent, in milliseconds since 1970. */
  next(serviceId: string, kind: string): Promise<number> {
    const key = `${serviceId} ${kind}`;
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => reject(new Error(`nothing arrived: ${key}`)), 60_000);
      this.#waiting.set(key, (at) => {
        clearTimeout(timer);
        this.#waiting.delete(key);
        resolve(at);
      });
    });
  }

  stop(): void {
    this.#child.kill('SIGKILL');
  }
}
