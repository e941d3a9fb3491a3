/**
 * Copies, indexes and verifies the collections in slices, with a round after each. A slice and a round never run at once, so
 * an older version of a document cannot overwrite a newer one, and the position keeps up during a long copy.
 */

import { pause } from '../base/clock.ts';
import { inLanes } from '../base/lanes.ts';
import type { Millis } from '../base/units.ts';
import { systemClock } from '../system/clock.ts';
import { isCapped } from './catalog/changes.ts';
import { Catalogs } from './catalogs.ts';
import type { Collection } from './collection.ts';
import { type Context, saveState } from './context.ts';
import { Definer } from './definer.ts';
import { copySlice } from './documents/copy.ts';
import { type VerifiedSlice, verifySlice } from './documents/verify.ts';
import { isCursorLost } from './errors.ts';
import { CATALOG_INTERVAL, CATALOG_TIME_SHARE, COLLECTION_LANES, ROUND_INTERVAL, SLICE } from './limits.ts';
import { Rounds } from './rounds.ts';
import { Trials } from './trials.ts';
import { judge } from './verdict.ts';

export type Work = 'copying' | 'indexing' | 'verifying';
/** Called before each kind of work. */
type WorkListener = (work: Work) => void;

/** A capped collection that has begun comes first, because the source closes an idle cursor. */
function copyRank({ state, described }: Collection): number {
  if (state.stage === 'new') return 2;
  return isCapped(described.source) ? 0 : 1;
}

export class Follower {
  readonly #context: Context;
  readonly #definer: Definer;
  readonly #rounds: Rounds;
  readonly #trials: Trials;
  readonly catalogs: Catalogs;
  /** Undefined until the catalogs were compared with nothing left to do. */
  #catalogsDueAt: Millis | undefined;
  /** The collections that the feed omits can only be verified while the source is quiet. */
  isSourceQuiet = false;

  constructor(context: Context, fail: (error: unknown) => void) {
    this.#context = context;
    this.#definer = new Definer(context, fail);
    this.catalogs = new Catalogs(context, this.#definer);
    this.#trials = new Trials(context);
    this.#rounds = new Rounds(context, this.catalogs);
  }

  get #all(): Collection[] {
    return [...this.#context.collections.values()];
  }

  #needsVerification = ({ state, isFollowed, namespace }: Collection): boolean =>
    state.stage === 'copied' && (isFollowed || (this.isSourceQuiet && !this.#context.isIgnored(namespace)));

  /** The earliest kind of work that a collection still needs; null if there is none. */
  get remainingWork(): Work | null {
    return this.#workFor(this.#all);
  }

  /** Whether only the collections whose writes are ignored need work. */
  get isReadyForCutover(): boolean {
    return this.#workFor(this.#all.filter(({ namespace }) => !this.#context.isIgnored(namespace))) === null;
  }

  #workFor(collections: readonly Collection[]): Work | null {
    if (collections.some(({ isCopied }) => !isCopied)) return 'copying';
    if (collections.some(({ isDefined }) => !isDefined)) return 'indexing';
    return collections.some(this.#needsVerification) ? 'verifying' : null;
  }

  /** Works on the collections for the time of a slice. */
  async #slice(
    collections: readonly Collection[],
    work: (collection: Collection, deadline: Millis) => Promise<void>,
  ): Promise<void> {
    const { throttle, signal, advance } = this.#context;
    const deadline = performance.now() + SLICE;
    function* beforeDeadline(): Generator<Collection> {
      for (const collection of collections) if (performance.now() < deadline) yield collection;
    }
    await inLanes(beforeDeadline(), COLLECTION_LANES, async (collection) => {
      // Waiting for the throttle is not a stall.
      if (!(await throttle.pace(0, deadline, signal))) return throttle.isAhead ? advance() : undefined;
      // The next round reports the drop or rename that has ended a cursor. Otherwise the next slice continues.
      await work(collection, deadline).catch((error: unknown) =>
        isCursorLost(error) ? undefined : Promise.reject(error),
      );
    });
  }

  async compareCatalogs(): Promise<void> {
    const startedAt = performance.now();
    await this.catalogs.compare();
    const now = performance.now();
    this.#catalogsDueAt = now + Math.max(CATALOG_INTERVAL, (now - startedAt) / CATALOG_TIME_SHARE);
  }

  async #copy(begin: WorkListener): Promise<void> {
    const uncopied = this.#all.filter(({ isCopied }) => !isCopied).sort((a, b) => copyRank(a) - copyRank(b));
    if (uncopied.length > 0) begin('copying');
    if (!(await this.#trials.run(performance.now() + SLICE))) return;
    for (const collection of this.#all) this.#definer.add(collection);
    await this.#slice(uncopied, async (collection, deadline) => {
      await copySlice(this.#context, collection, deadline);
      this.#definer.add(collection);
    });
  }

  catchUp(): Promise<void> {
    return this.#rounds.catchUp();
  }

  /** Copies and indexes the remaining collections without a round, which would start them again if they are still written. */
  async copyRemaining(): Promise<void> {
    while (this.#all.some(({ isCopied, isDefined }) => !isCopied || !isDefined)) {
      this.#context.signal.throwIfAborted();
      await this.#copy(() => {});
      await this.#definer.idle();
    }
  }

  /** Waits briefly for the indexes, so that a small collection is complete within one step. */
  async #verify(begin: WorkListener): Promise<readonly VerifiedSlice[]> {
    const ready = (): Collection[] =>
      this.#all.filter((each) => each.isDefined && this.#needsVerification(each));
    if (this.remainingWork === 'indexing') {
      if (ready().length === 0) begin('indexing');
      await Promise.race([this.#definer.idle(), pause(systemClock, ROUND_INTERVAL, this.#context.signal)]);
    }
    const unverified = ready();
    if (unverified.length > 0) begin('verifying');
    const slices: VerifiedSlice[] = [];
    await this.#slice(unverified, async (collection, deadline) => {
      slices.push(await verifySlice(this.#context, collection, deadline));
    });
    return slices;
  }

  /** After a cutover that did not finish, the collections that the feed omits become outdated again. */
  async #revokeVerifications(): Promise<void> {
    const outdated = this.#all.filter(({ isFollowed, state }) => !isFollowed && state.stage === 'verified');
    await Promise.all(
      outdated.map((collection) => saveState(this.#context, collection, { stage: 'copied' })),
    );
  }

  async #recordSettled(): Promise<void> {
    const { checkpoint, tracker, advance } = this.#context;
    if (!checkpoint.state.wasVerified) await checkpoint.save({ wasVerified: true });
    const isFirst = tracker.settledAt < 0;
    tracker.settledAt = performance.now();
    advance();
    if (isFirst) tracker.report();
  }

  /** Does a slice of each kind of work, and catches up. */
  async step(begin: WorkListener): Promise<void> {
    if (!this.isSourceQuiet) await this.#revokeVerifications();
    await this.#copy(begin);
    const slices = this.remainingWork === 'copying' ? [] : await this.#verify(begin);

    // Counted before the rounds, because a source that keeps replacing collections gives each round new work.
    const unfinished = new Set(this.#all.filter((each) => !each.isDefined || this.#needsVerification(each)));
    for (const { collection, progress } of slices)
      if (progress.stage === 'verified') unfinished.delete(collection);
    await judge(this.#context, this.#rounds, slices);

    const isSettled = unfinished.size === 0 && !this.#all.some(({ isStuck }) => isStuck);
    const isCompareDue =
      this.#catalogsDueAt === undefined ? isSettled : performance.now() >= this.#catalogsDueAt;
    if (isCompareDue && !this.isSourceQuiet) await this.compareCatalogs();
    if (isSettled) await this.#recordSettled();
  }
}
