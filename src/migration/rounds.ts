/** A round applies the changes that the feed reports after the saved position, and then saves the new position. */

import { inLanes } from '../base/lanes.ts';
import type { Millis } from '../base/units.ts';
import { publicNamespace } from '../collections/collectionKind.ts';
import { idFrom, keyOf } from '../collections/ids.ts';
import { splitNamespace } from '../collections/namespace.ts';
import { expires } from './catalog/changes.ts';
import type { Catalogs } from './catalogs.ts';
import type { Collection } from './collection.ts';
import { type Context, saveState } from './context.ts';
import { applyChanges, type Change } from './documents/refetch.ts';
import { type ChangeBatch, type FeedPosition, UNKNOWN_USER } from './feed/types.ts';
import { COLLECTION_LANES, IDLE_INTERVAL, ROUND_IDS } from './limits.ts';

/** Called with the documents that a round has read back, or has deferred. */
export type ChangeListener = (collection: Collection, changes: readonly Change[]) => void;

const hasReached = ({ time }: FeedPosition, goal: FeedPosition): boolean =>
  time !== undefined && goal.time !== undefined && BigInt(time) >= BigInt(goal.time);

export class Rounds {
  readonly #context: Context;
  readonly #catalogs: Catalogs;
  #savedAt: Millis = Number.NEGATIVE_INFINITY;
  #windowReadAt: Millis = Number.NEGATIVE_INFINITY;

  constructor(context: Context, catalogs: Catalogs) {
    this.#context = context;
    this.#catalogs = catalogs;
  }

  /** Applies every change that a majority read could see before this call. */
  async catchUp(listener?: ChangeListener): Promise<void> {
    if (await this.#round(listener)) return;
    // A fixed goal ends the loop even if the source is written faster than the target.
    const goal = await this.#context.feed.position();
    do this.#context.advance();
    while (!(await this.#round(listener)) && !hasReached(this.#context.position, goal));
  }

  /** Returns whether it has reached the end of the feed. */
  async #round(listener: ChangeListener | undefined): Promise<boolean> {
    const context = this.#context;
    const { feed, checkpoint, tracker, collections } = context;
    context.signal.throwIfAborted();
    await this.#readWindow();
    const startedAt = performance.now();
    const batch = await feed.read(context.position, ROUND_IDS);
    context.position = batch.position;

    const changes = new Map<string, readonly Change[]>();
    for (const [stored, documents] of batch.documents)
      changes.set(
        publicNamespace(stored),
        documents.map(({ id, inserted }) => ({ id: idFrom(id), inserted })),
      );
    await this.#followCatalog(batch, changes.keys());
    const changed = [...collections.values()].filter(
      ({ namespace, state, isFollowed }) =>
        isFollowed && state.stage !== 'new' && (changes.has(namespace) || state.deferred !== undefined),
    );
    await inLanes(changed, COLLECTION_LANES, async (collection) => {
      const own = changes.get(collection.namespace) ?? [];
      await this.apply(collection, own);
      listener?.(collection, own);
    });

    const isEmpty =
      changes.size + batch.replaced.size + batch.replacedDatabases.size + batch.altered.size === 0;
    if (!isEmpty || startedAt - this.#savedAt >= IDLE_INTERVAL) {
      await checkpoint.save({ position: batch.position });
      this.#savedAt = startedAt;
    }
    this.#recordWriters(batch);
    tracker.lag.record(batch, startedAt);
    return batch.reachedEnd;
  }

  #recordWriters({ writes }: ChangeBatch): void {
    const { collections, tracker, isIgnored } = this.#context;
    const now = performance.now();
    for (const [stored, { plainDeletes, userDigests }] of writes) {
      const namespace = publicNamespace(stored);
      if (isIgnored(namespace)) continue;
      const source = collections.get(namespace)?.described.source;
      if (plainDeletes > 0 && !(source && expires(source)))
        tracker.writes.record(namespace, UNKNOWN_USER, now);
      for (const digest of userDigests) tracker.writes.record(namespace, digest, now);
    }
  }

  async #readWindow(): Promise<void> {
    const { feed, position, tracker } = this.#context;
    if (performance.now() - this.#windowReadAt < IDLE_INTERVAL) return;
    this.#windowReadAt = performance.now();
    const left = await feed.windowLeft(position);
    tracker.windowEndsAt = left === null ? null : performance.now() + left;
  }

  async #followCatalog(batch: ChangeBatch, written: Iterable<string>): Promise<void> {
    const { collections } = this.#context;
    const replaced = new Set([...batch.replaced].map(publicNamespace));
    // Not every feed reports a new collection, or the drop of a unique index that now refuses a document.
    const unknown = [...written].filter((namespace) => !collections.has(namespace));
    const stuck = [...collections.values()]
      .filter(({ isStuck }) => isStuck)
      .map(({ namespace }) => namespace);
    const names = new Set([...replaced, ...[...batch.altered].map(publicNamespace), ...unknown, ...stuck]);
    const withChangedViews = [...names].map(splitNamespace).filter(([, name]) => name === 'system.views');
    const databases = new Set([...batch.replacedDatabases, ...withChangedViews.map(([db]) => db)]);
    await this.#catalogs.refresh(
      names,
      databases,
      (namespace) => replaced.has(namespace) || batch.replacedDatabases.has(splitNamespace(namespace)[0]),
    );
  }

  /** Brings these documents up to date, and those that earlier rounds have deferred. */
  async apply(collection: Collection, changes: readonly Change[]): Promise<void> {
    const context = this.#context;
    const earlier = collection.state.deferred ?? [];
    const earlierKeys = new Set(earlier.map(keyOf));
    const others = earlier.length === 0 ? changes : changes.filter(({ id }) => !earlierKeys.has(keyOf(id)));
    const all = [...earlier.map((id) => ({ id, inserted: false })), ...others];
    const deferred = await applyChanges(context, collection, all);
    if (deferred === null) return this.#catalogs.recopy(collection);
    context.tracker.changesApplied += changes.length;
    collection.isStuck = deferred.some((id) => earlierKeys.has(keyOf(id)));
    if (earlier.length + deferred.length > 0)
      await saveState(context, collection, { deferred: deferred.length > 0 ? deferred : undefined });
  }
}
