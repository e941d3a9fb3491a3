/**
 * Runs the control plane's background tasks: work on an object that takes too long for its reconcile, or has a schedule
 * of its own. A task runs only in the control plane that holds the object's lease.
 */

import type { Clock } from '../base/clock.ts';
import { equalValues } from '../base/equal.ts';
import { asBelayError, BelayError } from '../base/error.ts';
import type { Log } from '../base/log.ts';
import type { TaskResults } from '../base/objectTypes.ts';
import type { Millis } from '../base/units.ts';
import { type Informer, isEdit, keyOf } from './informer.ts';
import type { IsGained, LeaseKeeper } from './leases.ts';
import { WorkQueue } from './queue.ts';
import { Slots } from './slots.ts';
import type { Fence, Store, StoredObject } from './store.ts';

export interface TaskRun<Kind extends string> {
  readonly object: StoredObject<Kind>;
  readonly part: string;
  readonly fence: Fence;
  /** Aborts when the object is deleted, its lease is lost, or the control plane stops. */
  readonly signal: AbortSignal;
  /** Takes one of `limit` slots of a pool, such as a storage, for this run. If none is free, the task runs again when one is. */
  takeSlot(pool: string, limit: number): boolean;
  /** Merges results into those of `target`, by default the task's object. Undefined removes a result. */
  save(results: TaskResults, target?: StoredObject): Promise<void>;
}

export interface Task<Kind extends string> {
  readonly name: string;
  readonly kind: Kind;
  /** The parts that run independently, such as a database's storages. The default is one part, `''`. */
  parts?(object: StoredObject<Kind>): readonly string[];
  /** The time of a periodic task's first run. Any other task runs at once, and whenever its object is edited. */
  firstRunAt?(object: StoredObject<Kind>): Millis;
  /** Returns the time of the next run, or null for none. A run that throws is repeated with backoff. */
  run(run: TaskRun<Kind>): Promise<Millis | null>;
}

interface TasksOptions {
  readonly store: Pick<Store, 'get' | 'commit'>;
  readonly informer: Informer;
  readonly leases: Pick<LeaseKeeper, 'fence'>;
  readonly clock: Clock;
  readonly log: Log;
  /** A run does not start before the returned promise resolves. */
  readonly ready: () => Promise<void>;
}

/** What the housekeeping of a control plane needs, which belongs to no object. */
export type RepeatedTasks = Pick<Tasks, 'repeat'>;

export class Tasks {
  readonly #options: TasksOptions;
  readonly #queues: WorkQueue[] = [];
  readonly #onGained: ((isGained: IsGained) => void)[] = [];
  /** The controllers that abort each object's runs, by its uid. */
  readonly #aborts = new Map<string, AbortController>();

  constructor(options: TasksOptions) {
    this.#options = options;
    options.informer.onChange(({ before, after }) => {
      if (before !== null && after === null) this.#abort(before.metadata.uid);
    });
  }

  /** Adds a task; call it before the engine opens. Returns a function that runs the task for an object now. */
  add<Kind extends string>(task: Task<Kind>): (object: StoredObject<Kind> | null) => void {
    const { informer, leases } = this.#options;
    const slots = new Slots((key) => queue.add(key));
    const queue = this.#queue(task.name, (key) =>
      this.#run(task, key, slots).finally(() => slots.release(key)),
    );
    const wake = (object: StoredObject<Kind> | null, at?: Millis): void => {
      if (object === null || leases.fence(object.metadata.uid) === null) return;
      for (const part of new Set(task.parts?.(object) ?? [''])) {
        const key = `${object.metadata.uid}/${part}`;
        if (at === undefined) queue.add(key);
        else queue.addAt(key, at);
      }
    };
    const start = (uid: string): void => {
      const object = informer.byUid(uid, task.kind);
      if (object !== null && leases.fence(uid) !== null) wake(object, task.firstRunAt?.(object));
    };
    informer.onChange((change) => {
      if (change.after?.kind !== task.kind) return;
      if (task.firstRunAt ? change.before === null : isEdit(change)) start(change.after.metadata.uid);
    });
    this.#onGained.push((isGained) => {
      for (const { metadata } of informer.all(task.kind)) if (isGained(metadata.uid)) start(metadata.uid);
    });
    return (object) => wake(object);
  }

  /**
   * Adds a task without an object, which every control plane runs, with or without leases. It may be added after the engine
   * has opened. It ends when the engine closes, or earlier when the returned function is called.
   */
  repeat(name: string, interval: Millis, run: () => void | Promise<void>): () => void {
    const { clock } = this.#options;
    const queue = this.#queue(name, async () => {
      const next = clock.now() + interval;
      await run();
      return Math.min(next, clock.now() + interval);
    });
    queue.addAt('', clock.now() + interval);
    return () => void queue.close();
  }

  gained(isGained: IsGained): void {
    for (const listener of this.#onGained) listener(isGained);
  }

  /** Aborts the runs of matching objects. */
  drop(belongs: (uid: string) => boolean): void {
    for (const uid of this.#aborts.keys()) if (belongs(uid)) this.#abort(uid);
  }

  /** Resolves when no task is running or queued. */
  async idle(): Promise<void> {
    while (this.#queues.some(({ busy }) => busy > 0))
      await Promise.all(this.#queues.map((each) => each.idle()));
  }

  /** Aborts all runs, and waits for them. */
  async close(): Promise<void> {
    const closed = this.#queues.map((queue) => queue.close());
    this.drop(() => true);
    await Promise.all(closed);
  }

  #abort(uid: string): void {
    this.#aborts.get(uid)?.abort(new BelayError('LeaseLost', 'the background task was stopped'));
    this.#aborts.delete(uid);
  }

  /** Creates a task's queue. Only slots limit the slow runs, so that they delay no other object. */
  #queue(task: string, work: (key: string) => Promise<Millis | null>): WorkQueue {
    const { clock, log } = this.#options;
    const queue = new WorkQueue({
      clock,
      work,
      slowParallelism: Number.POSITIVE_INFINITY,
      onFailure: (key, failure, _, failures) =>
        log[failures > 1 ? 'debug' : 'warn']('background task failed', {
          task,
          key,
          error: asBelayError(failure).message,
        }),
    });
    this.#queues.push(queue);
    return queue;
  }

  async #run<Kind extends string>(task: Task<Kind>, key: string, slots: Slots): Promise<Millis | null> {
    const { informer, leases, ready } = this.#options;
    await ready();
    const [uid = '', part = ''] = key.split('/');
    const [object, fence] = [informer.byUid(uid, task.kind), leases.fence(uid)];
    if (object === null || fence === null || task.parts?.(object).includes(part) === false) return null;
    const abort = this.#aborts.get(uid) ?? new AbortController();
    this.#aborts.set(uid, abort);
    const { signal } = abort;
    try {
      return await task.run({
        ...{ object, part, fence, signal },
        takeSlot: (pool, limit) => slots.take(key, pool, limit),
        save: async (results, target = object) => {
          signal.throwIfAborted();
          await saveResults(this.#options, fence, target, results);
        },
      });
    } catch (failure) {
      if (signal.aborted) return null;
      throw failure;
    }
  }
}

/** Stores the results that have changed. The informer gets the results at once, because the next run starts from them. */
export async function saveResults(
  { store, informer }: Pick<TasksOptions, 'store' | 'informer'>,
  fence: Fence,
  target: StoredObject,
  value: TaskResults,
): Promise<void> {
  const [key, { uid }] = [keyOf(target), target.metadata];
  const cached = informer.byUid(uid)?.results ?? {};
  if (equalValues({ ...cached, ...value }, cached)) return;
  await store.commit({ fence, results: [{ key, uid, value }] });
  const saved = await store.get(key);
  if (saved !== null && informer.byUid(saved.metadata.uid) !== null) informer.upsert(saved);
}
