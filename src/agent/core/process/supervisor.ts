/**
 * Starts, restarts and stops one database process. The process keeps running when the agent ends, and the next agent
 * adopts it.
 */

import { backoff } from '../../../base/backoff.ts';
import { isWaiting } from '../../../base/clock.ts';
import { asBelayError } from '../../../base/error.ts';
import type { Millis } from '../../../base/units.ts';
import { EXIT_WATCHDOG } from '../../../model/kinds/watchdog.ts';
import type { CrashFacts, KillFacts, ProcessFacts } from '../../../protocol/facts.ts';
import {
  ADOPTED_POLL,
  RAN_WELL,
  RESTART_CAP,
  RESTART_FIRST,
  STOP_EXTENSION,
  STOP_POLL,
  STOP_TIMEOUT,
} from '../limits.ts';
import { type AdoptionOptions, adoptedExit, findRunning, findStray, noteRunning } from './adoption.ts';
import { crashEvidence } from './crash.ts';
import { causeOfFailedStart, EXIT_PORT, type Exit, type ExitCause, judgeExit } from './exits.ts';
import type { Goal, RunPlan } from './goal.ts';
import { hasCertificates, type RunRecord, sameRun, UNKNOWN_RUN } from './runRecord.ts';

export interface SupervisorOptions extends AdoptionOptions {
  readonly changed: () => void;
  /** Removes secrets from a message, because the log of a failed process can contain them. */
  readonly redact?: (message: string) => string;
  /** Describes the process that holds the member's port. Returns null if the port is free. */
  readonly portHolder?: () => string | null;
  /** Whether the disk has just hung while this process ran. */
  readonly diskHungWith?: (pid: number) => boolean;
  /** Awaited before a process is stopped for a restart; must be bounded. */
  readonly beforeRestart?: () => Promise<void>;
  /** Awaited before a process is stopped because its config says so; must be bounded. */
  readonly beforeStop?: () => Promise<void>;
  /** Awaited before every orderly stop; must be bounded. */
  readonly beforeShutdown?: () => Promise<void> | undefined;
  /** The time to allow for a shutdown that begins now; null unless the process is a working mongod. */
  readonly shutdownTimeout?: () => Millis | null;
  /** Asked after that time, until it returns false. */
  readonly extendsShutdown?: () => boolean;
}

interface Ended {
  readonly since: Millis;
  readonly exit: Exit;
  readonly message: string;
  readonly nextStartAt: Millis | null;
  readonly code?: string;
  readonly cause?: ExitCause | undefined;
}

export class Supervisor {
  readonly #options: SupervisorOptions;
  #goal: Goal = { kind: 'nothing' };
  #run: RunRecord | null = null;
  #adopted = false;
  #answering = false;
  #ended: Ended | null = null;
  #failures = 0;
  #configError: string | null = null;
  #takenOver = 0;
  #stopping = false;
  #killed: KillFacts | undefined;
  #crash: CrashFacts | undefined;
  #closed = false;
  #busy: Promise<void> | null = null;
  #turning = false;
  #again = false;
  #cancelTimer: () => void = () => {};
  #cancelPoll: () => void = () => {};
  #exitWaiters: (() => void)[] = [];

  constructor(options: SupervisorOptions) {
    this.#options = options;
  }

  // ── facts ──────────────────────────────────────────────────────────────────────────────────────────────────────

  get facts(): ProcessFacts {
    if (this.#run) {
      const { pid, since } = this.#run;
      return this.#answering
        ? {
            kind: 'running',
            pid,
            since,
            adopted: this.#adopted,
            ...(this.#stopping ? { stopping: true } : {}),
          }
        : { kind: 'starting', pid, since, ...(this.#run.confirmed && { answered: true }) };
    }
    if (!this.#ended) return { kind: 'absent' };
    const { since, exit, message, nextStartAt, code, cause } = this.#ended;
    return {
      kind: 'exited',
      since,
      exitCode: exit.code,
      signal: exit.signal,
      failures: this.#failures,
      nextStartAt,
      message,
      ...(code === undefined ? {} : { code }),
      ...(cause === undefined ? {} : { [cause]: true }),
    };
  }

  /** The version of the running process, or null if none runs. */
  get version(): string | null {
    return this.#run?.version ?? null;
  }

  /** Version of the config the process runs with (or was stopped for); 0: none yet. */
  get configVersion(): number {
    return this.#takenOver;
  }

  get configError(): string | null {
    return this.#configError;
  }

  get killed(): { readonly killed?: KillFacts } {
    return this.#killed ? { killed: this.#killed } : {};
  }

  get crash(): { readonly crash?: CrashFacts } {
    return this.#crash ? { crash: this.#crash } : {};
  }

  get stopping(): boolean {
    return this.#stopping;
  }

  get pid(): number | null {
    return this.#run?.pid ?? null;
  }

  // ── orders ─────────────────────────────────────────────────────────────────────────────────────────────────────

  /** Finds a process that an earlier agent started, without touching it. Call once, before the first goal. */
  adopt(): void {
    const record = this.#options.control.readRecord();
    this.#killed = record?.killed;
    const running = findRunning(this.#options, record);
    if (running) this.#take(running);
    else if (record?.confirmed) this.#takenOver = record.configVersion;
  }

  #take(record: RunRecord): void {
    this.#run = record;
    this.#crash = record.crash;
    this.#adopted = true;
    this.#takenOver = record.confirmed ? record.configVersion : 0;
    this.#options.log.info('adopted', { service: this.#options.serviceId, pid: record.pid });
    this.#pollAdopted();
  }

  /** Sets the goal. `fresh` resets the backoff, for a new config or a user's request. */
  setGoal(goal: Goal, fresh: boolean): void {
    if (this.#leaving) return;
    this.#goal = goal;
    if (fresh) {
      this.#failures = 0;
      this.#configError = null;
      if (this.#ended) this.#ended = { ...this.#ended, nextStartAt: this.#options.clock.now() };
    }
    void this.converge();
  }

  /** Starts the process again with the same goal. */
  restart(): void {
    if (!this.#run || this.#stopping) return;
    this.#run = { ...this.#run, inputs: '', confirmed: false };
    void this.converge();
  }

  /** The database answered: the process is up with its config. */
  confirm(): void {
    const run = this.#run;
    if (!run || this.#answering) return;
    this.#answering = true;
    this.#configError = null;
    if (!run.confirmed) {
      this.#run = { ...run, confirmed: true };
      noteRunning(this.#options, this.#run);
    }
    this.#takenOver = run.configVersion;
    this.#options.changed();
  }

  /** Checks whether an adopted process is alive, because it sends no exit event. */
  look(): void {
    const exit = this.#run && this.#adopted && adoptedExit(this.#options, this.#run);
    if (exit) this.#exited(exit);
  }

  /** Makes the process what the goal says; calls made meanwhile lead to one more round. */
  converge(): Promise<void> {
    if (this.#busy) {
      this.#again = true;
      return this.#busy;
    }
    const rounds = this.#rounds();
    if (this.#turning) this.#busy = rounds;
    return rounds;
  }

  async #rounds(): Promise<void> {
    this.#turning = true;
    do {
      this.#again = false;
      try {
        await this.#round();
      } catch (failure) {
        const { code, message } = asBelayError(failure);
        this.#failedStart(message, code);
      }
    } while (this.#again && !this.#closed);
    // No await may come between the last check of `again` and this reset, or a call of `converge` would be lost.
    this.#turning = false;
    this.#busy = null;
  }

  async #round(): Promise<void> {
    if (this.#closed) return;
    const goal = this.#goal;
    if (this.#run) {
      if (goal.kind === 'run' && sameRun(this.#run, goal.plan)) {
        this.#keep(this.#run, goal.plan);
        return;
      }
      await this.#stop();
      this.#again = true;
      return;
    }
    if (goal.kind === 'run') await this.#startWhenDue(goal.plan);
    else this.#rest(goal);
  }

  /** The running process already is what the newer config wants: it is taken over without a restart. */
  #keep(run: RunRecord, plan: RunPlan): void {
    const { configVersion, inputs, certificates } = plan;
    // The config does not count as applied until the process has loaded its certificates.
    if (run.inputs === inputs && !hasCertificates(run, plan)) return;
    if (run.configVersion === configVersion && run.inputs === inputs) return;
    this.#run = { ...run, configVersion, inputs, certificates };
    noteRunning(this.#options, this.#run);
    if (this.#answering) this.#takenOver = plan.configVersion;
    this.#options.changed();
  }

  /** The process runs its goal and responds. */
  get isSettled(): boolean {
    const [run, goal] = [this.#run, this.#goal];
    if (!run || goal.kind !== 'run' || !this.#answering || this.#stopping) return false;
    return run.inputs === goal.plan.inputs && hasCertificates(run, goal.plan);
  }

  /**
   * Keeps the process for the config that `publish` stores. The version is recorded first, so that an agent that dies in
   * between does not restart the process.
   */
  keepFor(configVersion: number, publish: () => void): void {
    const run = this.#run;
    if (!run) return;
    this.#options.control.writeRecord({ ...run, configVersion });
    this.#run = { ...run, configVersion };
    try {
      publish();
    } catch (failure) {
      this.#run = run;
      noteRunning(this.#options, run);
      throw failure;
    }
    this.#takenOver = configVersion;
    this.#options.changed();
  }

  /** The running process was seen to present the certificates of the newest goal. */
  tookCertificates(): void {
    const goal = this.#goal;
    if (!this.#run || goal.kind !== 'run') return;
    this.#run = { ...this.#run, certificates: goal.plan.certificates };
    noteRunning(this.#options, this.#run);
    this.#keep(this.#run, goal.plan);
  }

  #rest(goal: Exclude<Goal, { kind: 'run' }>): void {
    if (goal.kind === 'refused') {
      this.#failures = Math.max(this.#failures, 1);
      const since = this.#options.clock.now();
      const { code, message } = goal;
      this.#ended = { since, exit: { code: null, signal: null }, message, nextStartAt: null, code };
    } else {
      this.#ended = null;
      this.#failures = 0;
      if (goal.kind === 'stopped') this.#takenOver = goal.configVersion;
    }
    this.#options.changed();
  }

  // ── start ──────────────────────────────────────────────────────────────────────────────────────────────────────

  async #startWhenDue(plan: RunPlan): Promise<void> {
    const { clock } = this.#options;
    if (this.#ended?.nextStartAt === null) return;
    const due = this.#ended?.nextStartAt ?? 0;
    this.#cancelTimer();
    if (isWaiting(due, clock.now(), RESTART_CAP))
      this.#cancelTimer = clock.at(due, () => void this.converge());
    else await this.#start(plan);
  }

  async #start(plan: RunPlan): Promise<void> {
    const { control, clock, serviceId, log } = this.#options;
    const stray = findStray(this.#options);
    if (stray) {
      this.#take(stray);
      this.#again = true;
      this.#options.changed();
      return;
    }
    const executable = await plan.prepare();
    if (this.#closed || this.#leaving) return;
    const { version, configVersion, inputs, certificates } = plan;
    const what = { executable, version, configVersion, inputs, certificates };
    const intent = { ...UNKNOWN_RUN, since: clock.now(), ...what, ...this.killed, ...this.crash };
    control.writeRecord(intent);
    const child = control.launch(executable, plan, {
      exit: (exit) => {
        if (this.#run?.pid === child?.pid) this.#exited(exit);
      },
      error: (error) => this.#failedStart(`the process could not be started: ${error.message}`),
    });
    if (child === null) return;
    this.#ended = null;
    this.#adopted = false;
    this.#answering = false;
    this.#run = { ...intent, ...child };
    noteRunning(this.#options, this.#run);
    log.info('started', { service: serviceId, pid: child.pid, configVersion: plan.configVersion });
    this.#options.changed();
  }

  #pollAdopted(): void {
    const { clock } = this.#options;
    this.#cancelPoll = clock.at(clock.now() + ADOPTED_POLL, () => {
      this.look();
      if (this.#run && this.#adopted && !this.#closed) this.#pollAdopted();
    });
  }

  // ── end ────────────────────────────────────────────────────────────────────────────────────────────────────────

  #exited(exit: Exit): void {
    const run = this.#run;
    if (!run) return;
    const { clock, control, log, serviceId } = this.#options;
    const ranWell = this.#answering && clock.now() - run.since >= RAN_WELL;
    this.#run = null;
    this.#answering = false;
    this.#cancelPoll();
    control.removeRecord();
    for (const waiter of this.#exitWaiters.splice(0)) waiter();
    if (this.#stopping) return;
    const holder = exit.code === EXIT_PORT ? (this.#options.portHolder?.() ?? null) : null;
    const tail = control.tail();
    const diskHung = exit.code === EXIT_WATCHDOG || this.#options.diskHungWith?.(run.pid) === true;
    const verdict = judgeExit({ ...exit, diskHung }, tail, run.confirmed, holder);
    const evidence = crashEvidence(exit, tail, (text) => this.#redact(text));
    const at = clock.now();
    this.#crash = {
      at,
      exitCode: exit.code,
      signal: exit.signal,
      ...evidence,
      ...(exit.outOfMemory && { outOfMemory: true }),
      ...(diskHung && { diskHung }),
    };
    this.#failures = ranWell ? 1 : this.#failures + 1;
    const message = this.#redact(verdict.message);
    if (verdict.rejectsConfig) this.#configError = message;
    this.#ended = {
      since: at,
      exit,
      message,
      cause: verdict.cause,
      nextStartAt: verdict.retry ? clock.now() + this.#wait() : null,
    };
    log.warn('ended', { service: serviceId, pid: run.pid, ...exit, message });
    this.#options.changed();
    void this.converge();
  }

  /** Records a failure that occurred before the process was spawned, such as a full disk. */
  #failedStart(message: string, code?: string): void {
    if (this.#run) this.#run = null;
    this.#failures++;
    const { clock } = this.#options;
    this.#ended = {
      since: clock.now(),
      exit: { code: null, signal: null },
      message: this.#redact(message),
      nextStartAt: clock.now() + this.#wait(),
      ...(code === undefined ? {} : { code }),
      cause: causeOfFailedStart(message, code),
    };
    this.#options.changed();
    if (!this.#closed) {
      this.#cancelTimer();
      this.#cancelTimer = clock.at(this.#ended.nextStartAt as Millis, () => void this.converge());
    }
  }

  #wait(): Millis {
    return backoff(Math.max(1, this.#failures), RESTART_FIRST, RESTART_CAP);
  }

  #redact(message: string): string {
    return this.#options.redact?.(message) ?? message;
  }

  async #stop(): Promise<void> {
    const run = this.#run;
    if (!run) return;
    const shutdownTimeout = run.shutdownTimeout ?? this.#options.shutdownTimeout?.() ?? null;
    if (shutdownTimeout !== null) noteRunning(this.#options, { ...run, shutdownTimeout });
    this.#killed = undefined;
    this.#crash = undefined;
    this.#stopping = true;
    this.#options.changed();
    const gone = new Promise<void>((resolve) => this.#exitWaiters.push(resolve));
    const { beforeShutdown, beforeRestart, beforeStop } = this.#options;
    const preparing = beforeShutdown?.();
    if (preparing) await preparing;
    if (beforeRestart && this.#goal.kind === 'run') await beforeRestart().catch(() => {});
    else if (beforeStop && this.#goal.kind !== 'nothing') await beforeStop().catch(() => {});
    if (this.#closed) return;
    const timers: (() => void)[] = [];
    const { clock, control, log, serviceId } = this.#options;
    let timeoutMillis = shutdownTimeout ?? STOP_TIMEOUT;
    const kill = (): void => {
      if (shutdownTimeout !== null && this.#options.extendsShutdown?.()) {
        timeoutMillis += STOP_EXTENSION;
        timers.push(clock.at(clock.now() + STOP_EXTENSION, kill));
        return;
      }
      this.#killed = { at: clock.now(), timeoutMillis, responsive: shutdownTimeout !== null };
      log.warn('killing a process that did not shut down in time', {
        service: serviceId,
        pid: run.pid,
        timeoutMillis,
      });
      control.signal(run.pid, 'SIGKILL');
    };
    timers.push(clock.at(clock.now() + timeoutMillis, kill));
    const poll = (): void => {
      this.look();
      if (this.#run) timers.push(clock.at(clock.now() + STOP_POLL, poll));
    };
    if (this.#run) control.signal(run.pid, 'SIGTERM');
    if (this.#adopted) poll();
    await gone;
    for (const cancel of timers) cancel();
    this.#stopping = false;
    this.#ended = null;
    this.#options.log.info('stopped', { service: this.#options.serviceId, pid: run.pid });
    this.#options.changed();
  }

  /** The process is being stopped permanently. */
  get leaving(): boolean {
    return this.#leaving;
  }
  #leaving = false;

  /** Stops the process and resolves when it has exited. Later goals are ignored. */
  async stop(): Promise<void> {
    this.#goal = { kind: 'nothing' };
    this.#leaving = true;
    await this.converge();
  }

  /** Ends the supervision and leaves the process running. */
  close(): void {
    this.#closed = true;
    this.#cancelTimer();
    this.#cancelPoll();
  }
}
