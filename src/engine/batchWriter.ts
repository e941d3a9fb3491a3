import type { Clock } from '../base/clock.ts';
import { equalValues } from '../base/equal.ts';
import type { Reconcile } from './cache.ts';
import { type Informer, keyOf } from './informer.ts';
import type { EngineMetrics } from './metrics.ts';
import type { AnyStep, Report } from './provider.ts';
import { withTransitionTimes } from './status.ts';
import type { Batch, Store } from './store.ts';

export interface BatchWriterOptions {
  readonly store: Store;
  readonly informer: Informer;
  readonly clock: Clock;
  readonly metrics: EngineMetrics;
}

/** Commits state, journal entries, statuses and events in one transaction. */
export class BatchWriter<State, Step extends AnyStep> {
  readonly #options: BatchWriterOptions;

  constructor(options: BatchWriterOptions) {
    this.#options = options;
  }

  /** Writes nothing if nothing changed. */
  async commit(
    run: Reconcile<State, Step>,
    state: State | null,
    parts: Pick<Batch, 'intents' | 'outcomes' | 'releases' | 'secretPrefixesToDelete'>,
    report: Report | null,
  ): Promise<void> {
    const { cache, uid, fence } = run;
    const changes = report === null ? null : this.#statusChanges(run, report);
    const releases = [...(parts.releases ?? []), ...(report?.releases ?? [])];
    const prefixes = [...(parts.secretPrefixesToDelete ?? []), ...(report?.secretPrefixesToDelete ?? [])];
    const batch: Batch = {
      ...(state !== cache.saved ? { state: { uid, version: cache.version, value: state } } : {}),
      ...some('intents', parts.intents),
      ...some('outcomes', [...cache.finished.splice(0), ...(parts.outcomes ?? [])]),
      ...some('status', changes?.status),
      ...some('events', report?.events),
      ...some('releases', releases),
      ...some('secretPrefixesToDelete', prefixes),
    };
    if (Object.keys(batch).length === 0) return;
    const { stateVersion, wrote } = await this.#options.store.commit({ fence, ...batch });
    if (wrote) this.#options.metrics.passWrites++;
    if (state !== null) {
      if (batch.state !== undefined) cache.version = stateVersion ?? cache.version;
      cache.state = state;
      cache.saved = state;
    }
    changes?.updateCache();
  }

  #statusChanges(
    run: Reconcile<State, Step>,
    report: Report,
  ): { readonly status: NonNullable<Batch['status']>; readonly updateCache: () => void } {
    const { cache, object, uid } = run;
    const now = this.#options.clock.now();
    const own = withTransitionTimes(report.status, cache.status, now);
    const others = report.others
      .map((other) => {
        const before = cache.others.get(other.uid) ?? this.#options.informer.byUid(other.uid)?.status ?? null;
        const value = withTransitionTimes(other.value as Record<string, unknown>, before, now);
        return { ...other, value, before };
      })
      .filter(({ value, before }) => !equalValues(value, before));
    const status = [
      ...(equalValues(own, cache.status) ? [] : [{ key: keyOf(object), uid, value: own }]),
      ...others.map(({ key, uid: otherUid, value }) => ({ key, uid: otherUid, value })),
    ];
    const updateCache = (): void => {
      cache.status = own;
      for (const other of others) cache.others.set(other.uid, other.value);
    };
    return { status, updateCache };
  }

  /** Frees the written statuses of deleted objects, and those of which the informer has received its own copy. */
  releaseCopies({ cache, object }: Reconcile<State, Step>): void {
    if (equalValues(cache.status, object.status)) cache.status = object.status;
    for (const [uid, written] of cache.others) {
      const other = this.#options.informer.byUid(uid);
      if (other === null) cache.others.delete(uid);
      else if (equalValues(written, other.status)) cache.others.set(uid, other.status);
    }
  }
}

const some = <K extends string, T>(
  name: K,
  items: readonly T[] | undefined,
): { readonly [P in K]?: readonly T[] } =>
  items === undefined || items.length === 0 ? {} : ({ [name]: items } as { readonly [P in K]: readonly T[] });
