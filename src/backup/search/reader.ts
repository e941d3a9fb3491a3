/** Reads the saved oplogs of a database's replica sets as one sequence of events. */

import { setImmediate as yieldToOthers } from 'node:timers/promises';
import type { Secret } from '../../base/secret.ts';
import { type Bytes, formatMoment, KIB, MIB, type Millis, SECOND } from '../../base/units.ts';
import { Outline } from '../../collections/oplog/outline.ts';
import { timeOf, timestampAt } from '../../collections/oplog/timestamp.ts';
import type { SearchQuery } from '../../protocol/oplogSearch.ts';
import type { Progress } from '../../system/progress.ts';
import { savedFiles } from '../methods.ts';
import type { SavedBatch, SavedFile, SavedOplog } from '../oplog/cursor.ts';
import { DamagedFile } from '../storage/documents.ts';
import type { StorageFiles } from '../storage/files.ts';

/** Other work of the process gets a turn after this much. */
const BYTES_PER_TURN: Bytes = 512 * KIB;
/** While the timestamps stand still, one second can hold hours of writes. */
const BYTES_PER_PART: Bytes = 32 * MIB;

/** A part of a replica set's oplog that is missing or damaged. */
interface Gap {
  readonly replicaSet: string;
  readonly from: Millis;
  readonly to: Millis;
}

/** The first part of each replica set's oplog that could not be read. */
export class Gaps {
  readonly #first = new Map<string, Gap>();

  readonly note = (gap: Gap): void => {
    const known = this.#first.get(gap.replicaSet);
    if (known === undefined || gap.from < known.from) this.#first.set(gap.replicaSet, gap);
  };

  get warnings(): readonly string[] {
    return [...this.#first.values()]
      .sort((a, b) => a.from - b.from)
      .map(
        ({ replicaSet, from, to }) =>
          `the saved oplog of ${replicaSet} is missing or damaged from ${formatMoment(from)} to ${formatMoment(to)}; later positions need a later snapshot`,
      );
  }
}

/** Reduces entries, which it gets in the order of their timestamps, to events. */
export interface Reducer<Event> {
  add(entry: Outline): void;
  /** Returns the events since the last call. */
  take(): readonly Event[];
}

/** Usually the events of one second. */
export interface Part<Event> {
  readonly events: readonly Event[];
  /** By replica set, the last entry so far; undefined before the first. */
  readonly lastEntries: readonly (bigint | undefined)[];
}

/** PBM's chunks can be entered only at an entry with its term, so they are read from their start. */
async function* singleEntries(file: SavedFile): AsyncGenerator<SavedBatch> {
  const cursor = { ts: 0n, term: 0n };
  for await (const { bytes } of file.entries(cursor)) yield { end: { ...cursor }, entries: bytes };
}

/** One replica set's saved oplog, as far as a search needs it. */
export class ListedOplog {
  readonly #list: (after: bigint) => Promise<readonly SavedFile[]>;
  readonly #until: Millis;
  readonly #noteGap: (from: Millis, to: Millis) => void;
  #listed: readonly SavedFile[] = [];

  constructor(files: StorageFiles, oplog: SavedOplog, until: Millis, noteGap: (gap: Gap) => void) {
    this.#list = (ts) => savedFiles(files, oplog, { ts, term: 0n }, until + SECOND);
    this.#until = until;
    this.#noteGap = (from, to) => from < to && noteGap({ replicaSet: oplog.replicaSet, from, to });
  }

  async list(after: bigint): Promise<this> {
    this.#listed = await this.#list(after);
    return this;
  }

  /** The start of the last file that begins at or before a timestamp; 0 without one. */
  fileStartAt(ts: bigint): bigint {
    return this.#listed.findLast(({ start }) => start <= ts)?.start ?? 0n;
  }

  /** Skips the parts that cannot be read. A batch may begin with entries that an earlier one had, or that are not after the timestamp. */
  async *batchesAfter(ts: bigint): AsyncGenerator<Buffer, undefined> {
    let last = ts;
    let failed = '';
    let rest = this.#listed.filter(({ end }) => end > ts).reverse();
    for (let file = rest.pop(); file !== undefined && timeOf(file.start) <= this.#until; file = rest.pop()) {
      this.#noteGap(timeOf(last), timeOf(file.start));
      try {
        for await (const { end, entries } of file.batches?.(last) ?? singleEntries(file))
          if (end.ts > last) {
            last = end.ts;
            yield entries;
          }
      } catch (error) {
        // The file may have been merged since it was listed, or its connection closed while other shards were read.
        const place = `${file.key} ${last}`;
        if (place !== failed) rest = (await this.#list(last)).filter(({ end }) => end >= file!.end).reverse();
        else if (!(error instanceof DamagedFile)) throw error;
        failed = place;
      }
    }
    this.#noteGap(timeOf(last), this.#until);
  }
}

/** Lists each replica set's oplog after its own timestamp in `after`. */
export async function listOplogs(
  files: StorageFiles,
  { replicaSets, continuous }: Pick<SearchQuery, 'replicaSets' | 'continuous'>,
  password: Secret<string> | undefined,
  { after, until }: { readonly after: readonly bigint[]; readonly until: Millis },
  gaps: Gaps,
): Promise<readonly ListedOplog[]> {
  const oplogs: ListedOplog[] = [];
  for (const [index, replicaSet] of replicaSets.entries()) {
    const oplog = { replicaSet, continuous, ...(password && { password }) };
    oplogs.push(await new ListedOplog(files, oplog, until, gaps.note).list(after[index]!));
  }
  return oplogs;
}

/** A timestamp in two halves, which is much cheaper than a bigint for each entry. */
interface Stamp {
  second: number;
  increment: number;
}

const stampOf = (ts: bigint): Stamp => ({ second: Number(ts >> 32n), increment: Number(ts & 0xffff_ffffn) });

const isBefore = (a: Stamp, b: Stamp): boolean =>
  a.second < b.second || (a.second === b.second && a.increment < b.increment);

/** The next entry of one replica set. */
class Head {
  readonly entry = new Outline();
  readonly batches: AsyncGenerator<Buffer, undefined>;
  readonly #last: Stamp;
  #hasTaken = false;
  #batch: Buffer = Buffer.alloc(0);
  #at = 0;

  constructor(oplog: ListedOplog, after: bigint) {
    this.batches = oplog.batchesAfter(after);
    this.#last = stampOf(after);
  }

  get lastTaken(): bigint | undefined {
    return this.#hasTaken ? timestampAt(this.#last.second * SECOND, this.#last.increment) : undefined;
  }

  /** Marks the entry as used, and returns its size. */
  take(): Bytes {
    this.#hasTaken = true;
    this.#last.second = this.entry.second;
    this.#last.increment = this.entry.increment;
    return this.entry.size;
  }

  /** Moves to the next entry, without the cost of a promise. Returns false at the end of the batch. */
  nextInBatch(): boolean {
    while (this.#at < this.#batch.length) {
      this.#at = this.entry.read(this.#batch, this.#at).end;
      if (isBefore(this.#last, this.entry)) return true;
    }
    return false;
  }

  /** Returns false at the end of the oplog. */
  async next(): Promise<boolean> {
    while (!this.nextInBatch()) {
      const { value } = await this.batches.next();
      if (value === undefined) return false;
      [this.#batch, this.#at] = [value, 0];
    }
    return true;
  }
}

function earliestOf(heads: readonly Head[]): Head {
  let earliest = heads[0]!;
  for (const head of heads) if (isBefore(head.entry, earliest.entry)) earliest = head;
  return earliest;
}

/**
 * Digests each oplog's entries after its own timestamp in `after`, and before `limit`. It merges them by cluster time, so that
 * a command that reaches several shards is found once, at its start.
 */
export async function* readParts<Event>(
  digest: Reducer<Event>,
  oplogs: readonly ListedOplog[],
  after: readonly bigint[],
  limit: bigint,
  { signal, advance }: Progress,
): AsyncGenerator<Part<Event>> {
  const heads = oplogs.map((oplog, index) => new Head(oplog, after[index]!));
  const takePart = (): Part<Event> => ({
    events: digest.take(),
    lastEntries: heads.map((head) => head.lastTaken),
  });
  const end = stampOf(limit);
  let [second, bytesInPart, bytesInTurn] = [0, 0, 0];
  try {
    // Once one oplog ends, the start of a later command may be missing.
    let allContinue = heads.length > 0;
    for (const head of heads) allContinue = (await head.next()) && allContinue;
    while (allContinue) {
      const head = earliestOf(heads);
      if (!isBefore(head.entry, end)) break;
      if (head.entry.second > second || bytesInPart > BYTES_PER_PART) {
        yield takePart();
        signal.throwIfAborted();
        [second, bytesInPart] = [head.entry.second, 0];
      }
      digest.add(head.entry);
      const size = head.take();
      bytesInPart += size;
      bytesInTurn += size;
      allContinue = head.nextInBatch() || (await head.next());
      if (bytesInTurn < BYTES_PER_TURN) continue;
      advance();
      bytesInTurn = await yieldToOthers(0);
    }
    yield takePart();
  } finally {
    await Promise.all(heads.map(({ batches }) => batches.return(undefined)));
  }
}
