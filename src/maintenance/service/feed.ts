/**
 * Watches MaintenanceTask objects, and notifies the service of applied documents, deletions and other control planes'
 * decisions.
 */

import { type Clock, pause } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { isKind, type Store, type StoredObject } from '../../engine/store.ts';
import { ADOPT_DELAY, SWEEP_RETRY } from './limits.ts';
import { TASK_KIND } from './taskStore.ts';

export interface TaskListener {
  /** Evaluates an applied document. */
  adopt(object: StoredObject<'MaintenanceTask'>): Promise<unknown>;
  /** A document was deleted. */
  gone(object: StoredObject): Promise<void>;
  /** This or another control plane stored a decision. */
  decided(): Promise<void>;
  /** The watch failed and restarts, so changes may have been missed. */
  missed(): void;
}

export interface FeedOptions {
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Log;
  readonly signal: AbortSignal;
}

export class TaskFeed {
  readonly #options: FeedOptions;
  readonly #listener: TaskListener;
  /** The names of the documents that this process is evaluating. */
  readonly #making = new Set<string>();

  constructor(options: FeedOptions, listener: TaskListener) {
    this.#options = options;
    this.#listener = listener;
  }

  /** The feed skips this document until the returned function is called, so that its creator evaluates it. */
  claim(name: string): () => void {
    this.#making.add(name);
    return () => this.#making.delete(name);
  }

  /** Watches until the signal aborts, restarting after failures. */
  async follow(since: string): Promise<void> {
    const { store, clock, log, signal } = this.#options;
    let from: string | undefined = since;
    while (!signal.aborted) {
      try {
        for await (const { type, object } of store.watch({ kinds: [TASK_KIND], since: from, signal })) {
          from = object.metadata.resourceVersion;
          if (!isKind(object, TASK_KIND)) continue;
          if (type === 'DELETED') await this.#listener.gone(object);
          else if (object.status === null) this.#adopt(object);
          else await this.#listener.decided();
        }
      } catch (failure) {
        if (signal.aborted) return;
        log.warn('maintenance task watch failed', { failure: String(failure) });
        from = undefined;
        this.#listener.missed();
        await pause(clock, SWEEP_RETRY, signal);
      }
    }
  }

  /**
   * Evaluates undecided documents after a delay: their creator may be about to, and the fleet is incomplete just after
   * startup.
   */
  found(undecided: readonly StoredObject<'MaintenanceTask'>[]): void {
    const { clock } = this.#options;
    for (const object of undecided) clock.at(clock.now() + ADOPT_DELAY, () => this.#adopt(object));
  }

  #adopt(object: StoredObject<'MaintenanceTask'>): void {
    const { name } = object.metadata;
    if (this.#making.has(name) || this.#options.signal.aborted) return;
    const release = this.claim(name);
    this.#listener
      .adopt(object)
      .catch((failure) =>
        this.#options.log.warn('failed to evaluate maintenance task', { name, failure: String(failure) }),
      )
      .finally(release);
  }
}
