/** Drives a member's backup methods towards its goal, runs its job queue, and collects their facts. */

import { join } from 'node:path';
import { MarkerWatch } from '../../../backup/storage/marker.ts';
import { isWaiting } from '../../../base/clock.ts';
import { asBelayError } from '../../../base/error.ts';
import { type Millis, SECOND } from '../../../base/units.ts';
import type { BackupFacts, BackupGoal, BackupJob } from '../../../protocol/backups.ts';
import type { MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import type { StorageMarker } from '../../../protocol/storage.ts';
import type { WorkGroup } from '../../../system/work.ts';
import { Cluster } from './cluster.ts';
import type { BackupMember, BackupMethod, Convergence, Session } from './method.ts';
import { BackupQueue, type JobResult, type QueuedJob } from './queue/queue.ts';

const TICK: Millis = SECOND;
const IMMINENT_TICK: Millis = 100;
const REFRESH_INTERVAL: Millis = 2 * SECOND;

/** The subdirectory of the job queue. */
export const JOBS_DIRECTORY = 'requests';

export class BackupSession implements Session {
  goal: BackupGoal;
  unmounted: readonly StorageMarker[] = [];
  readonly queue: BackupQueue;
  readonly cluster: Cluster;
  readonly #work: WorkGroup;
  readonly signal: AbortSignal;
  readonly #member: BackupMember;
  readonly #methods: readonly BackupMethod[];
  readonly #markers = new MarkerWatch();
  #acknowledged = 0;
  #refreshDue: Millis = 0;
  #refreshing: Promise<void> = Promise.resolve();
  #ticking: Promise<void> = Promise.resolve();
  #timer: NodeJS.Timeout | undefined;

  /** Throws if the journal of the jobs is damaged. */
  constructor(member: BackupMember, methods: readonly BackupMethod[], goal: BackupGoal) {
    this.#member = member;
    this.#methods = methods;
    this.goal = goal;
    this.#work = member.jobs.subgroup();
    this.signal = this.#work.signal;
    this.cluster = new Cluster(member, this.signal);
    this.queue = new BackupQueue({
      work: this.#work,
      directory: join(member.directory, JOBS_DIRECTORY),
      // The facts are read first, so that they are reported together with the job's result.
      execute: (context, job) => this.#execute(context, job).finally(() => this.#refresh()),
      changed: () => this.#report(),
    });
  }

  get facts(): BackupFacts {
    const shared = {
      goalVersion: this.goal.version,
      acknowledged: this.#acknowledged,
      ...(this.goal.storageMarkers && { unmounted: this.unmounted.map(({ path }) => path) }),
      requests: this.queue.requests,
    };
    return Object.assign(shared, ...this.#methods.map((method) => method.facts(this)));
  }

  follow(goal: BackupGoal): void {
    this.goal = goal;
    this.queue.redactor.add(goal);
  }

  /** Begins the next tick as soon as the current one has ended. */
  wake(): void {
    this.#ticking = this.#ticking.then(() => this.#tick());
  }

  /** Interrupts the running job, which the next agent resumes. Resolves when the current tick has ended. */
  end(): Promise<void> {
    this.#work.abort();
    clearTimeout(this.#timer);
    return this.#ticking;
  }

  async #tick(): Promise<void> {
    clearTimeout(this.#timer);
    if (this.signal.aborted) return;
    const config = this.#member.config();
    let results: readonly Convergence[] = [];
    if (config !== null) {
      results = await this.#converge(config);
      if (this.signal.aborted) return;
      this.queue
        .run(config.replicaSet, this.signal)
        .catch((error: unknown) => this.#warn('cannot record a backup job', error));
    }
    if (!isWaiting(this.#refreshDue, Date.now(), REFRESH_INTERVAL)) void this.#refresh();
    this.#report();
    this.#timer = setTimeout(() => this.wake(), results.includes('imminent') ? IMMINENT_TICK : TICK).unref();
  }

  /** Acknowledges the goal once it has taken effect for every method. */
  async #converge(config: MemberGoalConfig): Promise<readonly Convergence[]> {
    const { goal } = this;
    this.unmounted = await this.#markers.missing(goal.storageMarkers ?? []);
    // The markers of a goal that has just arrived have not been read. Its own tick follows.
    if (this.signal.aborted || goal !== this.goal) return [];
    const convergeMethod = async (method: BackupMethod): Promise<Convergence> => {
      try {
        return (await method.converge?.(this, config)) ?? 'reached';
      } catch (error) {
        this.#warn('cannot follow the backup goal', error);
        return 'pending';
      }
    };
    const results = await Promise.all(this.#methods.map(convergeMethod));
    if (results.every((result) => result === 'reached')) this.#acknowledged = goal.version;
    return results;
  }

  async #execute(context: QueuedJob, job: BackupJob): Promise<JobResult> {
    for (const method of this.#methods) {
      const running = method.run?.(this, context, job);
      if (running !== undefined) return running;
    }
    throw new Error(`no backup method runs the job ${job.kind}`);
  }

  /** Reads are serialised, so older facts never replace newer ones. */
  #refresh(): Promise<void> {
    this.#refreshDue = Number.POSITIVE_INFINITY;
    this.#refreshing = this.#refreshing.then(async () => {
      const reads = await Promise.allSettled(this.#methods.map(async (method) => method.refresh?.(this)));
      for (const read of reads)
        if (read.status === 'rejected')
          this.#member.log.debug('cannot read the state of backups', { error: this.#describe(read.reason) });
      this.#refreshDue = Date.now() + REFRESH_INTERVAL;
      this.#report();
    });
    return this.#refreshing;
  }

  #report(): void {
    if (!this.signal.aborted) this.#member.changed();
  }

  #warn(message: string, error: unknown): void {
    if (!this.signal.aborted) this.#member.log.warn(message, { error: this.#describe(error) });
  }

  #describe(error: unknown): string {
    return this.queue.redactor.message(asBelayError(error).message);
  }
}
