/** Waits for a quiet source, and makes the target equal to it. */
import { hasCode } from '../base/error.ts';
import { inLanes } from '../base/lanes.ts';
import type { Millis } from '../base/units.ts';
import { expires } from './catalog/changes.ts';
import type { Context } from './context.ts';
import { activitySince, markWrites } from './feed/activity.ts';
import type { WriteMark } from './feed/types.ts';
import type { Follower } from './follower.ts';
import { COLLECTION_LANES, QUIET_PERIOD } from './limits.ts';
import { readRisks } from './risks.ts';
import type { MigrationGoal, MigrationResult } from './types.ts';

export class Cutover {
  readonly #context: Context;
  readonly #follower: Follower;
  readonly #goal: () => MigrationGoal;
  #mark: WriteMark;
  #markedAt: Millis = performance.now();

  private constructor(context: Context, follower: Follower, goal: () => MigrationGoal, mark: WriteMark) {
    this.#context = context;
    this.#follower = follower;
    this.#goal = goal;
    this.#mark = mark;
  }

  static async begin(context: Context, follower: Follower, goal: () => MigrationGoal): Promise<Cutover> {
    const withExpiry = [...context.collections.values()]
      .filter(({ described }) => expires(described.source))
      .map(({ namespace }) => namespace);
    return new Cutover(context, follower, goal, await markWrites(context.feed, withExpiry));
  }

  /** The time until `attempt` can tell whether the source is quiet. */
  get wait(): Millis {
    return Math.max(0, this.#markedAt + QUIET_PERIOD - performance.now());
  }

  get #isWanted(): boolean {
    return this.#goal().phase === 'cutover';
  }

  /** Whether the source has had no writes since the last call, and has none of the risks that the user waits for. */
  async #isQuiet(): Promise<boolean> {
    const { feed, tracker, isIgnored } = this.#context;
    tracker.risks = await readRisks(this.#context, this.#follower.catalogs);
    const { mark, quiet, writes, inProgress, clients } = await activitySince(feed, this.#mark, isIgnored);
    const awaited = this.#goal().waitsForClients ? tracker.risks : undefined;
    this.#mark = mark;
    tracker.sourceWrites = quiet ? awaited : { writes, inProgress, clients };
    if (tracker.sourceWrites !== undefined) this.#markedAt = performance.now();
    return tracker.sourceWrites === undefined;
  }

  /** Returns null if the source was written meanwhile, or the cutover was cancelled. */
  async attempt(): Promise<MigrationResult | null> {
    const { tracker, collections } = this.#context;
    if (this.wait > 0 || !(await this.#isQuiet()) || !this.#follower.isReadyForCutover) return null;
    tracker.enter('cuttingOver');
    this.#follower.isSourceQuiet = true;
    try {
      if (!(await this.#makeEqual()) || !(await this.#isQuiet()) || !this.#isWanted) return null;
    } catch (error) {
      // A write to a collection that the feed omits looks like a difference. A real one is found again.
      if (hasCode(error, 'VerificationFailed') && !(await this.#isQuiet())) return null;
      throw error;
    } finally {
      this.#follower.isSourceQuiet = false;
    }
    const bytes = [...collections.values()].reduce((sum, { state }) => sum + state.size, 0);
    // The ignored writes after the last round are not in the copy, so they count as late ones.
    const mark = { ...this.#mark, position: this.#context.position };
    return { mark, collections: collections.size, bytes, ...(tracker.risks && { risks: tracker.risks }) };
  }

  async #makeEqual(): Promise<boolean> {
    const { collections, feed } = this.#context;
    const follower = this.#follower;
    const isComplete = (): boolean =>
      follower.isReadyForCutover &&
      [...collections.values()].every(({ state }) => state.deferred === undefined);
    const omitted = [...collections.values()].filter(({ isFollowed }) => !isFollowed);
    await inLanes(omitted, COLLECTION_LANES, (collection) => follower.catalogs.recopy(collection));
    for (;;) {
      await follower.step(() => {});
      if (isComplete() && !feed.coversCatalog) await follower.compareCatalogs();
      if (isComplete()) break;
      if (!this.#isWanted || !(await this.#isQuiet())) return false;
    }
    await follower.copyRemaining();
    return true;
  }
}
