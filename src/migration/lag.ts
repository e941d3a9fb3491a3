/** Measures how far the copy is behind the source's last acknowledged write, also if no majority has that write yet. */
import type { Millis } from '../base/units.ts';
import { timeOf } from '../collections/oplog/timestamp.ts';
import { timestampOf } from './feed/position.ts';
import type { ChangeBatch } from './feed/types.ts';
import { MAJORITY_DELAY } from './limits.ts';

export class Lag {
  /** The target has the writes that the source had acknowledged at this time, on the monotonic clock. */
  followedUntil: Millis;
  /** The feed has nothing more, although the source has had later writes for a while. */
  lacksMajority = false;
  /** The oldest write that the source has reported and the copy lacks. */
  #awaited: { readonly write: bigint; readonly seenAt: Millis } | undefined;
  #isFirst = true;

  constructor(now: Millis) {
    this.followedUntil = now;
  }

  /** `startedAt` is when the batch was requested. */
  record(
    batch: Pick<ChangeBatch, 'position' | 'lastWrite' | 'lagMillis' | 'reachedEnd'>,
    startedAt: Millis,
  ): void {
    const { lastWrite, lagMillis, reachedEnd } = batch;
    const reached = timestampOf(batch.position);
    if (this.#awaited !== undefined && reached >= this.#awaited.write) this.#awaited = undefined;
    // A run has not seen the writes before its start arrive, so only the source's clock tells their age.
    const age = this.#isFirst ? timeOf(lastWrite) - timeOf(reached) : 0;
    if (reached < lastWrite) this.#awaited ??= { write: lastWrite, seenAt: startedAt - age };
    this.#isFirst = false;
    const waited = startedAt - (this.#awaited?.seenAt ?? startedAt);
    this.followedUntil = startedAt - Math.max(lagMillis, waited);
    this.lacksMajority = reachedEnd && waited > MAJORITY_DELAY;
  }
}
