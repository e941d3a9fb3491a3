/**
 * Runs a control plane, agents and their members in one temporary directory, on free ports, and kills them at the
 * end. It uses only the executables, the API and the official driver.
 */

import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createWriteStream, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { MongoClient, type MongoClientOptions } from 'mongodb';
import type { ApiObject } from '../../src/api/objects.ts';
import type { BelayError } from '../../src/base/error.ts';
import { Secret } from '../../src/base/secret.ts';
import { objectPath } from '../../src/cli/core/connection/client.ts';
import { type AnyStatus, statusOf } from '../../src/cli/core/display/status.ts';
import { TestClient } from './apiClient.ts';
import { NEUTRAL_CATALOG } from './catalog.ts';
import { freePort } from './engine/freePort.ts';
import { silencePorts } from './lostHosts.ts';
import { MONGODB_DIR } from './mongodb.ts';

export const ROOT = fileURLToPath(new URL('../..', import.meta.url));
/** Tests run the package that `buildBelay` has built. Benchmarks run the source. */
export const BELAY = path.join(process.env['BELAY_TEST_BUILD'] ?? ROOT, 'bin/belay');

/** Real clocks run in journeys; this is only how long a broken one may take to fail. */
export const PATIENCE = 200_000;
/** Time limit of a test with several waits. */
export const LONG = 240_000;

export interface Server {
  readonly process: ChildProcess;
  readonly url: string;
  readonly agentUrl: string;
  readonly token: string;
  readonly api: TestClient;
}

export interface ServerStart {
  readonly storeUrl?: string;
  readonly ports?: { readonly api: number; readonly agents: number };
  readonly args?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

export interface StackOptions {
  readonly executable?: string;
  readonly server?: ServerStart;
  readonly storeUrl?: string;
  readonly agents?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

export class Stack {
  readonly dir: string;
  readonly #env: Readonly<Record<string, string>>;
  readonly #options: StackOptions;
  readonly #processes = new Set<ChildProcess>();
  #spawned = 0;
  /** A random range below the ephemeral ports, so that concurrent stacks rarely collide. */
  readonly #firstPort = 10_000 + 20 * randomInt(1_000);
  readonly #joined = new Map<string, string>();
  /** Starts each agent again, as it last ran. */
  readonly #restartAgent = new Map<string, () => ChildProcess>();
  readonly #ports = new Map<string, { api: number; agents: number }>();
  /** Ends the silence of each lost host. */
  readonly #silent = new Map<string, () => void>();
  /** How long a wait may take; more where many members change one after the other. */
  patience = PATIENCE;
  /** The `belay` that new processes run. */
  executable: string;
  server!: Server;
  agents = new Map<string, ChildProcess>();

  private constructor(options: StackOptions) {
    this.#options = options;
    this.executable = options.executable ?? BELAY;
    this.dir = mkdtempSync(path.join(os.tmpdir(), 'belay-test-'));
    this.#env = {
      ...process.env,
      NO_COLOR: '1',
      XDG_CONFIG_HOME: path.join(this.dir, 'config'),
      BELAY_SERVER: '',
      BELAY_TOKEN: '',
      // Real servers take 15 s to leave a set; journeys delete many.
      BELAY_SIM_SHUTDOWN_MILLIS: '500',
      BELAY_QUIESCE_MILLIS: '300',
      BELAY_INSTALL_SOURCES: 'none',
      // Benchmarks and soak tests run without vitest's environment.
      BELAY_CATALOG: NEUTRAL_CATALOG,
      // Builds in the developer's own cache must not be visible to tests.
      XDG_CACHE_HOME: path.join(this.dir, 'cache'),
      // Compiling the source again for every installation would cost seconds per test.
      NODE_COMPILE_CACHE: path.join(ROOT, 'node_modules/.cache/compile'),
      // Node writes that cache on exit, and tests end their agents with SIGKILL.
      NODE_OPTIONS: `--import="data:text/javascript,import m from 'node:module';setTimeout(m.flushCompileCache,20e3).unref()"`,
      ...options.env,
    } as Record<string, string>;
  }

  static async start(options: StackOptions = {}): Promise<Stack> {
    const stack = new Stack(options);
    try {
      stack.server = await stack.startServer('server', options.server);
      for (const name of options.agents ?? ['local']) await stack.startAgent(name);
      return stack;
    } catch (error) {
      await stack.stop();
      throw error;
    }
  }

  /** Runs `belay up`, which holds the control plane and the agent in one process. */
  static async up(args: readonly string[], env: Readonly<Record<string, string>> = {}): Promise<Stack> {
    const stack = new Stack({ env });
    try {
      const [api, agents] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`) as [string, string];
      const child = stack.spawn([
        'up',
        '--data',
        stack.dir,
        '--listen',
        api,
        '--agent-listen',
        agents,
        ...args,
      ]);
      const url = `http://${api}`;
      await lineOf(child, url);
      const token = readFileSync(path.join(stack.dir, 'server', 'admin.token'), 'utf8').trim();
      stack.server = {
        process: child,
        url,
        agentUrl: `https://${agents}`,
        token,
        api: new TestClient(url, new Secret(token)),
      };
      await stack.#configureHost('local', 0);
      return stack;
    } catch (error) {
      await stack.stop();
      throw error;
    }
  }

  /** Starts or restarts a control plane with its own data directory. Its ports stay the same. */
  async startServer(name: string, options: ServerStart = {}): Promise<Server> {
    const data = path.join(this.dir, name);
    const ports = options.ports ?? this.#ports.get(name) ?? { api: 0, agents: 0 };
    const args = [
      'server',
      '--data',
      data,
      '--listen',
      `127.0.0.1:${ports.api}`,
      '--agent-listen',
      `127.0.0.1:${ports.agents}`,
      ...(options.args ?? []),
    ];
    const storeUrl = options.storeUrl ?? this.#options.storeUrl;
    if (storeUrl !== undefined) args.push('--store', storeUrl);
    const child = this.spawn(args, options.env);
    const line = await lineOf(child, 'control plane ready');
    const ready = JSON.parse(line) as { url: string; agents: string[]; tokenFile: string };
    this.#ports.set(name, {
      api: Number(new URL(ready.url).port),
      agents: ports.agents || Number(new URL(ready.agents[0] as string).port),
    });
    const token = readFileSync(ready.tokenFile, 'utf8').trim();
    return {
      process: child,
      url: ready.url,
      agentUrl: ready.agents[0] as string,
      token,
      api: new TestClient(ready.url, new Secret(token)),
    };
  }

  /**
   * Starts an agent; the first time it joins with a one-time token. Several that carry members of one set need an address
   * that is not localhost; on one machine they also keep out of each other's ports (`portsFrom`).
   */
  async startAgent(
    name: string,
    options: {
      readonly urls?: readonly string[];
      readonly binDir?: string;
      readonly address?: string;
      readonly portsFrom?: number;
      readonly flags?: readonly string[];
      /** A command that runs the agent, such as `nsenter`. */
      readonly prefix?: readonly string[];
    } = {},
  ): Promise<ChildProcess> {
    this.#endSilence(name);
    const urls = options.urls ?? [this.server.agentUrl];
    const data = path.join(this.dir, `agent-${name}`);
    const args = [
      'agent',
      '--data',
      data,
      '--name',
      name,
      '--address',
      options.address ?? 'localhost',
      '--bin-dir',
      options.binDir ?? MONGODB_DIR,
      ...(options.flags ?? []),
    ];
    const withoutJoin = [...args];
    this.#restartAgent.set(name, () => this.spawn(withoutJoin, {}, options.prefix));
    let env = {};
    if (!this.#joined.has(name)) {
      const invitation = await this.server.api.request<{ token: string; caFingerprint: string }>(
        'POST',
        '/api/v1/join-tokens',
        { body: { host: name } },
      );
      args.push('--server', ...urls, '--ca-fingerprint', invitation.caFingerprint);
      env = { BELAY_JOIN_TOKEN: invitation.token };
      this.#joined.set(name, data);
    }
    const child = this.spawn(args, env, options.prefix);
    this.agents.set(name, child);
    await this.#configureHost(name, options.portsFrom ?? 0);
    return child;
  }

  /** Starts an agent that has joined, and does not wait for a control plane. */
  restartAgent(name: string): void {
    this.#endSilence(name);
    this.agents.set(name, this.#restartAgent.get(name)!());
  }

  /** Replaces a release with today's code. The agents start first, because the control plane refuses the old ones. */
  async upgrade(options: ServerStart = {}): Promise<void> {
    await Promise.all([this.server.process, ...this.agents.values()].map(terminate));
    this.executable = BELAY;
    for (const name of this.#restartAgent.keys()) this.restartAgent(name);
    this.server = await this.startServer('server', options);
    for (const name of this.agents.keys()) await this.#untilConnected(name);
  }

  /** Connections to these ports of a host get no refusal until its agent starts again. */
  silence(name: string, ports: readonly number[]): void {
    if (!this.#silent.has(name)) this.#silent.set(name, silencePorts(name, ports));
  }

  #endSilence(name: string): void {
    this.#silent.get(name)?.();
    this.#silent.delete(name);
  }

  /** The agent's next start gets a join token again. */
  forgetJoin(name: string): void {
    this.#joined.delete(name);
  }

  async #untilConnected(name: string): Promise<void> {
    await this.until(async () => {
      const host = await this.server.api
        .get<ApiObject>(objectPath('hosts', 'default', name))
        .catch(() => null);
      return (host?.status as { connected?: boolean } | undefined)?.connected === true;
    }, `agent ${name} connected`);
  }

  /** Waits for the host to connect and gives it ports of this stack. */
  async #configureHost(name: string, portsFrom: number): Promise<void> {
    await this.#untilConnected(name);
    await this.server.api.request('PATCH', objectPath('hosts', 'default', name), {
      body: {
        apiVersion: 'belay.dev/v1',
        kind: 'Host',
        metadata: { name },
        spec: { firstPort: this.#firstPort + portsFrom },
      },
    });
  }

  /** Creates an operation and returns its name. */
  async operate(spec: Readonly<Record<string, unknown>>, cluster: string): Promise<string> {
    const body = {
      apiVersion: 'belay.dev/v1',
      kind: 'Operation',
      metadata: {},
      spec: { ...spec, mongodbResourceRef: { name: cluster } },
    };
    const at = objectPath('operations', 'default');
    return (await this.server.api.request<ApiObject>('POST', at, { body })).metadata.name;
  }

  agentDir(name = 'local'): string {
    return path.join(this.dir, `agent-${name}`);
  }

  spawn(
    args: readonly string[],
    env: Readonly<Record<string, string>> = {},
    prefix: readonly string[] = [],
  ): ChildProcess {
    const [command = this.executable, ...rest] = [...prefix, this.executable, ...args];
    const child = spawn(command, rest, {
      env: { ...this.#env, ...env },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    // BELAY_KEEP=1 keeps the temporary directory with these logs.
    const log = createWriteStream(path.join(this.dir, `${args[0]}-${this.#spawned++}.log`));
    child.stdout?.pipe(log, { end: false });
    child.stderr?.pipe(log, { end: false });
    this.#processes.add(child);
    child.on('exit', () => this.#processes.delete(child));
    return child;
  }

  /** Runs a subcommand, and returns its exit code and output. */
  belay(
    args: readonly string[],
    input?: string,
    cwd?: string,
  ): Promise<{ code: number | null; out: string; err: string }> {
    return new Promise((resolve) => {
      const env = { ...this.#env, BELAY_SERVER: this.server.url, BELAY_TOKEN: this.server.token };
      const child = spawn(this.executable, args, { env, cwd, stdio: ['pipe', 'pipe', 'pipe'] });
      let out = '';
      let err = '';
      child.stdout.on('data', (d) => {
        out += d;
      });
      child.stderr.on('data', (d) => {
        err += d;
      });
      child.on('close', (code) => resolve({ code, out, err }));
      child.stdin.end(input ?? '');
    });
  }

  /** Runs a command that must succeed and returns its standard output. */
  async run(...args: readonly string[]): Promise<string> {
    const { code, out, err } = await this.belay(args);
    if (code !== 0) throw new Error(`belay ${args.join(' ')} exited with ${code}:\n${out}${err}`);
    return out;
  }

  /** Accepts a shorter retention and less protection. */
  apply(document: unknown, namespace = 'default'): Promise<{ outcome: string; objects: ApiObject[] }> {
    const send = (query = {}): ReturnType<Stack['apply']> =>
      this.server.api.request('POST', '/api/v1/apply', { body: document, query: { namespace, ...query } });
    // Earlier releases do not know the parameters.
    return send().catch((error: Partial<BelayError>) => {
      const paths = error.problems?.map(({ path }) => path) ?? [];
      const isChange = (path: string): boolean => /^spec\.(backup|deletionProtection)/.test(path);
      if (paths.some(isChange) && error.losses?.some(({ kind, refused }) => refused && kind === 'protection'))
        return send({ acceptLoss: 'protection,backups,restorable-times' });
      return paths.includes('spec.backup.confirmRetention')
        ? send({ deleteBackups: 'true' })
        : Promise.reject(error);
    });
  }

  async object(plural: string, name: string, namespace = 'default'): Promise<ApiObject | null> {
    try {
      return await this.server.api.get<ApiObject>(objectPath(plural, namespace, name));
    } catch (error) {
      if ((error as { code?: string }).code === 'NotFound') return null;
      throw error;
    }
  }

  async status(name: string, namespace = 'default'): Promise<AnyStatus> {
    const object = await this.object('mongodb', name, namespace);
    return object === null ? {} : statusOf(object);
  }

  async untilReady(name: string, namespace = 'default'): Promise<ApiObject> {
    return this.untilPhase(name, 'Ready', namespace);
  }

  async untilPhase(
    name: string,
    phase: string,
    namespace = 'default',
    plural = 'mongodb',
  ): Promise<ApiObject> {
    let last: ApiObject | null = null;
    await this.until(
      async () => {
        last = await this.object(plural, name, namespace).catch(() => last);
        return (
          last !== null &&
          statusOf(last).phase === phase &&
          statusOf(last).observedGeneration === last.metadata.generation
        );
      },
      () => `${plural} ${name} ${phase}; last: ${JSON.stringify(last?.status).slice(0, 3000)}`,
    );
    return last as unknown as ApiObject;
  }

  async untilGone(name: string, namespace = 'default'): Promise<void> {
    await this.until(
      async () => (await this.object('mongodb', name, namespace)) === null,
      `mongodb ${name} gone`,
    );
  }

  /** Polls an outside view; journeys watch processes they do not own. */
  async until(
    condition: () => Promise<boolean> | boolean,
    what: string | (() => string),
    patience = this.patience,
  ): Promise<void> {
    const start = Date.now();
    const end = start + patience;
    while (!(await condition())) {
      if (Date.now() > end) throw new Error(`not reached: ${typeof what === 'string' ? what : what()}`);
      // Long waits poll less often, because each request costs both processes CPU time.
      await new Promise((resolve) => setTimeout(resolve, Math.min(50 + (Date.now() - start) / 20, 1000)));
    }
  }

  /** A driver client, logged in as a MongoDBUser (by object name) or a system user. */
  async connect(
    name: string,
    user: string,
    options: MongoClientOptions = {},
    namespace = 'default',
  ): Promise<MongoClient> {
    const connection = await this.server.api.request<{
      connectionString: string;
      tls: boolean;
      caPem: string;
    }>('POST', `${objectPath('mongodb', namespace, name)}/connection`, { body: { user } });
    const client = new MongoClient(connection.connectionString, {
      serverSelectionTimeoutMS: 60_000,
      ...(connection.tls ? { ca: connection.caPem } : {}),
      ...options,
    } as MongoClientOptions);
    return client.connect();
  }

  /** Ids of this stack's mongod and mongos processes, ascending. Version and configuration checks are left out. */
  mongods(): readonly number[] {
    return this.#supervised('/mongod.conf');
  }

  pbmAgents(): readonly number[] {
    return this.#supervised('/pbm-agent.yaml');
  }

  #supervised(config = ''): readonly number[] {
    return readdirSync('/proc')
      .filter((name) => /^\d+$/.test(name))
      .map(Number)
      .filter((pid) => {
        const command = commandOf(pid).join(' ');
        return (
          command.includes(`--config ${this.dir}/`) &&
          command.includes(config) &&
          !command.includes('--outputConfig')
        );
      })
      .sort((a, b) => a - b);
  }

  async stop(): Promise<void> {
    for (const name of this.#silent.keys()) this.#endSilence(name);
    for (const child of this.#processes) child.kill('SIGKILL');
    await new Promise((resolve) => setTimeout(resolve, 50));
    for (let round = 0; round < 5; round++) {
      const left = this.#supervised();
      if (left.length === 0) break;
      for (const pid of left) kill(pid);
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
    if (process.env['BELAY_KEEP'] === undefined)
      rmSync(this.dir, { recursive: true, force: true, maxRetries: 5 });
  }
}

export function kill(pid: number, signal: NodeJS.Signals = 'SIGKILL'): void {
  try {
    process.kill(pid, signal);
  } catch {
    // gone already
  }
}

/** Kills it after a while, as systemd does: released daemons can hang in their shutdown. */
export async function terminate(child: ChildProcess | undefined): Promise<void> {
  if (!child?.kill('SIGTERM')) return;
  const timer = setTimeout(() => child.kill('SIGKILL'), 60_000);
  await once(child, 'exit').finally(() => clearTimeout(timer));
}

export function commandOf(pid: number): readonly string[] {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0');
  } catch {
    return [];
  }
}

/** The port of a mongod or mongos. */
export function portOf(pid: number): number | null {
  const [, file] = /--config (\S+\.conf)/.exec(commandOf(pid).join(' ')) ?? [];
  return file === undefined ? null : Number(/\bport: (\d+)/.exec(readFileSync(file, 'utf8'))?.[1]);
}

/** The first output line that contains a text. */
export function lineOf(child: ChildProcess, text: string): Promise<string> {
  return new Promise((resolve, reject) => {
    let seen = '';
    const take = (chunk: Buffer): void => {
      seen += chunk.toString('utf8');
      const line = seen
        .split('\n')
        .slice(0, -1)
        .find((l) => l.includes(text));
      if (line !== undefined) resolve(line);
    };
    child.stdout?.on('data', take);
    child.stderr?.on('data', take);
    child.on('exit', (code) =>
      reject(new Error(`ended with ${code} before "${text}":\n${seen.slice(-3000)}`)),
    );
  });
}

/** Which of these tools are there; tests that need one say so in their title when it is not. */
export function has(command: string, ...args: readonly string[]): boolean {
  try {
    execFileSync(command, args, { stdio: 'ignore', timeout: 20_000 });
    return true;
  } catch {
    return false;
  }
}

/** Free ports of this machine, to be named in advance. */
export async function freePorts(count: number): Promise<number[]> {
  const ports = new Set<number>();
  while (ports.size < count) ports.add(await freePort());
  return [...ports];
}
