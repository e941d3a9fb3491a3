/** Reads the majority-committed oplog of a member, or of one of its peers. */
import { type Document, type FindOptions, Long, type MongoClient, Timestamp } from 'mongodb';
import { type Batch, positionOf } from '../../../../backup/archive/frames.ts';
import type { Position, Segment } from '../../../../backup/archive/layout.ts';
import { readingAhead } from '../../../../backup/oplog/readingAhead.ts';
import { type Bytes, MIB, type Millis } from '../../../../base/units.ts';
import { readEntries } from '../../../../collections/oplog/live.ts';
import { trackPrepared } from '../../../../collections/oplog/prepared.ts';
import { timestampAt } from '../../../../collections/oplog/timestamp.ts';
import { RawDocument } from '../../../../collections/rawDocument.ts';
import { LOCAL, timeLimit } from '../../../../driver/command.ts';
import { OPLOG, oplogOf, STORAGE_STATS } from '../../../../driver/oplog.ts';
import { discardedBuffers } from '../../../../internals/v8.ts';
import type { SharedReads } from './sharedReads.ts';

export const localRead = (limit?: Millis): FindOptions => ({
  ...LOCAL,
  ...timeLimit(limit),
  readPreference: 'primaryPreferred',
});
export const positionRead = (): FindOptions => ({ ...localRead(), projection: { ts: 1, t: 1 } });

const BATCH_BYTES: Bytes = 2 * MIB;
/** The server limits a batch only by its number of entries, and to 16 MiB. */
const FIRST_BATCH = 100;

/** The first entry of a replica set has no term. */
export const position = ({ ts, t }: Document): Position => ({
  ts: ts.toBigInt(),
  term: BigInt(Math.max(0, Number(t ?? 0))),
});

export async function commitPoint(client: MongoClient): Promise<Position> {
  const { lastWrite } = await client.db('admin').command({ hello: 1 }, localRead());
  if (lastWrite?.majorityOpTime === undefined) throw new Error('the member has no majority-committed write');
  return position(lastWrite.majorityOpTime);
}

export async function hasEntry(client: MongoClient, { ts, term }: Position): Promise<boolean> {
  const filter = { ts: new Timestamp(ts), t: Long.fromBigInt(term) };
  return (await oplogOf(client).findOne(filter, positionRead())) !== null;
}

/** Whether an entry other than a no-op has this timestamp or a later one, up to `last`. */
export async function hasWritesFrom(client: MongoClient, ts: bigint, last?: bigint): Promise<boolean> {
  const filter = {
    ts: { $gte: new Timestamp(ts), ...(last && { $lte: new Timestamp(last) }) },
    op: { $ne: 'n' },
  };
  return (await oplogOf(client).findOne(filter, positionRead())) !== null;
}

/** The oldest entry, or the last one before a position. */
export async function findPosition(client: MongoClient, before?: Position): Promise<Position | null> {
  const filter = { t: { $gt: 0 }, ...(before && { ts: { $lt: new Timestamp(before.ts) } }) };
  const entry = await oplogOf(client).findOne(filter, {
    ...positionRead(),
    sort: { $natural: before ? -1 : 1 },
  });
  return entry && position(entry);
}

/** The prepared transactions without an outcome at the end of a segment. */
export async function openTransactions(
  client: MongoClient,
  { openSince, end }: Pick<Segment, 'openSince' | 'end'>,
): Promise<Set<bigint>> {
  const open = new Set<bigint>();
  if (openSince === undefined) return open;
  const filter = {
    ts: { $gte: new Timestamp(timestampAt(openSince)), $lte: new Timestamp(end.ts) },
    op: 'c',
    $or: [{ 'o.prepare': true }, { 'o.applyOps': { $exists: false } }],
  };
  for await (const entry of readEntries(client, filter, { projection: { 'o.applyOps': 0 } }))
    trackPrepared(open, entry);
  return open;
}

/** Moves the documents of a BSON array together, in place. */
function joinEntries(array: Buffer): { entries: Buffer; lastAt: number; count: number } {
  let [filled, lastAt, count] = [0, 0, 0];
  for (let at = 4; at < array.length - 1; count++) {
    while (array[at++] !== 0);
    const end = at + array.readInt32LE(at);
    array.copyWithin(filled, at, end);
    lastAt = filled;
    filled += end - at;
    at = end;
  }
  return { entries: array.subarray(0, filled), lastAt, count };
}

/** What to read from an oplog. */
export interface Reading {
  readonly until: Position;
  /** `local` reads past the commit point. The caller must know that the entries up to `until` cannot be rolled back. */
  readonly readConcern: 'majority' | 'local';
  /** Present if the member has several archives. The entries may then end after `until`. */
  readonly shared?: SharedReads | undefined;
}

/** The driver's cursor would need several times the memory and CPU. */
async function* findBatches(
  client: MongoClient,
  from: Position,
  { until, readConcern: level, shared }: Reading,
): AsyncGenerator<Batch> {
  let [start, batchSize] = [from, FIRST_BATCH];
  const read = async (last: bigint): Promise<Batch | undefined> => {
    const filter = { ts: { $gt: new Timestamp(start.ts), $lte: new Timestamp(last) } };
    const find = { find: OPLOG, filter, batchSize, singleBatch: true, readConcern: { level } };
    const { cursor } = await client.db('local').command(find, { ...localRead(), raw: true });
    const reply = new RawDocument(Buffer.from(cursor.buffer, cursor.byteOffset, cursor.length));
    const { entries, lastAt, count } = joinEntries(reply.rawField('firstBatch')!.value);
    if (count === 0) return undefined;
    batchSize = Math.min(8 * batchSize, Math.ceil((count * BATCH_BYTES) / entries.length));
    return { start, end: positionOf(new RawDocument(entries.subarray(lastAt))), entries };
  };
  while (start.ts < until.ts) {
    const batch = await (shared?.next(start, until.ts, read) ?? read(until.ts));
    if (batch === undefined) return;
    yield batch;
    start = batch.end;
  }
}

/** The entries after `from`. The server reads the next batch while one is checked and used. */
export async function* batchesOf(
  client: MongoClient,
  from: Position,
  reading: Reading,
): AsyncGenerator<Batch> {
  for await (const batch of readingAhead(findBatches(client, from, reading))) {
    // mongod does not report that the beginning of a range is gone.
    if (!(await hasEntry(client, batch.start)))
      throw new Error('the oplog was overwritten before it was archived');
    yield batch;
    discardedBuffers(batch.entries.length);
  }
}

/** Each entry is read once. A measurement that would read more leaves the rest to the next. */
const MAX_ENTRIES = 250_000;

/** Measures the entries that a reader of the oplog still lacks. An estimate from the oplog's period would miss a burst of writes. */
export class Backlog {
  #counted: { readonly end: Timestamp; readonly bytes: Bytes }[] = [];

  /** The size of the entries that follow this timestamp. It may include earlier ones of the same measurement. */
  async bytesAfter(client: MongoClient, ts: bigint): Promise<Bytes> {
    this.#counted = this.#counted.filter(({ end }) => end.toBigInt() > ts);
    const pipeline = [
      { $match: { ts: { $gt: this.#counted.at(-1)?.end ?? new Timestamp(ts) } } },
      { $limit: MAX_ENTRIES },
      { $group: { _id: null, bytes: { $sum: { $bsonSize: '$$ROOT' } }, end: { $max: '$ts' } } },
    ];
    for (const { end, bytes } of await oplogOf(client).aggregate(pipeline, localRead()).toArray())
      this.#counted.push({ end, bytes });
    return this.#counted.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** The share of the oplog's capacity that follows this timestamp, rounded down to a tenth. */
  async shareAfter(client: MongoClient, ts: bigint): Promise<number> {
    const total = await this.bytesAfter(client, ts);
    const [stats] = await oplogOf(client).aggregate([STORAGE_STATS], localRead()).toArray();
    const { size = 1, maxSize = 1 } = stats?.['storageStats'] ?? {};
    return Math.min(1, Math.floor((10 * total) / Math.max(size, maxSize)) / 10);
  }
}
