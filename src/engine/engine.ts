import type { Clock } from '../base/clock.ts';
import { asBelayError } from '../base/error.ts';
import type { Log } from '../base/log.ts';
import { within } from '../base/within.ts';
import { Informer, needsReconcile } from './informer.ts';
import { type IsGained, LeaseKeeper, type LeaseOptions } from './leases.ts';
import { CLOSE_TIMEOUT, RECONCILE_PARALLELISM } from './limits.ts';
import { type EngineMetrics, newMetrics } from './metrics.ts';
import { Pacer } from './pacer.ts';
import type { Reconciler } from './provider.ts';
import { WorkQueue } from './queue.ts';
import type { Store } from './store.ts';
import { Tasks } from './tasks.ts';

export interface EngineOptions extends Pick<LeaseOptions, 'reachability' | 'onHeartbeat'> {
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Log;
  /** Unique per process and start. */
  readonly holder: string;
  /** Kinds to cache, including every reconciled kind. */
  readonly kinds: readonly string[];
  /** Concurrent reconciles. */
  readonly parallelism?: number;
  /** A reconcile does not start before the returned promise resolves. */
  readonly barrier?: () => Promise<void> | null;
}

export interface EngineParts {
  readonly informer: Informer;
  readonly leases: LeaseKeeper;
  readonly metrics: EngineMetrics;
  /** Queues a reconcile. */
  readonly wake: (kind: string, uid: string) => void;
}

/** Connects the informer, leases, work queue, reconcilers and background tasks. One per process. */
export class Engine {
  readonly informer: Informer;
  readonly leases: LeaseKeeper;
  readonly tasks: Tasks;
  readonly metrics: EngineMetrics = newMetrics();
  /** By uid, the error code of each object whose last reconcile here has failed. */
  readonly failing = new Map<string, string>();
  readonly #options: EngineOptions;
  readonly #queue: WorkQueue;
  readonly #pacer: Pacer;
  readonly #reconcilers = new Map<string, Reconciler>();
  readonly #onGained: ((isGained: IsGained) => void)[] = [];
  readonly #onLoaded: (() => void)[] = [];
  /** Running reconciles by partition. */
  readonly #running: number[] = [];

  constructor(options: EngineOptions) {
    this.#options = options;
    this.#pacer = new Pacer(options.clock);
    this.informer = new Informer(options);
    this.leases = new LeaseKeeper({
      ...options,
      onGained: (partitions, isGained) => this.#gained(partitions, isGained),
      onLost: (partitions) => this.#lost(partitions),
      isBusy: (partition) => (this.#running[partition] ?? 0) > 0,
    });
    this.tasks = new Tasks({
      ...options,
      informer: this.informer,
      leases: this.leases,
      ready: async () => {
        if (this.#pacer.isSpent()) await this.#pacer.nextTurn();
        await options.barrier?.();
      },
    });
    this.#queue = new WorkQueue({
      ...options,
      work: (key) => this.#work(key),
      onReconcile: (_, duration) => {
        this.metrics.passes++;
        this.metrics.observer?.reconcile(duration);
      },
      onFailure: (key, failure, nextTryAt) => this.#failed(key, failure, nextTryAt),
    });
  }

  /** Call before `open`. */
  add(reconciler: Reconciler): void {
    this.#reconcilers.set(reconciler.kind, reconciler);
  }

  /** Notifies when `open` has filled the cache. */
  onLoaded(listener: () => void): void {
    this.#onLoaded.push(listener);
  }

  /** Notifies when leases are acquired, before their objects are queued. */
  onLeasesGained(listener: (isGained: IsGained) => void): void {
    this.#onGained.push(listener);
  }

  async open(): Promise<void> {
    this.informer.onChange((change) => {
      const object = change.after ?? change.before;
      if (object !== null && this.#reconcilers.has(object.kind) && needsReconcile(change)) {
        this.wake(object.kind, object.metadata.uid);
      }
    });
    await this.informer.open();
    for (const listener of this.#onLoaded) listener();
    await this.leases.open();
  }

  /** Queues a reconcile, unless another process holds the object's lease. */
  wake(kind: string, uid: string): void {
    if (this.leases.fence(uid) !== null) this.#queue.add(`${kind}/${uid}`);
  }

  /** Under a backlog, resolves when the caller may plan, because one commit resumes many reconciles at once. Otherwise null. */
  pace(): Promise<void> | null {
    return this.#queue.busy > RECONCILE_PARALLELISM ? this.#pacer.nextTurn() : null;
  }

  /** Resolves when no reconcile is running or queued. */
  idle(): Promise<void> {
    return this.#queue.idle();
  }

  /** Waits up to CLOSE_TIMEOUT for running reconciles and aborted tasks, then releases the leases. */
  async close(): Promise<void> {
    this.leases.stop();
    const ended = Promise.all([this.#queue.close(), this.tasks.close()]);
    await within(this.#options.clock, CLOSE_TIMEOUT, 'reconciles', ended).catch(() => {});
    await this.leases.close();
    await this.informer.close();
  }

  async #work(key: string): Promise<number | null> {
    const slash = key.indexOf('/');
    const reconciler = this.#reconcilers.get(key.slice(0, slash));
    if (reconciler === undefined) return null;
    const uid = key.slice(slash + 1);
    if (this.#pacer.isSpent()) await this.#pacer.nextTurn();
    // Without this wait, a short lapse would refuse the whole backlog.
    const renewal = this.leases.untilRenewed(uid);
    if (renewal) await renewal;
    const barrier = this.#options.barrier?.();
    if (barrier) await barrier;
    const partition = this.leases.partitionOf(uid);
    this.#running[partition] = (this.#running[partition] ?? 0) + 1;
    try {
      const next = await reconciler.reconcile(uid);
      this.failing.delete(uid);
      return next;
    } catch (failure) {
      this.failing.set(uid, asBelayError(failure).code);
      throw failure;
    } finally {
      this.#running[partition]--;
    }
  }

  #gained(partitions: ReadonlySet<number>, isGained: IsGained): void {
    this.#options.log.info('leases acquired', { partitions: partitions.size });
    for (const listener of this.#onGained) listener(isGained);
    for (const kind of this.#reconcilers.keys()) {
      for (const { metadata } of this.informer.all(kind))
        if (isGained(metadata.uid)) this.wake(kind, metadata.uid);
    }
    this.tasks.gained(isGained);
  }

  #lost(partitions: ReadonlySet<number>): void {
    const belongs = (uid: string): boolean => partitions.has(this.leases.partitionOf(uid));
    for (const reconciler of this.#reconcilers.values()) reconciler.drop?.(belongs);
    this.tasks.drop(belongs);
    for (const uid of this.failing.keys().filter(belongs)) this.failing.delete(uid);
  }

  #failed(key: string, failure: unknown, nextTryAt: number): void {
    this.metrics.passFailures++;
    const error = asBelayError(failure);
    const wait = nextTryAt - this.#options.clock.now();
    this.#options.log.error('reconcile failed', {
      key,
      code: error.code,
      error: error.message,
      retryInMillis: wait,
    });
  }
}
