/** Decides which indexes to suggest. */
import { formatCount } from '../../../base/units.ts';
import type { SlowQuery, SuggestedIndex } from '../../../protocol/queries.ts';
import {
  type AccessPattern,
  type Collation,
  type Execution,
  type IndexEstimate,
  type IndexKey,
  type IndexUsage,
  isWorthwhile,
  MIN_EXAMINED,
  type QueryShape,
} from '../../../protocol/queryStatistics.ts';
import { defaultIndexName, newIndexOptions } from '../../../protocol/queryText.ts';

const MAX_INDEXES = 64;

type Index = Pick<IndexUsage, 'key' | 'collation' | 'unique'> & { readonly timeSeries?: unknown };
type Advice = Pick<SlowQuery, 'suggestions' | 'indexes' | 'estimate' | 'note'>;

export interface Candidate {
  readonly query: QueryShape;
  readonly latest: Execution;
  /** The collection's indexes on each member that ran the query, or on a peer of it. Null if unknown. */
  readonly existing: readonly (readonly IndexUsage[])[] | null;
  readonly estimate: Omit<IndexEstimate, 'id'>;
}

const quote = JSON.stringify;
export const keyText = (key: IndexKey): string =>
  `{${key.map(([field, value]) => `${quote(field)}: ${quote(value)}`).join(', ')}}`;

export function collectionText(namespace: string): string {
  const dot = namespace.indexOf('.');
  return `db.getSiblingDB(${quote(namespace.slice(0, dot))}).getCollection(${quote(namespace.slice(dot + 1))})`;
}

const keyFor = ({ equality, sort, range }: AccessPattern): IndexKey => [
  ...equality.map((field): IndexKey[number] => [field, 1]),
  ...sort,
  ...range.map((field): IndexKey[number] => [field, 1]),
];

/** An index has every option, including the defaults of its locale; a query has only those that it sets. */
function sameCollation(index: Collation | null, query: Collation | null): boolean {
  if (index === null || query === null) return index === query;
  const defaults = { strength: 3, caseLevel: false, numericOrdering: false };
  const actual: Collation = { ...defaults, ...index };
  return Object.entries({ ...defaults, ...query }).every(([name, value]) => actual[name] === value);
}

function covers(
  index: Index,
  { equality, sort, range }: AccessPattern,
  collation: Collation | null,
): boolean {
  const { key } = index;
  if (!sameCollation(index.collation, collation)) return false;
  if (index.unique && key.every(([field]) => equality.includes(field))) return true;
  const sortEnd = equality.length + sort.length;
  const holds = (part: IndexKey, fields: readonly string[], kind?: string): boolean =>
    fields.every((name) =>
      part.some(([field, value]) => field === name && (typeof value === 'number' || value === kind)),
    );
  const ordered = (direction: number): boolean =>
    sort.every(([name, order], at) => {
      const [field, value] = key[equality.length + at] ?? [];
      return field === name && value === order * direction;
    });
  return (
    holds(key.slice(0, equality.length), equality, 'hashed') &&
    // The two directions of a measured field index different ends of a bucket's range.
    (ordered(1) || (!index.timeSeries && ordered(-1))) &&
    holds(key.slice(sortEnd, sortEnd + 1), range.slice(0, 1)) &&
    holds(key.slice(sortEnd, sortEnd + range.length), range)
  );
}

/** An existing index for the pattern, if every shard with the collection has one. A hidden one takes precedence. */
function existingFor(
  pattern: AccessPattern,
  existing: readonly (readonly IndexUsage[])[],
  collation: Collation | null,
): IndexUsage | undefined {
  const found = existing
    .filter((indexes) => indexes.length > 0)
    .map((indexes) => {
      const covering = indexes.filter((index) => !index.partial && covers(index, pattern, collation));
      return covering.find(({ hidden }) => !hidden) ?? covering[0];
    });
  return found.includes(undefined) ? undefined : (found.find((index) => index?.hidden) ?? found[0]);
}

function isInPlan({ key, timeSeries }: IndexUsage, { plan }: Execution): boolean {
  const fields = (timeSeries?.key ?? key).map(([field, value]) => `${field}: ${quote(value)}`);
  return plan.includes(`{ ${fields.join(', ')} }`);
}

/** The latest slow execution may have run without it. A restart also resets `since`, so the plan is checked too. */
const isNewer = (index: IndexUsage, latest: Execution): boolean =>
  !index.hidden && (index.building || (index.since >= latest.at && !isInPlan(index, latest)));

function newerNote({ name, building, accesses }: IndexUsage): string {
  if (building) return `the index ${name} is being built`;
  const uses = accesses > 0 ? `; that index has been used ${formatCount(accesses, 'time')}` : '';
  return `it has not been slow since the index ${name} became available${uses}`;
}

const noPatternNote = ({ shape }: QueryShape): string =>
  `Belay cannot derive an index from this shape${shape.includes('$regex') ? '; a regular expression needs a case-sensitive prefix, as in /^abc/' : ''}`;

/** Returns the patterns that need a new index, and the hidden indexes to unhide. Without a suggestion, it returns the reason as text. */
function indexesToSuggest({
  query,
  latest,
  existing,
  estimate,
}: Candidate): string | readonly (AccessPattern | IndexUsage)[] {
  if (query.patterns.length === 0) return query.obstacle ?? noPatternNote(query);
  if (existing === null) return 'the existing indexes could not be read';
  const all = existing.flat();
  if (all.length === 0) return 'the collection no longer exists';
  // The _id index has the collection's default collation.
  const collation = query.collation ?? all.find(({ name }) => name === '_id_')?.collation ?? null;
  const patterns = isWorthwhile(estimate) ? estimate.patterns : query.patterns;
  const found = patterns.map((pattern) => existingFor(pattern, existing, collation));
  const needs = patterns.flatMap((pattern, at) =>
    found[at]?.hidden === false ? [] : (found[at] ?? pattern),
  );
  const fields = patterns.flatMap(keyFor).map(([field]) => field);
  // With some of an $or's indexes in place, the others are still needed.
  const newer = all.find(
    (index) =>
      isNewer(index, latest) &&
      fields.includes(index.key[0]?.[0] ?? '') &&
      index.name !== '_id_' &&
      (needs.length === 0 || !found.some((each) => each?.name === index.name)),
  );
  if (newer !== undefined) return newerNote(newer);
  if (needs.length === 0) {
    const used = all.find(
      (index) => isInPlan(index, latest) && patterns.some((each) => covers(index, each, collation)),
    );
    return used
      ? `it already uses the index ${used.name}`
      : `it is slow although the index ${found[0]?.name} has its fields`;
  }
  if (estimate.obstacle !== undefined) return estimate.obstacle;
  if (estimate.before < MIN_EXAMINED) return 'it examines few documents';
  if (!isWorthwhile(estimate))
    return 'by a sample of the collection, an index might not halve the documents examined';
  if (existing.some((indexes) => indexes.length + needs.length > MAX_INDEXES))
    return `a collection can have only ${MAX_INDEXES} indexes`;
  return needs;
}

type Planned = Index & { readonly namespace: string; readonly name: string };

/** Where one index serves several candidates, they all get that one. */
export function adviseIndexes(candidates: readonly Candidate[]): ReadonlyMap<QueryShape, Advice> {
  const advice = new Map<QueryShape, Advice>();
  const suggest = ({ query, estimate: { before, after } }: Candidate, index: SuggestedIndex): void => {
    const { suggestions = [], indexes = [] } = advice.get(query) ?? {};
    const command = commandFor(query.namespace, index);
    if (!suggestions.includes(command))
      advice.set(query, {
        suggestions: [...suggestions, command],
        indexes: [...indexes, index],
        estimate: { before, after },
      });
  };
  const wanted: { candidate: Candidate; pattern: AccessPattern }[] = [];
  for (const candidate of candidates) {
    const needs = indexesToSuggest(candidate);
    if (typeof needs === 'string') advice.set(candidate.query, { suggestions: [], note: needs });
    else
      for (const need of needs)
        if ('name' in need) suggest(candidate, { name: need.name, key: keyText(need.key), unhide: true });
        else wanted.push({ candidate, pattern: need });
  }

  const planned: Planned[] = [];
  const longestFirst = wanted.toSorted((a, b) => keyFor(b.pattern).length - keyFor(a.pattern).length);
  for (const { candidate, pattern } of longestFirst) {
    const { namespace, collation, timeSeries } = candidate.query;
    const all = candidate.existing?.flat() ?? [];
    const siblings = planned.filter((index) => index.namespace === namespace);
    let index = siblings.find((sibling) => covers(sibling, pattern, collation));
    if (index === undefined) {
      const key = keyFor(pattern);
      // An index that only some shards have is completed under its own name.
      const twin = all.find(
        (other) => !other.partial && keyText(other.key) === keyText(key) && covers(other, pattern, collation),
      );
      const name = twin?.name ?? freeName(key, collation, [...all, ...siblings]);
      index = { namespace, name, key, collation, unique: false, timeSeries };
      planned.push(index);
    }
    suggest(candidate, {
      name: index.name,
      key: keyText(index.key),
      ...(index.collation && { collation: index.collation }),
      unhide: false,
    });
  }
  return advice;
}

function commandFor(namespace: string, index: SuggestedIndex): string {
  if (index.unhide) return `${collectionText(namespace)}.unhideIndex(${quote(index.name)})`;
  const options = newIndexOptions(index);
  return `${collectionText(namespace)}.createIndex(${index.key}${options ? `, ${options}` : ''})`;
}

/** The default name may belong to an index with the same key and other options. */
function freeName(
  key: IndexKey,
  collation: Collation | null,
  others: readonly { readonly name: string }[],
): string {
  const base = defaultIndexName(key) + (collation === null ? '' : `_${collation['locale']}`);
  let name = base;
  for (let n = 2; others.some((other) => other.name === name); n++) name = `${base}_${n}`;
  return name;
}
