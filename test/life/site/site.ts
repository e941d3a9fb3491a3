/** An installation as its administrator has it: a control plane, one host, four storages and the command line. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { promisify } from 'node:util';
import { MINUTE } from '../../../src/base/units.ts';
import { applyS3Storage, documentOf } from '../../support/backups.ts';
import type { Fields } from '../../support/database.ts';
import { killChild } from '../../support/hosts.ts';
import { starvable } from '../../support/limits.ts';
import { resticEnvironment } from '../../support/restic.ts';
import { applyPassword, ENCRYPTION } from '../../support/snapshots.ts';
import { commandOf, kill, Stack } from '../../support/stack.ts';
import type { Fault } from '../event.ts';
import { Refusal } from '../judge/violation.ts';
import { Bucket } from './bucket.ts';
import { Controls } from './controls.ts';
import { Disk } from './disk.ts';

const HOST = 'local';

export const directoryStorage = (name: string, path: string): Fields =>
  documentOf('BackupStorage', name, { type: 'Filesystem', path, ...ENCRYPTION });

export interface SiteOptions {
  readonly executable?: string | undefined;
  readonly clocks: readonly NonNullable<Fault['clock']>[];
  readonly needsS3: boolean;
  readonly builds: readonly string[];
}

export class Site {
  readonly stack: Stack;
  readonly controls: Controls;
  disk!: Disk;
  bucket!: Bucket;
  #lastTurn: Promise<unknown> = Promise.resolve();

  private constructor(stack: Stack, { clocks, builds }: SiteOptions) {
    this.stack = stack;
    this.controls = new Controls(stack.dir, clocks, builds);
  }

  static async start(options: SiteOptions): Promise<Site> {
    const { executable, clocks, needsS3 } = options;
    const stack = await Stack.start({
      agents: [],
      env: await resticEnvironment(),
      ...(executable && { executable }),
    });
    stack.patience = 8 * MINUTE;
    const site = new Site(stack, options);
    try {
      site.disk = await Disk.create(stack.dir);
      if (clocks.includes('control-plane')) await site.restartControlPlane();
      if (needsS3) site.bucket = await Bucket.start();
      await site.startAgent();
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

  async startAgent(): Promise<void> {
    const clock = Object.entries(this.controls.environment('agent')).map((entry) => entry.join('='));
    const prefix = [...this.disk.enter, 'env', ...clock, ...starvable(this.stack)];
    await this.inTurn(() => this.stack.startAgent(HOST, { binDir: this.controls.builds, prefix }));
  }

  killAgent(): Promise<void> {
    return killChild(this.stack.agents.get(HOST));
  }

  async stopAgent(): Promise<void> {
    const agent = this.stack.agents.get(HOST);
    if (agent?.kill('SIGTERM')) await once(agent, 'exit');
  }

  /** The agent does not run during `work`, so it ends nothing that it has begun. */
  async whileAgentFrozen<T>(work: () => Promise<T>): Promise<T> {
    const agent = this.stack.agents.get(HOST);
    agent?.kill('SIGSTOP');
    return work().finally(() => agent?.kill('SIGCONT'));
  }

  /** Kills the control plane, and starts it again after `whileDown`. */
  restartControlPlane(whileDown: () => Promise<unknown> = async () => {}): Promise<void> {
    return this.inTurn(async () => {
      await killChild(this.stack.server.process);
      await whileDown();
      this.stack.server = await this.stack.startServer('server', {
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
    this.disk?.close();
    await Promise.all([this.stack.stop(), this.bucket?.close()]);
  }
}
