/** The promise "Before or after": a running application sees its data go back only once for each restore, and only to the restored time. */
import { formatMoment, type Millis, SECOND } from '../../../src/base/units.ts';
import type { Acknowledged } from './ledger.ts';

/** A change stream can lag by this much, and takes as long to start again. */
export const STREAM_DELAY: Millis = 30 * SECOND;

interface Issued {
  readonly value: number;
  readonly sentAt: Millis;
  readonly ackedAt: Millis;
}

/** A period in which the data was replaced once. `floor` is the counter at the restored time, and 0 if there was none yet. */
interface Rewind {
  readonly from: Millis;
  readonly until: Millis;
  readonly floor: number;
}

export class Continuity {
  readonly numbers: Issued[] = [];
  readonly emptyAnswers: { readonly at: Millis; readonly collection: string }[] = [];
  /** Answers that no restore explains. */
  readonly wrongAnswers: string[] = [];
  /** The ids of the inserts that the change stream has delivered. */
  readonly streamed = new Set<number>();
  readonly rewinds: Rewind[] = [];
  streamError = '';

  /** The least that the counter can have been at a time. It may have been rewound between the two numbers around that time. */
  counterAt(time: Millis): number {
    const before = this.numbers.findLast(({ ackedAt }) => ackedAt < time)?.value ?? 0;
    const after = this.numbers.find(({ sentAt }) => sentAt > time)?.value ?? Number.POSITIVE_INFINITY;
    return after > before ? before : Math.max(0, after - 2);
  }

  #rewindsAround(from: Millis, until: Millis): readonly Rewind[] {
    return this.rewinds.filter((rewind) => rewind.from <= until && from <= rewind.until);
  }

  #repeatedNumbers(): readonly string[] {
    const used = new Set<Rewind>();
    return this.numbers.flatMap(({ value, ackedAt }, index) => {
      const previous = this.numbers[index - 1];
      if (previous === undefined || value > previous.value) return [];
      const rewind = this.#rewindsAround(previous.sentAt, ackedAt).find(
        (each) => !used.has(each) && value > each.floor,
      );
      if (rewind === undefined)
        return `the counter issued ${value} after ${previous.value} at ${formatMoment(ackedAt)}`;
      used.add(rewind);
      return [];
    });
  }

  /** `writes` are those that the change stream has had the time to deliver. */
  problems(writes: readonly Acknowledged[]): readonly string[] {
    const empty = this.emptyAnswers
      .filter(({ at }) => !this.#rewindsAround(at, at).some(({ floor }) => floor === 0))
      .map(({ at, collection }) => `${collection} was empty at ${formatMoment(at)}`);
    const missed = writes
      .filter(({ id }) => !this.streamed.has(id))
      .filter(
        ({ ackedAt }) => this.#rewindsAround(ackedAt - STREAM_DELAY, ackedAt + STREAM_DELAY).length === 0,
      )
      .map(
        ({ id, ackedAt }) =>
          `the change stream missed write ${id} of ${formatMoment(ackedAt)} (${this.streamError})`,
      );
    return [this.wrongAnswers, this.#repeatedNumbers(), empty, missed].flatMap((list) => list.slice(0, 3));
  }
}
