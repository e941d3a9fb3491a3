/** Collects oplog batches for one segment, and finds the entries that its name must mention. */
import { CLOCK_TOLERANCE } from '../../base/uncertainTimes.ts';
import { type Bytes, type Millis, SECOND } from '../../base/units.ts';
import {
  BREAK_HINTS,
  clusterChangeOf,
  isAnotherHistory,
  reopensData,
  startsRestore,
} from '../oplog/operation.ts';
import { TRANSACTION_HINTS, trackPrepared } from '../oplog/prepared.ts';
import { timeOf } from '../oplog/space.ts';
import { skewedWallOf, withWall } from './clockSkew.ts';
import { type Batch, entriesOf, frameOf, positionOf } from './frames.ts';
import type { Position, SegmentBreak, SegmentContents } from './layout.ts';

/** Only the members of a sharded cluster prepare transactions. */
const SHARDED_HINTS = [...BREAK_HINTS.anywhere, ...BREAK_HINTS.sharded, ...TRANSACTION_HINTS];

const oldestOf = ([oldest]: ReadonlySet<bigint>): Millis | undefined =>
  oldest === undefined ? undefined : timeOf(oldest);

function lastEntryOf(entries: Buffer): Buffer {
  let last = 0;
  for (let at = 0; at < entries.length; at += entries.readInt32LE(at)) last = at;
  return entries.subarray(last);
}

export class SegmentDraft implements SegmentContents {
  readonly timeline: number;
  readonly start: Position;
  readonly frames: Buffer[] = [];
  end: Position;
  plainBytes: Bytes = 0;
  openSince: Millis | undefined;
  readonly #open: Set<bigint>;
  #break: SegmentBreak | undefined;
  #clockMark: SegmentBreak | undefined;

  /** `open` has the prepared transactions without an outcome at `start`, and is kept up to date. */
  constructor(timeline: number, start: Position, open: Set<bigint>) {
    this.timeline = timeline;
    this.start = start;
    this.end = start;
    this.#open = open;
  }

  /** A name has room for only one of the two. */
  get break(): SegmentBreak | undefined {
    return this.#break ?? this.#clockMark;
  }

  async add(batch: Batch, sharded = true): Promise<void> {
    const { start, end, entries } = batch;
    const compressing = frameOf(batch);
    const hints = sharded ? SHARDED_HINTS : BREAK_HINTS.anywhere;
    // Parsing every entry would cost more than compressing it.
    if (start.term !== end.term || hints.some((hint) => entries.includes(hint))) this.#inspect(batch);
    this.#checkClock(batch);
    const frame = await compressing;
    this.openSince = oldestOf(this.#open);
    this.frames.push(frame);
    this.plainBytes += frame.length;
    this.end = end;
  }

  /** A busy replica set fills a batch within seconds, and then its last entry stands for all. */
  #checkClock({ start, end, entries }: Batch): void {
    const isShort = timeOf(end.ts) - timeOf(start.ts) <= CLOCK_TOLERANCE;
    for (const entry of entriesOf(isShort ? lastEntryOf(entries) : entries)) {
      const wall = skewedWallOf(entry);
      if (wall !== undefined) this.#clockMark = withWall(this.#clockMark, wall);
    }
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
      if (kind !== undefined) this.#break = { kind, from, ...this.#break, to: timeOf(position.ts) + SECOND };
      previous = position;
    }
  }
}
