/** Counts every write of a period by collection, and lists the changes to users, roles, indexes and collections. It can stop anywhere, and continue later. */

import { formatPosition, parsePosition } from '../../base/oplogPosition.ts';
import type { Secret } from '../../base/secret.ts';
import { type Millis, SECOND } from '../../base/units.ts';
import { publicNamespace } from '../../collections/collectionKind.ts';
import type { Outline } from '../../collections/oplog/outline.ts';
import { timeOf, timestampAt } from '../../collections/oplog/timestamp.ts';
import {
  type Change,
  MAX_FOUND_WRITES,
  type SearchQuery,
  type SearchResult,
} from '../../protocol/oplogSearch.ts';
import type { Progress } from '../../system/progress.ts';
import type { StorageFiles } from '../storage/files.ts';
import { ACCESS_COLLECTIONS, changeOf } from './changes.ts';
import { overlaps } from './findings.ts';
import { Gaps, listOplogs, type Reducer, readParts } from './reader.ts';

/** The bookkeeping of MongoDB and PBM. */
const INTERNAL = /^(config|local)(\.|$)|^admin\.(pbm|system\.(keys|version))/;
const COUNTERS = { i: 'inserts', u: 'updates', d: 'deletes' } as const;
/** Users and roles have their own half of the list, so that no number of other changes can hide one. */
const MAX_CHANGES = MAX_FOUND_WRITES / 2;
/** Each shard logs the same command within this time. */
const SHARD_DELAY: Millis = 10 * SECOND;
const TOO_MANY =
  'the period has too many collections or changes, so some are not listed; search a shorter period or one application database';

interface Count extends Record<(typeof COUNTERS)[keyof typeof COUNTERS], number> {
  readonly namespace: string;
  readonly first: bigint;
  last: bigint;
}

const newCount = (namespace: string, first: bigint): Count => ({
  namespace,
  inserts: 0,
  updates: 0,
  deletes: 0,
  first,
  last: first,
});

class Counter implements Reducer<Count | Change> {
  readonly #counts = new Map<string, Count>();
  readonly #changes: Change[] = [];

  add(entry: Outline): void {
    // A chunk migration moves documents, and changes none.
    if (entry.fromMigrate) return;
    const { ts } = entry;
    entry.someOperation((operation) => {
      if (!operation.fromMigrate) this.#addOperation(operation, ts);
      return false;
    });
  }

  #addOperation(operation: Outline, ts: bigint): void {
    const { op, namespace } = operation;
    if (op === 'c' || ACCESS_COLLECTIONS.has(namespace)) {
      const change = changeOf(operation.document, ts);
      if (change !== null) this.#changes.push(change);
    } else if (op === 'i' || op === 'u' || op === 'd') {
      const count = this.#counts.getOrInsertComputed(namespace, () => newCount(namespace, ts));
      count[COUNTERS[op]]++;
      count.last = ts;
    }
  }

  take(): readonly (Count | Change)[] {
    const counts = [...this.#counts.values()];
    this.#counts.clear();
    return [...counts, ...this.#changes.splice(0)];
  }
}

const timeOfChange = ({ position }: Change): Millis => parsePosition(position)?.time ?? 0;

export class Tally {
  readonly #query: SearchQuery;
  readonly #password: Secret<string> | undefined;
  readonly #gaps = new Gaps();
  readonly #counts = new Map<string, Count>();
  readonly #accessChanges: Change[] = [];
  readonly #otherChanges: Change[] = [];
  /** The last entry of each replica set that has been counted. */
  #cursors: readonly bigint[];
  #hasOverflowed = false;
  #isDone = false;

  constructor(query: SearchQuery, password: Secret<string> | undefined) {
    this.#query = query;
    this.#password = password;
    this.#cursors = query.replicaSets.map(() => timestampAt(query.since));
  }

  serves({ tally, since, until, collection }: SearchQuery): boolean {
    const own = this.#query;
    return tally === true && since === own.since && until === own.until && collection === own.collection;
  }

  hasRead(): boolean {
    return this.#isDone;
  }

  result(): SearchResult {
    const collections = [...this.#counts.values()].map((count) => ({
      ...count,
      first: formatPosition(count.first),
      last: formatPosition(count.last),
    }));
    return {
      done: this.#isDone,
      reached: Math.max(...this.#cursors.map(timeOf)),
      writes: [],
      omitted: 0,
      warnings: [...(this.#hasOverflowed ? [TOO_MANY] : []), ...this.#gaps.warnings],
      ...(this.#isDone && {
        tally: { collections, changes: [...this.#accessChanges, ...this.#otherChanges] },
      }),
    };
  }

  async read(files: StorageFiles, until: Millis, progress: Progress): Promise<void> {
    const after = this.#cursors;
    const oplogs = await listOplogs(files, this.#query, this.#password, { after, until }, this.#gaps);
    const parts = readParts(new Counter(), oplogs, after, timestampAt(until + SECOND), progress);
    for await (const { events, lastEntries } of parts) {
      for (const event of events)
        if ('action' in event) this.#addChange(event);
        else this.#addCount(event);
      this.#cursors = this.#cursors.map((cursor, index) => lastEntries[index] ?? cursor);
    }
    this.#isDone = true;
  }

  #isWanted(name: string): boolean {
    return !INTERNAL.test(name) && overlaps(name, this.#query.collection);
  }

  #addCount(part: Count): void {
    const namespace = publicNamespace(part.namespace);
    if (!this.#isWanted(namespace)) return;
    if (this.#counts.size >= MAX_FOUND_WRITES && !this.#counts.has(namespace)) this.#hasOverflowed = true;
    else {
      const count = this.#counts.getOrInsert(namespace, newCount(namespace, part.first));
      for (const counter of Object.values(COUNTERS)) count[counter] += part[counter];
      count.last = part.last;
    }
  }

  #addChange(change: Change): void {
    const isAccess = change.kind === 'user' || change.kind === 'role';
    if (!isAccess && (!this.#isWanted(change.name) || this.#isFromOtherShard(change))) return;
    const changes = isAccess ? this.#accessChanges : this.#otherChanges;
    if (changes.length < MAX_CHANGES) changes.push(change);
    else this.#hasOverflowed = true;
  }

  #isFromOtherShard(change: Change): boolean {
    if (this.#query.replicaSets.length === 1) return false;
    const last = this.#otherChanges.findLast(
      ({ name, kind }) => name === change.name && kind === change.kind,
    );
    return (
      last?.action === change.action &&
      last.details.join() === change.details.join() &&
      timeOfChange(change) - timeOfChange(last) <= SHARD_DELAY
    );
  }
}
