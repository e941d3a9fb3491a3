/** An installation as its administrator has it: a control plane, its hosts, four storages and the command line. */

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { promisify } from 'node:util';
import { MINUTE } from '../../../src/base/units.ts';
import { objectPath } from '../../../src/cli/core/connection/client.ts';
import { applyS3Storage, documentOf } from '../../support/backups.ts';
import type { Fields } from '../../support/database.ts';
import { killChild } from '../../support/hosts.ts';
import { starvable } from '../../support/limits.ts';
import { MemberDisk } from '../../support/memberDisk.ts';
import { PowerDisk } from '../../support/powerDisk.ts';
import { resticEnvironment } from '../../support/restic.ts';
import { applyPassword, ENCRYPTION } from '../../support/snapshots.ts';
import { commandOf, kill, Stack } from '../../support/stack.ts';
import type { Environment } from '../environment.ts';
import type { Fault } from '../event.ts';
import { Refusal } from '../judge/violation.ts';
import { Bucket } from './bucket.ts';
import { Controls } from './controls.ts';
import { Disk } from './disk.ts';
import { asHost, createZones, SERVER_FLAGS, ZONES, zoneOf } from './network.ts';

const ONLY_HOST = 'local';
/** The runner knows a member by its port, so the hosts do not share any. */
const PORTS_PER_HOST = 100;

export const directoryStorage = (name: string, path: string): Fields =>
  documentOf('BackupStorage', name, { type: 'Filesystem', path, ...ENCRYPTION });

export interface SiteOptions {
  readonly executable?: string | undefined;
  readonly clocks: readonly NonNullable<Fault['clock']>[];
  readonly needsS3: boolean;
  readonly hasMemberDisks?: boolean;
  readonly hasPowerDisks?: boolean;
  readonly hasZones: boolean;
  readonly environment: Environment;
  readonly builds: readonly string[];
}

export class Site {
  readonly stack: Stack;
  readonly controls: Controls;
  readonly hosts: readonly string[];
  /** The variables of each process of Belay. */
  readonly variables: Readonly<Record<string, string>>;
  /** By host. They are mounted in the script's own mount namespace, so that the runner sees the volumes too. */
  readonly memberDisks = new Map<string, MemberDisk>();
  /** Those of the directory storage and of each agent, if the scenario cuts the power. */
  readonly powerDisks: PowerDisk[] = [];
  readonly #hasZones: boolean;
  disk!: Disk;
  bucket!: Bucket;
  #lastTurn: Promise<unknown> = Promise.resolve();

  private constructor(stack: Stack, variables: Site['variables'], { clocks, builds, hasZones }: SiteOptions) {
    this.stack = stack;
    this.variables = variables;
    this.#hasZones = hasZones;
    this.hosts = hasZones ? Object.values(ZONES).flat() : [ONLY_HOST];
    this.controls = new Controls(stack.dir, clocks, builds);
  }

  static async start(options: SiteOptions): Promise<Site> {
    const { executable, clocks, needsS3, hasZones, environment } = options;
    const variables = { ...(await resticEnvironment()), ...(hasZones && createZones(environment)) };
    const stack = await Stack.start({
      agents: [],
      env: variables,
      server: { args: hasZones ? SERVER_FLAGS : [] },
      ...(executable && { executable }),
    });
    stack.patience = 8 * MINUTE;
    const site = new Site(stack, variables, options);
    try {
      for (const host of options.hasMemberDisks ? site.hosts : [])
        site.memberDisks.set(
          host,
          await MemberDisk.create(`${stack.agentDir(host)}/volumes`, { within: [] }),
        );
      site.disk = await Disk.create(stack.dir);
      if (options.hasPowerDisks)
        for (const directory of [site.disk.path, ...site.hosts.map((host) => stack.agentDir(host))])
          site.powerDisks.push(new PowerDisk(directory, [site.disk.enter]));
      if (clocks.includes('control-plane')) await site.restartControlPlane();
      if (needsS3)
        site.bucket = await Bucket.start({
          isDistant: hasZones,
          isFlaky: environment.includes('flaky-bucket'),
        });
      await site.joinHosts();
      await applyPassword(stack);
      await stack.apply(directoryStorage('disk', site.disk.path));
      await stack.apply(site.spareStorage);
      await stack.apply(directoryStorage('offsite', `${stack.dir}/offsite`));
      if (needsS3) await applyS3Storage(stack, site.bucket.s3, 's3', ENCRYPTION);
      return site;
    } catch (error) {
      await site.stop();
      throw error;
    }
  }

  /** A storage that no fault touches. */
  get spareStorage(): Fields {
    return directoryStorage('spare', `${this.stack.dir}/spare`);
  }

  /** The command prefix of a host's agent. */
  #prefixOf(host: string): readonly string[] {
    const clock = Object.entries(this.controls.environment('agent')).map((entry) => entry.join('='));
    const place = this.#hasZones ? asHost(host) : [];
    const volumes = this.memberDisks.get(host)?.enter ?? [];
    return [...volumes, ...this.disk.enter, ...place, 'env', ...clock, ...starvable(this.stack)];
  }

  /** Resolves when the agent is connected. */
  #startAgent(host: string): Promise<unknown> {
    return this.stack.startAgent(host, {
      binDir: this.controls.builds,
      prefix: this.#prefixOf(host),
      portsFrom: this.hosts.indexOf(host) * PORTS_PER_HOST,
      ...(this.#hasZones && { address: host }),
    });
  }

  /** Joins all hosts to a control plane that does not know them. */
  async joinHosts(): Promise<void> {
    const join = async (host: string): Promise<void> => {
      await this.killAgents([host]);
      this.stack.forgetJoin(host);
      await this.#startAgent(host);
      if (!this.#hasZones) return;
      await this.stack.server.api.request('PATCH', objectPath('hosts', 'default', host), {
        body: documentOf('Host', host, { failureDomains: { zone: zoneOf(host) } }),
      });
    };
    await this.inTurn(() => Promise.all(this.hosts.map(join)));
  }

  /** Starts the agents that have ended. It waits for no connection, because a host may be silent or the control plane down. */
  startAgents(hosts = this.hosts): void {
    for (const host of hosts) {
      const agent = this.stack.agents.get(host);
      if (agent?.exitCode !== null || agent.signalCode !== null) this.#startAgent(host).catch(() => {});
    }
  }

  async killAgents(hosts = this.hosts): Promise<void> {
    await Promise.all(hosts.map((host) => killChild(this.stack.agents.get(host))));
  }

  async stopAgent(host: string): Promise<void> {
    const agent = this.stack.agents.get(host);
    if (agent?.kill('SIGTERM')) await once(agent, 'exit');
  }

  /** No agent runs during `work`, so none ends anything that it has begun. */
  async whileAgentsFrozen<T>(work: () => Promise<T>): Promise<T> {
    const agents = [...this.stack.agents.values()];
    for (const agent of agents) agent.kill('SIGSTOP');
    return work().finally(() => {
      for (const agent of agents) agent.kill('SIGCONT');
    });
  }

  /** Kills the control plane, and starts it again after `whileDown`. */
  restartControlPlane(whileDown: () => Promise<unknown> = async () => {}): Promise<void> {
    return this.inTurn(async () => {
      await killChild(this.stack.server.process);
      await whileDown();
      this.stack.server = await this.stack.startServer('server', {
        args: this.#hasZones ? SERVER_FLAGS : [],
        env: this.controls.environment('control-plane'),
      });
    });
  }

  /** Requests take turns with restarts of the control plane, so that each has a known outcome. */
  inTurn<T>(work: () => Promise<T>): Promise<T> {
    const turn = this.#lastTurn.then(work);
    this.#lastTurn = turn.catch(() => {});
    return turn;
  }

  /** Returns all output. Throws `Refusal` if the command fails. */
  belay(...args: readonly string[]): Promise<string> {
    return this.belayWith('', ...args);
  }

  async belayWith(input: string, ...args: readonly string[]): Promise<string> {
    const { code, out, err } = await this.inTurn(() => this.stack.belay(args, input));
    const isPlanWithChanges = code === 10;
    if (code === 0 || isPlanWithChanges) return out + err;
    throw new Refusal(`belay ${args.join(' ')} exited with ${code}: ${(out + err).trim().slice(-700)}`);
  }

  /** Runs a printed command on the host. Its failure is not a verdict, because the next status is. */
  async shell(command: string): Promise<void> {
    const { executable, server } = this.stack;
    const PATH = `${path.dirname(executable)}:${process.env['PATH']}`;
    const env = { ...process.env, PATH, BELAY_SERVER: server.url, BELAY_TOKEN: server.token };
    const [program, ...args] = [...this.disk.enter, 'sh', '-c', command];
    await promisify(execFile)(program!, args, { env, timeout: 3 * MINUTE }).catch(() => {});
  }

  async deleteDatabase(name: string): Promise<void> {
    if ((await this.inTurn(() => this.stack.object('mongodb', name))) === null) return;
    await this.belay('delete', 'mongodb', name, '--yes');
  }

  processesOf(serviceId: string | undefined): readonly number[] {
    return this.stack
      .mongods()
      .filter((pid) => commandOf(pid).some((argument) => argument.includes(`/services/${serviceId}/`)));
  }

  killMember(serviceId: string | undefined): void {
    for (const pid of this.processesOf(serviceId)) kill(pid);
  }

  async stop(): Promise<void> {
    for (const disk of this.powerDisks) disk.close();
    this.disk?.close();
    for (const disk of this.memberDisks.values()) await disk.close();
    await Promise.all([this.stack.stop(), this.bucket?.close()]);
  }
}
