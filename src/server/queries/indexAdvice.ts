/** Decides which indexes to suggest, and which are unused. */
import { formatMoment } from '../../base/units.ts';
import type { SlowQuery, UnusedIndex } from '../../protocol/queries.ts';
import type {
  AccessPattern,
  Collation,
  IndexKey,
  IndexUsage,
  QueryShape,
  ShardKeys,
} from '../../protocol/queryStatistics.ts';

type Index = Pick<IndexUsage, 'key' | 'collation' | 'unique'>;
type Advice = Pick<SlowQuery, 'suggestions' | 'note'>;

interface Candidate {
  readonly query: QueryShape;
  /** The collection's indexes on each member that ran the query, or on a peer of it. Null if unknown. */
  readonly existing: readonly (readonly IndexUsage[])[] | null;
}

const quote = JSON.stringify;
const keyText = (key: IndexKey): string =>
  `{${key.map(([field, value]) => `${quote(field)}: ${quote(value)}`).join(', ')}}`;

function collectionText(namespace: string): string {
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
    (ordered(1) || ordered(-1)) &&
    holds(key.slice(sortEnd, sortEnd + range.length), range)
  );
}

/** Where one index serves several candidates, they all get that one. */
export function adviseIndexes(candidates: readonly Candidate[]): ReadonlyMap<QueryShape, Advice> {
  const advice = new Map<QueryShape, Advice>();
  const wanted: { query: QueryShape; pattern: AccessPattern; all: readonly IndexUsage[] }[] = [];
  for (const { query, existing } of candidates) {
    const all = existing?.flat() ?? [];
    const entry: Advice = { suggestions: [] };
    advice.set(query, entry);
    if (query.patterns.length === 0) entry.note = 'Belay cannot derive an index from this shape';
    else if (existing === null) entry.note = 'the existing indexes could not be read';
    else if (all.length === 0) entry.note = 'the collection no longer exists';
    if (existing === null || entry.note !== undefined) continue;
    // The _id index has the collection's default collation.
    const collation = query.collation ?? all.find(({ name }) => name === '_id_')?.collation ?? null;
    for (const pattern of query.patterns) {
      const found = existing
        .filter((indexes) => indexes.length > 0)
        .map((indexes) => {
          const covering = indexes.filter((index) => !index.partial && covers(index, pattern, collation));
          return covering.find(({ hidden }) => !hidden) ?? covering[0];
        });
      const hidden = found.find((index) => index?.hidden);
      if (found.includes(undefined)) wanted.push({ query, pattern, all });
      else if (hidden)
        entry.suggestions.push(`${collectionText(query.namespace)}.unhideIndex(${quote(hidden.name)})`);
      else entry.note = `the index ${found[0]?.name} ${found[0]?.building ? 'is being built' : 'covers it'}`;
    }
  }

  const planned: (Index & { namespace: string; name: string; command: string })[] = [];
  const longestFirst = wanted.toSorted((a, b) => keyFor(b.pattern).length - keyFor(a.pattern).length);
  for (const { query, pattern, all } of longestFirst) {
    const { namespace, collation } = query;
    const siblings = planned.filter((index) => index.namespace === namespace);
    let index = siblings.find((sibling) => covers(sibling, pattern, collation));
    if (index === undefined) {
      const key = keyFor(pattern);
      // An index that only some shards have is completed under its own name.
      const twin = all.find(
        (other) => !other.partial && keyText(other.key) === keyText(key) && covers(other, pattern, collation),
      );
      const name = twin?.name ?? freeName(key, collation, [...all, ...siblings]);
      const options = optionsText({
        ...(name !== defaultName(key) && { name }),
        ...(collation && { collation }),
      });
      const command = `${collectionText(namespace)}.createIndex(${keyText(key)}${options})`;
      index = { namespace, name, key, collation, unique: false, command };
      planned.push(index);
    }
    const entry = advice.get(query);
    if (entry && !entry.suggestions.includes(index.command)) entry.suggestions.push(index.command);
  }
  for (const entry of advice.values()) if (entry.suggestions.length > 0) delete entry.note;
  return advice;
}

const defaultName = (key: IndexKey): string => key.flat().join('_');
const optionsText = (options: object): string =>
  Object.keys(options).length === 0 ? '' : `, ${quote(options)}`;

/** The default name may belong to an index with the same key and other options. */
function freeName(
  key: IndexKey,
  collation: Collation | null,
  others: readonly { readonly name: string }[],
): string {
  const base = collation === null ? defaultName(key) : `${defaultName(key)}_${collation['locale']}`;
  let name = base;
  for (let n = 2; others.some((other) => other.name === name); n++) name = `${base}_${n}`;
  return name;
}

/** `indexes` are those of all members that answered; `complete` says that all did. */
export function unusedIndexes(
  indexes: readonly IndexUsage[],
  shardKeys: ShardKeys,
  complete: boolean,
): UnusedIndex[] {
  const keys = new Map(shardKeys.map(({ namespace, fields }) => [namespace, fields]));
  const isNeeded = ({ accesses, unique, expires, building, namespace, key }: IndexUsage): boolean =>
    accesses > 0 ||
    unique ||
    expires ||
    building ||
    keys.get(namespace)?.every((field, at) => key[at]?.[0] === field) === true;
  return [...Map.groupBy(indexes, ({ namespace, name }) => `${namespace}\0${name}`)]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([, copies]): UnusedIndex[] => {
      const [first] = copies;
      if (first === undefined || copies.some(isNeeded)) return [];
      const { namespace, name, key, hidden } = first;
      const since = formatMoment(Math.max(...copies.map((copy) => copy.since)));
      const command = `${collectionText(namespace)}.hideIndex(${quote(name)})`;
      const usage = complete ? 'unused' : 'unknown';
      return [
        { namespace, name, key: keyText(key), usage, since, hidden, ...(complete && !hidden && { command }) },
      ];
    });
}
