/** Waits for a quiet source, and makes the target equal to it. */
import { hasCode } from '../base/error.ts';
import { inLanes } from '../base/lanes.ts';
import type { Millis } from '../base/units.ts';
import type { Context } from './context.ts';
import { activitySince, markWrites } from './feed/activity.ts';
import type { WriteMark } from './feed/types.ts';
import type { Follower } from './follower.ts';
import { COLLECTION_LANES, QUIET_PERIOD } from './limits.ts';
import type { MigrationResult } from './types.ts';

export class Cutover {
  readonly #context: Context;
  readonly #follower: Follower;
  readonly #isWanted: () => boolean;
  #mark: WriteMark;
  #markedAt: Millis = performance.now();

  private constructor(context: Context, follower: Follower, isWanted: () => boolean, mark: WriteMark) {
    this.#context = context;
    this.#follower = follower;
    this.#isWanted = isWanted;
    this.#mark = mark;
  }

  static async begin(context: Context, follower: Follower, isWanted: () => boolean): Promise<Cutover> {
    return new Cutover(context, follower, isWanted, await markWrites(context.feed));
  }

  /** The time until `attempt` can tell whether the source is quiet. */
  get wait(): Millis {
    return Math.max(0, this.#markedAt + QUIET_PERIOD - performance.now());
  }

  /** Whether the source has had no writes since the last call. */
  async #isQuiet(): Promise<boolean> {
    const { mark, quiet, writes, inProgress, clients } = await activitySince(this.#context.feed, this.#mark);
    this.#mark = mark;
    if (!quiet) this.#markedAt = performance.now();
    this.#context.tracker.sourceWrites = quiet ? undefined : { writes, inProgress, clients };
    return quiet;
  }

  /** Returns null if the source was written meanwhile, or the cutover was cancelled. */
  async attempt(): Promise<MigrationResult | null> {
    const { tracker, collections } = this.#context;
    if (this.wait > 0 || !(await this.#isQuiet())) return null;
    if (this.#follower.remainingWork !== null) return null;
    tracker.enter('cuttingOver');
    this.#follower.isSourceQuiet = true;
    try {
      if (!(await this.#makeEqual()) || !(await this.#isQuiet()) || !this.#isWanted()) return null;
    } catch (error) {
      // A write to a collection that the feed omits looks like a difference. A real one is found again.
      if (hasCode(error, 'VerificationFailed') && !(await this.#isQuiet())) return null;
      throw error;
    } finally {
      this.#follower.isSourceQuiet = false;
    }
    const bytes = [...collections.values()].reduce((sum, { state }) => sum + state.size, 0);
    return { mark: this.#mark, collections: collections.size, bytes };
  }

  async #makeEqual(): Promise<boolean> {
    const { collections } = this.#context;
    const follower = this.#follower;
    const isComplete = (): boolean =>
      follower.remainingWork === null &&
      [...collections.values()].every(({ state }) => state.deferred === undefined);
    const omitted = [...collections.values()].filter(({ isFollowed }) => !isFollowed);
    await inLanes(omitted, COLLECTION_LANES, (collection) => follower.catalogs.recopy(collection));
    for (;;) {
      await follower.step(() => {});
      if (isComplete()) {
        await follower.compareCatalogs();
        if (isComplete()) return true;
      }
      if (!this.#isWanted() || !(await this.#isQuiet())) return false;
    }
  }
}
