/**
 * Lets the archivers of one member read and compress each batch of the oplog once. Only reads from mongod are shared, so an
 * archiver with a slow storage delays no other: it falls behind the recent batches, and then reads for itself.
 */
import type { Batch } from '../../../../backup/archive/frames.ts';
import { type Position, samePosition } from '../../../../backup/archive/layout.ts';
import { type Millis, SECOND } from '../../../../base/units.ts';

const RECENT_BATCHES = 12;
const KEPT_FOR: Millis = 5 * SECOND;

/** Reads the entries after a known position, up to this timestamp at most. Returns nothing if there are none. */
type ReadBatch = (until: bigint) => Promise<Batch | undefined>;

export class SharedReads {
  /** The archivers count their rounds from here, so that they need the same batches at the same time. */
  readonly #began: Millis = performance.now();
  #recent: readonly { readonly start: Position; readonly batch: Promise<Batch | undefined> }[] = [];
  #expiry: NodeJS.Timeout | undefined;

  /** The next batch of majority-committed entries. A batch that another archiver has read may end after `until`. */
  async next(start: Position, until: bigint, read: ReadBatch): Promise<Batch | undefined> {
    const known = this.#recent.findLast((each) => samePosition(each.start, start));
    const shared = known && (await known.batch.catch(() => undefined));
    if (shared !== undefined) return shared;
    // A batch that ends where a known one begins brings the archivers into step.
    const following = this.#recent.find((each) => start.ts < each.start.ts && each.start.ts < until);
    const batch = read(following?.start.ts ?? until);
    this.#recent = [...this.#recent.slice(1 - RECENT_BATCHES), { start, batch }];
    this.#expiry = this.#expiry?.refresh() ?? setTimeout(() => this.#forget(), KEPT_FOR).unref();
    return batch;
  }

  /** When an archiver's next round is due, if its last one began at `last`. */
  nextRound(last: Millis, period: Millis): Millis {
    return last + period - ((last - this.#began) % period);
  }

  #forget(): void {
    this.#recent = [];
  }
}
