/** The search of a saved oplog for writes that destroyed data, or for all writes. Its results have names and counts, and no values. */
import { z } from 'zod';
import { WRITE_SOURCES } from '../model/kinds/revert.ts';
import { flag, list, number, type ObjectOf, object, text } from './schema.ts';

/** A burst has at least this many deletes or updates of one collection in one second. */
export const MIN_BURST_WRITES = 10;
/** The most writes that an agent keeps, and that each list in its answer has. */
export const MAX_FOUND_WRITES = 10_000;

export const WRITE_FIELDS = {
  kind: z.enum(['drop', 'dropDatabase', 'rename', '$out', 'delete', 'update']),
  namespace: text.describe('The collection or database that lost data.'),
  count: number.describe('Documents, or the buckets of a time series collection.'),
  buckets: flag
    .exactOptional()
    .describe(
      'The count includes buckets of a time series collection. Each has up to about 1,000 measurements.',
    ),
  position: text.describe('A restore to this oplog position has none of its effects.'),
  until: text.exactOptional().describe('For deletes and updates: the oplog position after the last one.'),
  sources: list(z.enum(WRITE_SOURCES))
    .exactOptional()
    .describe('For deletes and updates: how they were sent.'),
  recurring: flag.describe('The collection often has such writes, as from a TTL index.'),
  copyable: flag.describe('It is a collection that can be restored under a new name.'),
};
export type DestructiveWrite = ObjectOf<typeof WRITE_FIELDS>;

export const SEARCH_FIELDS = {
  replicaSets: list(text),
  continuous: flag,
  /** The oplog is one history from this time to `until`. */
  rangeStart: number,
  /** The first and last second in which a listed write begins. */
  since: number,
  until: number,
  /** A database or a collection. */
  collection: text.exactOptional(),
  /** Includes recurring writes. */
  all: flag,
  limit: number,
  /** Counts all writes, instead of looking for mistakes. */
  tally: flag.exactOptional(),
};
export type SearchQuery = ObjectOf<typeof SEARCH_FIELDS>;

const foundWrite = object({
  ...WRITE_FIELDS,
  /** The reading of the primary's clock, if the timestamp was ahead of it. */
  writtenAt: number.exactOptional(),
  /** The first position of the script that made it, if the agent knows all of that script's collections. */
  sweep: text.exactOptional(),
});

export const COUNT_FIELDS = {
  namespace: text,
  inserts: number,
  updates: number,
  deletes: number,
  first: text.describe('The oplog position of the first write.'),
  last: text,
};
export type WriteCount = ObjectOf<typeof COUNT_FIELDS>;

export const CHANGE_FIELDS = {
  position: text,
  kind: z.enum(['user', 'role', 'index', 'collection', 'database']),
  action: z.enum(['created', 'changed', 'renamed', 'dropped', 'unknown']),
  name: text.describe('DATABASE.NAME of a user, role or collection. An index has that of its collection.'),
  details: list(text).describe(
    'The names of indexes, roles or changed fields, a new name, or a command that Belay does not know.',
  ),
};
export type Change = ObjectOf<typeof CHANGE_FIELDS>;

export const searchResult = object({
  /** The search has ended. Until then, it continues for as long as the command is repeated. */
  done: flag,
  /** `since` plus the length of what it has read, which need not be the oldest part. */
  reached: number,
  writes: list(foundWrite, MAX_FOUND_WRITES),
  /** The writes of sweeps that are too few for a burst. */
  smallWrites: list(foundWrite, MAX_FOUND_WRITES).exactOptional(),
  /** The matching writes that `all` and `limit` leave out. */
  omitted: number,
  warnings: list(text),
  /** The answer to `tally`. An agent of 0.8.0 has none. */
  tally: object({
    collections: list(object(COUNT_FIELDS), MAX_FOUND_WRITES),
    changes: list(object(CHANGE_FIELDS), MAX_FOUND_WRITES),
  }).exactOptional(),
});
export type SearchResult = z.output<typeof searchResult>;

/** Takes the largest of each kind in turn, so that many writes of one kind hide no other. Recurring writes come last. */
export function mostNotable<T extends Pick<DestructiveWrite, 'kind' | 'count' | 'recurring'>>(
  writes: readonly T[],
  limit: number,
): T[] {
  const bySize = writes.toReversed().sort((a, b) => b.count - a.count);
  return [...Map.groupBy(bySize, ({ kind, recurring }) => `${kind} ${recurring}`).values()]
    .flatMap((group) => group.map((write, rank) => ({ write, rank })))
    .sort((a, b) => Number(a.write.recurring) - Number(b.write.recurring) || a.rank - b.rank)
    .slice(0, limit)
    .map(({ write }) => write);
}
