/** Collects oplog batches for one segment, and finds the entries that its name must mention. */
import { type Bytes, type Millis, SECOND } from '../../base/units.ts';
import {
  BREAK_HINTS,
  clusterChangeOf,
  isAnotherHistory,
  reopensData,
  startsRestore,
} from '../oplog/operation.ts';
import { TRANSACTION_HINTS, trackPrepared } from '../oplog/prepared.ts';
import { timeOf } from '../storage/layout.ts';
import { type Batch, entriesOf, frameOf, positionOf } from './frames.ts';
import type { Position, SegmentBreak, SegmentContents } from './layout.ts';

/** Only the members of a sharded cluster prepare transactions. */
const SHARDED_HINTS = [...BREAK_HINTS.anywhere, ...BREAK_HINTS.sharded, ...TRANSACTION_HINTS];

const oldestOf = ([oldest]: ReadonlySet<bigint>): Millis | undefined =>
  oldest === undefined ? undefined : timeOf(oldest);

export class SegmentDraft implements SegmentContents {
  readonly timeline: number;
  readonly start: Position;
  readonly frames: Buffer[] = [];
  end: Position;
  plainBytes: Bytes = 0;
  break: SegmentBreak | undefined;
  openSince: Millis | undefined;
  readonly #open: Set<bigint>;

  /** `open` has the prepared transactions without an outcome at `start`, and is kept up to date. */
  constructor(timeline: number, start: Position, open: Set<bigint>) {
    this.timeline = timeline;
    this.start = start;
    this.end = start;
    this.#open = open;
  }

  async add(batch: Batch, sharded = true): Promise<void> {
    const { start, end, entries } = batch;
    const compressing = frameOf(batch);
    const hints = sharded ? SHARDED_HINTS : BREAK_HINTS.anywhere;
    // Parsing every entry would cost more than compressing it.
    if (start.term !== end.term || hints.some((hint) => entries.includes(hint))) this.#inspect(batch);
    const frame = await compressing;
    this.openSince = oldestOf(this.#open);
    this.frames.push(frame);
    this.plainBytes += frame.length;
    this.end = end;
  }

  #inspect({ start, entries }: Batch): void {
    let previous = start;
    for (const entry of entriesOf(entries)) {
      const position = positionOf(entry);
      trackPrepared(this.#open, entry);
      const restored =
        isAnotherHistory(previous.term, position.term) || startsRestore(entry) || reopensData(entry);
      const kind = restored ? 'restore' : clusterChangeOf(entry)?.kind;
      const from = restored ? (oldestOf(this.#open) ?? timeOf(previous.ts)) : timeOf(position.ts);
      if (kind !== undefined) this.break = { kind, from, ...this.break, to: timeOf(position.ts) + SECOND };
      previous = position;
    }
  }
}
