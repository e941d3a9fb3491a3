/**
 * One pass over a database's saved oplog. It can stop anywhere, and continue later.
 *
 * A mistake is usually recent, but the detector needs the entries in their order. So the scan first digests the newest
 * oplog, one window after the other and backward, and shows what these windows contain. Then it reads the rest forward, and
 * appends the digests. Each entry is read once, and the final result is that of a single forward pass.
 */

import { setImmediate as yieldToOthers } from 'node:timers/promises';
import { formatPosition } from '../../base/oplogPosition.ts';
import type { Secret } from '../../base/secret.ts';
import { formatList, HOUR, MINUTE, type Millis, SECOND } from '../../base/units.ts';
import { timeOf, timestampAt } from '../../collections/oplog/timestamp.ts';
import { MAX_FOUND_WRITES, type SearchQuery, type SearchResult } from '../../protocol/oplogSearch.ts';
import type { Progress } from '../../system/progress.ts';
import type { StorageFiles } from '../storage/files.ts';
import { Detector } from './detector.ts';
import { Digest, type OplogEvent } from './digest.ts';
import { byTimestamp, countUnusual, type Finding, Findings, limited, overlaps } from './findings.ts';
import { Gaps, type ListedOplog, listOplogs, type Part as PartOf, readParts } from './reader.ts';
import { matchSweeps } from './sweeps.ts';

/** The oplog before the period shows what is usual, including several passes of the TTL monitor. */
const WARM_UP: Millis = 5 * MINUTE;
const [SHORTEST_WINDOW, LONGEST_WINDOW] = [2 * WARM_UP, HOUR];
/** This many events take about 20 MiB. The oplog before them is read forward. */
const MAX_KEPT_EVENTS = 100_000;
const EVENTS_PER_TURN = 1_000;
const TOO_MANY = `the period has more than ${MAX_FOUND_WRITES} drops and bursts, so some are not listed and a run may lack collections; search a shorter period or one application database, or run a full restore`;

type Part = PartOf<OplogEvent>;

/** The newest part of the period, which has been read before the rest. */
interface Newest extends Part {
  /** It has the entries after this timestamp, up to the second `until`. */
  readonly start: bigint;
  readonly until: Millis;
  /** Has seen only these events, so its findings count once it has warmed up. */
  readonly preview: Detector;
}

type FoundWrite = SearchResult['writes'][number];

const matches = ({ since, collection }: SearchQuery, { ts, namespace }: Finding): boolean =>
  timeOf(ts) >= since && overlaps(namespace, collection);

async function replay(events: readonly OplogEvent[], detector: Detector): Promise<void> {
  for (const [index, event] of events.entries()) {
    detector.add(event);
    if ((index + 1) % EVENTS_PER_TURN === 0) await yieldToOthers();
  }
}

export class Scan {
  readonly #query: SearchQuery;
  readonly #password: Secret<string> | undefined;
  readonly #maxKeptEvents: number;
  readonly #detector: Detector;
  /** The last entry of each replica set that the detector has seen. */
  #cursors: readonly bigint[];
  readonly #gaps = new Gaps();
  #newest: Newest | undefined;
  #readsBackward = true;
  /** How much of the next window has been read. */
  #windowProgress: Millis = 0;
  #finished: Millis = 0;

  constructor(query: SearchQuery, password: Secret<string> | undefined, maxKeptEvents = MAX_KEPT_EVENTS) {
    const { replicaSets, rangeStart, since } = query;
    this.#query = query;
    this.#password = password;
    this.#maxKeptEvents = maxKeptEvents;
    this.#detector = this.#newDetector();
    this.#cursors = replicaSets.map(() => timestampAt(Math.max(rangeStart, since - WARM_UP)));
  }

  #newDetector(): Detector {
    return new Detector(new Findings((found) => matches(this.#query, found)));
  }

  get #reached(): Millis {
    return Math.max(this.#query.since, ...this.#cursors.map(timeOf));
  }

  /** Whether this scan has the answer, or gets it by reading on. */
  serves({ since, until, collection, tally }: SearchQuery): boolean {
    if (tally) return false;
    // An earlier period would have to wait for the newest oplog.
    if ((this.#readsBackward || this.#newest) && until < this.#query.until) return false;
    return this.#detector.hasOverflowed || this.#gaps.warnings.length > 0
      ? since === this.#query.since && collection === this.#query.collection
      : since >= this.#query.since && since <= Math.max(this.#reached, this.#finished);
  }

  hasRead(until: Millis): boolean {
    return until <= this.#finished || until < this.#reached;
  }

  result(query: SearchQuery): SearchResult {
    const newest = this.#newest;
    const isInQuery = (each: Finding): boolean => matches(query, each) && timeOf(each.ts) <= query.until;
    const isWanted = ({ recurring }: Finding): boolean => query.all || !recurring;
    const found = this.#foundBy((detector) => detector.found).filter(isInQuery);
    const wanted = found.filter(isWanted);
    const shown = limited(wanted, query.limit);
    // A sweep that began in the warm-up may be a routine whose beginning was not read.
    const sweeps = this.#foundBy((detector) => detector.sweeps.found).filter(
      (sweep) => isWanted(sweep) && timeOf(sweep.ts) >= query.since,
    );
    const { sweepOf, small } = matchSweeps(sweeps, wanted);
    const smallWrites = small.filter(isInQuery).sort(byTimestamp);
    const present = (each: Finding): FoundWrite => this.#present(each, sweepOf.get(each));
    const isTruncated =
      this.#detector.hasLostFindings || Math.max(countUnusual(wanted), smallWrites.length) > MAX_FOUND_WRITES;
    const readAhead = this.#windowProgress + (newest ? newest.until - timeOf(newest.start) : 0);
    return {
      done: this.hasRead(query.until),
      reached: this.#reached + readAhead,
      writes: shown.map(present),
      smallWrites: smallWrites.slice(0, MAX_FOUND_WRITES).map(present),
      omitted: found.length - shown.length,
      warnings: [...(isTruncated ? [TOO_MANY] : []), ...this.#gaps.warnings, ...this.#unknownCommands(query)],
    };
  }

  /** Takes the newest findings from the preview, and the others from the forward pass. */
  #foundBy<T extends Finding>(read: (detector: Detector) => readonly T[]): readonly T[] {
    const newest = this.#newest;
    if (newest === undefined) return read(this.#detector);
    const isPreviewed = ({ ts }: Finding): boolean => timeOf(ts) >= timeOf(newest.start) + SECOND + WARM_UP;
    return [
      ...read(this.#detector).filter((each) => !isPreviewed(each)),
      ...read(newest.preview).filter(isPreviewed),
    ];
  }

  #present(
    { ts, source, lastSecond, lastIncrement = 0, ...write }: Finding,
    sweep: Finding | undefined,
  ): FoundWrite {
    const writtenAt = this.#detector.writtenAt(ts) ?? this.#newest?.preview.writtenAt(ts);
    return {
      ...write,
      position: formatPosition(ts),
      ...(source && { sources: [source], until: `${lastSecond}:${lastIncrement + 1}` }),
      ...(writtenAt !== undefined && { writtenAt }),
      ...(sweep && { sweep: formatPosition(sweep.ts) }),
    };
  }

  #unknownCommands({ since, collection }: SearchQuery): readonly string[] {
    const all = [...this.#detector.unknownCommands.values()];
    const wanted = all.filter(({ ts, db }) => timeOf(ts) >= since && overlaps(db, collection));
    return [...Map.groupBy(wanted, ({ command }) => command)].map(
      ([command, events]) =>
        `the oplog of ${formatList(events.map(({ db }) => db))} has the command ${command}, which Belay does not know; data that it destroyed is not listed`,
    );
  }

  /** Makes the next search read on in the last second, if the timestamps stand still in it. */
  reopen(): void {
    if (this.#detector.lastStandstill === this.#finished) this.#finished -= SECOND;
  }

  async read(files: StorageFiles, until: Millis, progress: Progress): Promise<void> {
    const period = { after: this.#cursors, until };
    const oplogs = await listOplogs(files, this.#query, this.#password, period, this.#gaps);
    while (this.#readsBackward) this.#readsBackward = await this.#readWindow(oplogs, until, progress);
    const newest = this.#newest;
    if (newest !== undefined) {
      await this.#readForward(oplogs, newest.start + 1n, progress);
      await replay(newest.events, this.#detector);
      this.#moveCursors(newest);
      this.#newest = undefined;
    }
    if (newest === undefined || newest.until < until)
      await this.#readForward(oplogs, timestampAt(until + SECOND), progress);
    this.#finished = until;
  }

  async #readForward(oplogs: readonly ListedOplog[], limit: bigint, progress: Progress): Promise<void> {
    for await (const part of readParts(new Digest(), oplogs, this.#cursors, limit, progress)) {
      for (const event of part.events) this.#detector.add(event);
      this.#moveCursors(part);
    }
  }

  #moveCursors({ lastEntries }: Part): void {
    this.#cursors = this.#cursors.map((cursor, index) => lastEntries[index] ?? cursor);
  }

  /** Extends the newest part backward. Returns false if the rest is short, or if its events would not fit. */
  async #readWindow(oplogs: readonly ListedOplog[], wanted: Millis, progress: Progress): Promise<boolean> {
    const later = this.#newest;
    const until = later?.until ?? wanted;
    const limit = later ? later.start + 1n : timestampAt(until + SECOND);
    const length = Math.min(Math.max((until - timeOf(limit)) / 2, SHORTEST_WINDOW), LONGEST_WINDOW);
    const latestStart = timestampAt(Math.max(0, timeOf(limit) - length));
    // A file can be read only from its start, so a window begins with one.
    const start =
      oplogs.map((oplog) => oplog.fileStartAt(latestStart)).sort((a, b) => Number(b - a))[0] ?? 0n;
    if (timeOf(start) <= this.#query.since) return false;
    const window = await this.#digest(oplogs, start, limit, progress);
    if (window === null) return false;
    const events = window.events.concat(later?.events ?? []);
    const lastEntries = window.lastEntries.map((last, index) => later?.lastEntries[index] ?? last);
    const preview = this.#newDetector();
    await replay(events, preview);
    this.#newest = { start, until, events, lastEntries, preview };
    this.#windowProgress = 0;
    return true;
  }

  /** Null if the window has too many events. */
  async #digest(
    oplogs: readonly ListedOplog[],
    start: bigint,
    limit: bigint,
    progress: Progress,
  ): Promise<Part | null> {
    const room = this.#maxKeptEvents - (this.#newest?.events.length ?? 0);
    const events: OplogEvent[] = [];
    let lastEntries: Part['lastEntries'] = [];
    for await (const part of readParts(
      new Digest(),
      oplogs,
      oplogs.map(() => start),
      limit,
      progress,
    )) {
      if (events.length + part.events.length > room) {
        this.#windowProgress = 0;
        return null;
      }
      for (const event of part.events) events.push(event);
      lastEntries = part.lastEntries;
      this.#windowProgress = Math.max(...lastEntries.map((last) => timeOf(last ?? start))) - timeOf(start);
    }
    return { events, lastEntries };
  }
}
