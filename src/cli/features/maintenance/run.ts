/**
 * `belay maintenance run`: runs a command for each host as its lock is granted, and releases the lock when the host's
 * nodes have recovered. The lock is renewed while the command runs, because releasing it early could take down two
 * members of a replica set.
 */

import { aborted } from 'node:util';
import type { ActionRow, NodeRow, TaskRow } from '../../../api/maintenance.ts';
import { belay } from '../../../base/commandLine.ts';
import { asBelayError, hasCode, ignoring } from '../../../base/error.ts';
import { formatDuration, formatLimit, type Millis, SECOND } from '../../../base/units.ts';
import { type Context, printResult } from '../../core/context.ts';
import { makePainter } from '../../core/display/progress.ts';
import { EXIT, Exit } from '../../core/exit.ts';
import { send, type TaskRequest } from './commands.ts';
import { nameOf, refreshDelay, waiting } from './display.ts';
import { pause, Reconnector } from './reconnector.ts';
import { type CommandTarget, checkCommand, type Started, start, targetOf } from './rollCommand.ts';

interface RunOptions extends TaskRequest {
  readonly allHosts?: boolean;
  /** The delay between the command and the health check. */
  readonly settle: Millis;
  /** Continue with the other hosts after a failure. */
  readonly keepGoing?: boolean;
}

/** The longest sleep between renewal checks, so that a clock change or system suspend is noticed in time. */
const RENEWAL_CHECK: Millis = 30 * SECOND;

/** Exits with 1 if a command failed or was never started, and with 130 after Ctrl-C. */
export async function run(context: Context, command: readonly string[], options: RunOptions): Promise<void> {
  checkCommand(command, options.allHosts || options.hosts.length > 0);
  const hosts = options.allHosts ? await allHosts(context) : options.hosts;
  const task = await send(context, 'tasks', { ...options, hosts });
  const rolling = new RollingRun(context, task, command, options);
  try {
    await rolling.go();
  } finally {
    await rolling.end();
  }
  const { done, failed, total, left } = rolling;
  // The full list lets the user resume with exactly these.
  const rest = left.length === 0 ? '' : `; not started: ${left.join(', ')}`;
  if (context.io.interrupted().aborted) {
    context.terminal.err(`interrupted: ${done} of ${total} done${rest}`);
    throw new Exit(EXIT.interrupted);
  }
  const bad = failed.length === 0 ? '' : `, failed: ${failed.join(', ')}`;
  await printResult(
    context,
    { done, total, failed, notStarted: left },
    `${done} of ${total} done${bad}${rest}`,
  );
  if (failed.length + left.length > 0) throw new Exit(EXIT.failed);
}

const allHosts = async ({ client }: Context): Promise<readonly string[]> =>
  (await client.call('GET maintenance/hosts')).items.map(({ host }) => host);

interface Job {
  readonly id: string;
  readonly action: ActionRow;
  readonly name: string;
  readonly startedAt: Millis;
  /** The duration of the lock and of each renewal. */
  readonly duration: Millis;
  /** The expiry by the local clock, which may differ from the control plane's. */
  until: Millis;
  doing: string;
  command: Started | null;
  /** The lock expired or was released while the command ran. */
  lost: boolean;
}

class RollingRun {
  readonly total: number;
  readonly failed: string[] = [];
  done = 0;
  readonly #context: Context;
  readonly #options: RunOptions;
  readonly #command: readonly string[];
  /** The first Ctrl-C: start no more commands. */
  readonly #stop: AbortSignal;
  /** The second Ctrl-C: stop waiting. */
  readonly #quit: AbortSignal;
  readonly #reconnector: Reconnector;
  readonly #jobs = new Map<string, Job>();
  /** The ids of the actions that have been started. */
  readonly #begun = new Set<string>();
  /** The hosts and nodes whose command has not started. */
  readonly #left: Set<string>;
  readonly #running = new Set<Promise<void>>();
  readonly #paint: (lines: readonly string[]) => void;
  /** An error other than the failure of a command. */
  #fault: unknown = null;
  #reportedDisabled = false;
  #task: TaskRow | null;
  readonly #name: string;

  constructor(context: Context, task: TaskRow, command: readonly string[], options: RunOptions) {
    this.#context = context;
    this.#options = options;
    this.#command = command;
    this.#task = task;
    this.#name = task.name;
    this.total = task.groups.flat().length;
    this.#left = new Set(task.groups.flat().map(nameOf));
    this.#paint = context.quiet ? () => {} : makePainter(context.terminal);
    this.#stop = context.io.interrupted();
    this.#quit = context.io.interruptedAgain();
    this.#reconnector = new Reconnector(context);
    this.#stop.addEventListener('abort', () => this.#onInterrupt());
  }

  /** In the order of the request. */
  get left(): readonly string[] {
    return [...this.#left];
  }

  /** Runs until the task ends, a command fails or the user interrupts. */
  async go(): Promise<void> {
    while (this.#task !== null && !this.#stop.aborted) {
      this.#begin(this.#task);
      this.#show();
      if (this.#running.size > 0) await Promise.race([...this.#running, aborted(this.#stop, this)]);
      else await pause(this.#context, refreshDelay(this.#task, this.#context.now()), this.#stop);
      if (this.#fault !== null) throw this.#fault;
      if (this.#stop.aborted || (this.failed.length > 0 && !this.#options.keepGoing)) return;
      await this.#refresh();
    }
    this.#show();
    if (this.#task === null && this.#left.size > 0)
      this.#context.terminal.err(`task ${this.#name} no longer exists; no further commands will start`);
  }

  /** Starts a job for each newly granted action. */
  #begin(task: TaskRow): void {
    for (const action of task.groups.flat()) {
      const { id, deadline } = action;
      if (id === null || action.state !== 'performed' || this.#begun.has(id)) continue;
      this.#begun.add(id);
      const now = this.#context.now();
      const reported = deadline === null ? Number.POSITIVE_INFINITY : Date.parse(deadline) - now;
      const job: Job = {
        id,
        action,
        name: nameOf(action),
        startedAt: now,
        duration: action.durationMillis,
        until: now + Math.min(action.durationMillis, Math.max(0, reported)),
        doing: this.#command[0] ?? '',
        command: null,
        lost: false,
      };
      this.#jobs.set(id, job);
      const work = this.#work(job)
        .catch((failure) => {
          this.#fault ??= failure;
        })
        .finally(() => this.#running.delete(work));
      this.#running.add(work);
    }
  }

  async #work(job: Job): Promise<void> {
    const target = targetOf(job.action, this.#options.topology, await this.#nodes());
    if (this.#stop.aborted) return;
    const over = new AbortController();
    const renewal = this.#renewLock(job, AbortSignal.any([over.signal, this.#quit]));
    try {
      job.command = start(this.#context, this.#command, job.name, target);
      this.#left.delete(job.name);
      const end = await job.command.ended;
      job.command = null;
      await this.#recordResult(job, target, end);
    } finally {
      over.abort();
      await renewal;
    }
    if (!this.#quit.aborted && !job.lost) await this.#release(job);
    this.#jobs.delete(job.id);
  }

  /** Records success or failure from the exit status and the health of the nodes. */
  async #recordResult(job: Job, target: CommandTarget, end: number | string): Promise<void> {
    const { name } = job;
    if (end !== 0) {
      const how = typeof end === 'number' ? `exit ${end}` : end;
      this.failed.push(`${name} (${how})`);
      this.#context.terminal.err(`${name}: the command failed with ${end}`);
      return;
    }
    job.doing = 'recovering';
    const down = await this.#awaitRecovery(job, target);
    if (down.length > 0) {
      this.failed.push(`${name} (still down: ${down.join(', ')})`);
      this.#context.terminal.err(
        `${name}: ${down.join(', ')} still down ${formatLimit(job.duration)} after the command`,
      );
      return;
    }
    this.done++;
  }

  /** Waits for up to the lock's duration and returns the nodes that are still down; none after Ctrl-C. */
  async #awaitRecovery(job: Job, target: CommandTarget): Promise<readonly string[]> {
    const keys = new Set(target.nodes.map((n) => n.key));
    const until = this.#context.now() + job.duration;
    // Give the control plane time to notice that the nodes went down.
    await pause(this.#context, this.#options.settle, this.#stop);
    for (;;) {
      if (this.#stop.aborted) return [];
      const unhealthy = (await this.#nodes()).filter((n) => keys.has(n.key) && n.state !== 'Up');
      const down = unhealthy.map((n) => n.name);
      if (down.length === 0 || this.#context.now() >= until) return down;
      job.doing = `waiting for ${down.join(', ')}`;
      await pause(this.#context, SECOND, this.#stop);
    }
  }

  /** Renews the lock halfway through each period until the job ends. */
  async #renewLock(job: Job, over: AbortSignal): Promise<void> {
    while (!over.aborted) {
      const wait = job.until - job.duration / 2 - this.#context.now();
      if (wait > 0) {
        await pause(this.#context, Math.min(wait, RENEWAL_CHECK), over);
        continue;
      }
      const request = {
        params: { name: this.#name },
        body: { ids: [job.id], duration: `${job.duration}ms` },
      };
      try {
        const requestedAt = await this.#reconnector.send(async () => {
          const at = this.#context.now();
          await this.#context.client.call('POST maintenance/tasks/{name}/extend', request);
          return at;
        }, over);
        job.until = requestedAt + job.duration;
      } catch (failure) {
        if (over.aborted) return;
        return this.#warnRenewalFailed(job, failure);
      }
    }
  }

  #warnRenewalFailed(job: Job, failure: unknown): void {
    const { terminal } = this.#context;
    job.lost = hasCode(failure, 'NotFound');
    const why = asBelayError(failure).message;
    terminal.err(
      job.lost
        ? `warning: ${job.name} is no longer locked but its command is still running; other tasks can now lock its members`
        : `warning: cannot renew the lock on ${job.name} (${why}); it expires at ${iso(job.until)} and the command is still running`,
    );
  }

  /** A lock that no longer exists counts as released: an earlier reply may have been lost. */
  async #release({ id }: Job): Promise<void> {
    const complete = { params: { name: this.#name }, body: { ids: [id] } };
    await this.#reconnector
      .send(() => this.#context.client.call('POST maintenance/tasks/{name}/complete', complete), this.#quit)
      .catch(ignoring('NotFound'));
  }

  /** Sets `#task` to null if the task has ended. */
  async #refresh(): Promise<void> {
    const refresh = () =>
      this.#context.client.call('POST maintenance/tasks/{name}/refresh', { params: { name: this.#name } });
    this.#task = await this.#reconnector.send(refresh, this.#stop).catch((failure) => {
      if (this.#stop.aborted || this.#isDisabled(failure)) return this.#task;
      if (hasCode(failure, 'NotFound')) return null;
      throw failure;
    });
  }

  /** Maintenance is switched off; the run waits until it is switched on. */
  #isDisabled(failure: unknown): boolean {
    if (!hasCode(failure, 'MaintenanceDisabled')) return false;
    if (!this.#reportedDisabled)
      this.#context.terminal.err(`${failure.message}; waiting until maintenance is switched on`);
    this.#reportedDisabled = true;
    return true;
  }

  async #nodes(): Promise<readonly NodeRow[]> {
    const send = () => this.#context.client.call('GET maintenance/nodes');
    return (await this.#reconnector.send(send, this.#quit)).items;
  }

  #show(): void {
    const doing = [...this.#jobs.values()].map(
      (j) => `${j.name} ${j.doing} (${formatDuration(this.#context.now() - j.startedAt)})`,
    );
    const waits = this.#task === null ? [] : waiting(this.#task);
    const [first] = waits.filter((a) => a.message !== '');
    const width = 20;
    const filled = Math.round((this.done / Math.max(1, this.total)) * width);
    const bar = `${'█'.repeat(filled)}${'░'.repeat(width - filled)}`;
    const why = first === undefined ? '' : `   waiting ${nameOf(first)}: ${first.message}`;
    this.#paint([` ${this.done}/${this.total}  ${bar}  ${doing.join(', ')}${why}`.trimEnd()]);
  }

  get #busy(): readonly Job[] {
    return [...this.#jobs.values()].filter((job) => job.command !== null);
  }

  #onInterrupt(): void {
    const names = this.#busy.map((job) => job.name);
    if (names.length === 0) return;
    if (this.#context.io.terminated?.()) {
      for (const job of this.#busy) job.command?.terminate();
      this.#context.terminal.err(
        `no further commands will start; terminating the command on ${names.join(', ')} and keeping the lock until it exits`,
      );
      return;
    }
    this.#context.terminal.err(
      `no further commands will start; ${names.join(', ')} stays locked until its command exits; press Ctrl-C again to stop waiting`,
    );
  }

  /** Waits for running commands, then drops the task. */
  async end(): Promise<void> {
    // Pending actions would block other tasks meanwhile.
    if (this.#running.size > 0 && this.#task !== null)
      await this.#context.client
        .call('POST maintenance/tasks/{name}/withdraw', { params: { name: this.#name } })
        .catch(() => undefined);
    await Promise.race([Promise.allSettled(this.#running), aborted(this.#quit, this)]);
    if (this.#quit.aborted) return this.#giveUp();
    if (this.#task === null) return;
    try {
      const drop = () =>
        this.#context.client.call('DELETE maintenance/tasks/{name}', { params: { name: this.#name } });
      await this.#reconnector.send(drop, this.#quit);
    } catch (failure) {
      if (hasCode(failure, 'NotFound')) return;
      const until = [...this.#jobs.values()].map((job) => `; ${job.name} is locked until ${iso(job.until)}`);
      this.#context.terminal.err(`task ${this.#name} could not be dropped${until.join('')}`);
    }
  }

  #giveUp(): void {
    for (const job of this.#jobs.values()) {
      const why =
        job.command === null ? 'its lock has not been released' : 'its command may still be running';
      job.command?.abandon();
      this.#context.terminal.err(
        `${job.name} stays locked until ${iso(job.until)}: ${why}. Once it is healthy, run: ${belay(null, 'maintenance', 'drop', this.#name)}`,
      );
    }
  }
}

const iso = (at: Millis): string => new Date(at).toISOString();
