/** A client's own record of its writes, and the documents that a restore must therefore contain. */
import { type Millis, SECOND } from '../../../src/base/units.ts';

export interface Write {
  /** Counts from 1. A transaction also inserts the negative id. */
  readonly id: number;
  readonly isTransaction: boolean;
  readonly sentAt: Millis;
  /** Absent while the outcome is unknown. */
  ackedAt?: Millis;
  /** The position just after its oplog entry, as `SECONDS:INCREMENT`. */
  nextPosition?: string;
  /** When the status first offered the moment of the write. */
  offeredAt?: Millis;
  /** When the status first offered that moment or a later one. */
  passedAt?: Millis;
}

export type Acknowledged = Write & { readonly ackedAt: Millis };

export interface Expectation {
  readonly required: ReadonlySet<number>;
  /** Writes with an unknown outcome, and those at the very boundary. */
  readonly optional: ReadonlySet<number>;
}

/** A restore in place begins a new history, with the restored documents as its base. */
interface History {
  readonly base: readonly number[];
  readonly firstId: number;
}

/** mongod takes a timestamp from a coarse clock, which can still show the previous second. */
const CLOCK_GRAIN: Millis = SECOND / 2;

const idsOf = ({ id, isTransaction }: Write): number[] => (isTransaction ? [id, -id] : [id]);
const isAcknowledged = (write: Write): write is Acknowledged => write.ackedAt !== undefined;

function listIds(ids: readonly number[]): string {
  const sorted = ids.map(Math.abs).sort((a, b) => a - b);
  return `${ids.length} documents, from write ${sorted[0]} to write ${sorted.at(-1)}`;
}

export class Ledger {
  readonly writes: Write[] = [];
  readonly #histories: History[] = [{ base: [], firstId: 1 }];

  send(isTransaction: boolean, sentAt: Millis): Write {
    this.writes.push({ id: this.writes.length + 1, isTransaction, sentAt });
    return this.writes.at(-1)!;
  }

  acknowledged(): readonly Acknowledged[] {
    return this.writes.filter(isAcknowledged);
  }

  get currentHistory(): number {
    return this.#histories.length - 1;
  }

  /** All that was written in a history, up to and including a write. */
  through(history: number, lastId = Number.POSITIVE_INFINITY): Expectation {
    const isBefore = ({ id }: Write): boolean => id <= lastId;
    return this.#expect(history, isBefore, isBefore);
  }

  /** The current history with at least this write. */
  including({ id }: Write): Expectation {
    return this.#expect(
      this.currentHistory,
      (write) => write.id <= id,
      () => true,
    );
  }

  historyOf({ id }: Write): number {
    return this.#histories.findLastIndex(({ firstId }) => firstId <= id);
  }

  /** The data just before a time. While the client cannot write, the time may belong to the history before or after. */
  at(time: Millis): readonly Expectation[] {
    const acknowledged = this.acknowledged();
    const before = acknowledged.findLast(({ ackedAt }) => ackedAt < time);
    const after = acknowledged.find(({ ackedAt }) => ackedAt >= time);
    const histories = new Set([before, after].flatMap((write) => (write ? this.historyOf(write) : [])));
    return [...histories].map((history) =>
      this.#expect(
        history,
        ({ ackedAt }) => ackedAt < time,
        ({ sentAt }) => sentAt < time + CLOCK_GRAIN,
      ),
    );
  }

  /**
   * Begins a history with the documents that were read after a restore. The client has kept writing, so the documents from
   * `firstId` on are new. Returns the others, which the restore has brought.
   */
  branch(found: readonly number[], firstId: number): readonly number[] {
    const base = found.filter((id) => Math.abs(id) < firstId);
    this.#histories.push({ base, firstId });
    return base;
  }

  /** Undefined if the documents meet one of the expectations. */
  difference(found: readonly number[], expectations: readonly Expectation[]): string | undefined {
    const present = new Set(found);
    const isTorn = (id: number): boolean =>
      this.writes[Math.abs(id) - 1]?.isTransaction === true && !present.has(-id);
    const differences = expectations.map(({ required, optional }) =>
      Object.entries({
        lacks: [...required].filter((id) => !present.has(id)),
        skips: this.#skipped(present, optional),
        'should not have': found.filter((id) => !required.has(id) && !optional.has(id)),
        'has half a transaction in': found.filter(isTorn),
      })
        .flatMap(([verb, ids]) => (ids.length > 0 ? `${verb} ${listIds(ids)}` : []))
        .join(', and '),
    );
    return differences.includes('') ? undefined : (differences[0] ?? 'has no counterpart in the ledger');
  }

  /** The client writes in order, so a restore that has a write has all acknowledged writes before it. */
  #skipped(present: ReadonlySet<number>, history: ReadonlySet<number>): readonly number[] {
    const ids = this.acknowledged().flatMap(({ id }) => (history.has(id) ? id : []));
    const last = ids.findLast((id) => present.has(id)) ?? 0;
    return ids.filter((id) => id < last && !present.has(id));
  }

  #expect(
    history: number,
    isRequired: (write: Acknowledged) => boolean,
    isPossible: (write: Write) => boolean,
  ): Expectation {
    const { base } = this.#histories[history]!;
    const own = this.writes.filter((write) => this.historyOf(write) === history);
    // If a restore interrupts a write, the driver repeats it, so both histories can have it.
    const repeated = this.writes.filter(({ id }) => id === this.#histories[history + 1]?.firstId);
    return {
      required: new Set([...base, ...own.filter(isAcknowledged).filter(isRequired).flatMap(idsOf)]),
      optional: new Set([...own, ...repeated].filter(isPossible).flatMap(idsOf)),
    };
  }
}
