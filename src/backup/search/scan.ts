/** One pass over a database's saved oplog. It can stop anywhere, and continue later. */

import { setImmediate as yieldToOthers } from 'node:timers/promises';
import { formatPosition } from '../../base/oplogPosition.ts';
import type { Secret } from '../../base/secret.ts';
import { formatMoment, MINUTE, type Millis, SECOND } from '../../base/units.ts';
import { mostNotable, type SearchQuery, type SearchResult } from '../../protocol/oplogSearch.ts';
import type { Progress } from '../../system/progress.ts';
import { skewedWallOf } from '../archive/clockSkew.ts';
import { savedFiles } from '../methods.ts';
import type { SavedFile } from '../oplog/cursor.ts';
import { timeOf, timestampAt } from '../oplog/space.ts';
import type { RawDocument } from '../rawDocument.ts';
import { DamagedFile } from '../storage/documents.ts';
import type { StorageFiles } from '../storage/files.ts';
import { Detector } from './detector.ts';
import { type Finding, Findings, overlaps } from './findings.ts';

/** The oplog before the period shows what is usual, including several passes of the TTL monitor. */
const WARM_UP: Millis = 5 * MINUTE;
const BYTES_PER_TURN = 128 * 1024;

interface Entry {
  readonly entry: RawDocument;
  readonly ts: bigint;
}

const matches = ({ since, collection }: SearchQuery, { ts, namespace }: Finding): boolean =>
  timeOf(ts) >= since && overlaps(namespace, collection);

export class Scan {
  readonly #query: SearchQuery;
  readonly #password: Secret<string> | undefined;
  readonly #findings: Findings;
  readonly #detector: Detector;
  /** The last entry of each replica set that the detector has seen. */
  readonly #cursors: readonly { readonly replicaSet: string; ts: bigint }[];
  /** By replica set, the first part that could not be read. */
  readonly #gaps = new Map<string, string>();
  /** While the timestamps stood still: the first entry of each second of the primary's clock. */
  readonly #walls: { readonly ts: bigint; readonly wall: Millis }[] = [];
  #finished: Millis = 0;

  constructor(query: SearchQuery, password: Secret<string> | undefined) {
    const { replicaSets, rangeStart, since } = query;
    const ts = timestampAt(Math.max(rangeStart, since - WARM_UP));
    this.#query = query;
    this.#password = password;
    this.#findings = new Findings((found) => matches(query, found));
    this.#detector = new Detector(this.#findings, replicaSets.length > 1);
    this.#cursors = replicaSets.map((replicaSet) => ({ replicaSet, ts }));
  }

  get #reached(): Millis {
    return Math.max(this.#query.since, ...this.#cursors.map(({ ts }) => timeOf(ts)));
  }

  /** Whether this scan has the answer, or gets it by reading on. */
  serves({ since, collection }: SearchQuery): boolean {
    return this.#findings.overflowed || this.#gaps.size > 0
      ? since === this.#query.since && collection === this.#query.collection
      : since >= this.#query.since && since <= Math.max(this.#reached, this.#finished);
  }

  hasRead(until: Millis): boolean {
    return until <= this.#finished || until < this.#reached;
  }

  result(query: SearchQuery): SearchResult {
    const found = this.#detector.found.filter(
      (each) => matches(query, each) && timeOf(each.ts) <= query.until,
    );
    const shown = mostNotable(
      found.filter(({ recurring }) => query.all || !recurring),
      query.limit,
    );
    return {
      done: this.hasRead(query.until),
      reached: this.#reached,
      writes: shown.map(({ ts, ...write }) => ({
        ...write,
        position: formatPosition(ts),
        ...this.#writtenAt(ts),
      })),
      omitted: found.length - shown.length,
      warnings: [...this.#gaps.values()],
    };
  }

  /** Makes the next search read on in the last second, if the timestamps stand still in it. */
  reopen(): void {
    if (timeOf(this.#walls.at(-1)?.ts ?? 0n) === this.#finished) this.#finished -= SECOND;
  }

  #writtenAt(ts: bigint): { readonly writtenAt?: Millis } {
    const reading = this.#walls.findLast((each) => each.ts <= ts);
    return reading && timeOf(reading.ts) === timeOf(ts) ? { writtenAt: reading.wall } : {};
  }

  #noteWall({ entry, ts }: Entry): void {
    const wall = skewedWallOf(entry);
    if (wall !== undefined && wall !== this.#walls.at(-1)?.wall) this.#walls.push({ ts, wall });
  }

  /** Merges the replica sets by cluster time, so that a command that reaches several shards is found once, at its start. */
  async read(files: StorageFiles, until: Millis, { signal, advance }: Progress): Promise<void> {
    const limit = timestampAt(until + SECOND);
    const readers = this.#cursors.map((cursor) => this.#entries(files, cursor, until));
    const heads: (Entry | undefined)[] = [];
    try {
      for (const reader of readers) heads.push((await reader.next()).value);
      // Once one oplog ends, the start of a later command may be missing.
      for (let bytes = 0; !heads.includes(undefined); ) {
        const first = heads.reduce((a, b) => (b!.ts < a!.ts ? b : a))!;
        if (first.ts >= limit) break;
        signal.throwIfAborted();
        const index = heads.indexOf(first);
        this.#detector.add(first.entry, first.ts);
        this.#noteWall(first);
        this.#cursors[index]!.ts = first.ts;
        heads[index] = (await readers[index]!.next()).value;
        bytes += first.entry.bytes.length;
        if (bytes < BYTES_PER_TURN) continue;
        advance();
        bytes = await yieldToOthers(0);
      }
      this.#finished = until;
    } finally {
      await Promise.all(readers.map((reader) => reader.return(undefined)));
    }
  }

  async *#entries(
    files: StorageFiles,
    { replicaSet, ts }: { readonly replicaSet: string; readonly ts: bigint },
    until: Millis,
  ): AsyncGenerator<Entry, undefined> {
    const { continuous } = this.#query;
    const oplog = { replicaSet, continuous, ...(this.#password && { password: this.#password }) };
    let last = ts;
    let failed = '';
    const list = async (): Promise<SavedFile[]> =>
      (await savedFiles(files, oplog, { ts: last, term: 0n }, until + SECOND)).toReversed();
    let rest = await list();
    for (let file = rest.pop(); file !== undefined && timeOf(file.start) <= until; file = rest.pop()) {
      this.#noteGap(replicaSet, last, timeOf(file.start));
      // Unlike the archive's segments, chunks can be entered only at an entry with its term.
      const cursor = { ts: continuous ? last : 0n, term: 0n };
      try {
        for await (const entry of file.entries(cursor))
          if (cursor.ts > last) {
            last = cursor.ts;
            yield { entry, ts: last };
          }
      } catch (error) {
        // The file may have been merged since it was listed, or its connection closed while other shards were read.
        const place = `${file.key} ${last}`;
        if (place !== failed) rest = (await list()).filter(({ end }) => end >= file!.end);
        else if (!(error instanceof DamagedFile)) throw error;
        failed = place;
      }
    }
    this.#noteGap(replicaSet, last, until);
  }

  #noteGap(replicaSet: string, last: bigint, next: Millis): void {
    if (timeOf(last) >= next || this.#gaps.has(replicaSet)) return;
    this.#gaps.set(
      replicaSet,
      `the saved oplog of ${replicaSet} is missing or damaged from ${formatMoment(timeOf(last))} to ${formatMoment(next)}; later positions need a later snapshot`,
    );
  }
}
