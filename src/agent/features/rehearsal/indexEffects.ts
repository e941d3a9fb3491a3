/** What unique and TTL indexes do beyond the sampled commands. A hidden index still does both. */
import { isDeepStrictEqual } from 'node:util';
import type { Collection, Document } from 'mongodb';
import { formatCount, formatLimit, SECOND } from '../../../base/units.ts';
import type { Effect } from '../../../model/kinds/rehearsalReport.ts';

const MAX_COUNTED = 1_000_000;

const isUnique = ({ unique, prepareUnique }: Document): boolean => Boolean(unique || prepareUnique);
const expires = (index: Document): boolean => 'expireAfterSeconds' in index;
const same = (a: Document, b: Document, option: string): boolean => isDeepStrictEqual(a[option], b[option]);

/** `index` has only fields of `other`, and at least its documents. */
const spans = (index: Document, other: Document): boolean =>
  Object.keys(index['key']).every((field) => field in other['key']) &&
  (!index['partialFilterExpression'] || same(index, other, 'partialFilterExpression'));

/** Strings that are equal byte for byte are equal in every collation. */
const keepsUnique = (index: Document, other: Document): boolean =>
  spans(index, other) &&
  (!index['sparse'] ||
    (other['sparse'] && Object.keys(other['key']).every((field) => field in index['key']))) &&
  (!other['collation'] || same(index, other, 'collation'));

const keepsExpiry = (index: Document, other: Document): boolean =>
  spans(index, other) && same(index, other, 'expireAfterSeconds');

const unmatched = (
  indexes: readonly Document[],
  others: readonly Document[],
  replaces: typeof spans,
): readonly Document[] => indexes.filter((index) => !others.some((other) => replaces(other, index)));

/** The copy has no TTL monitor, so it still has documents that the `earlier` indexes would delete too. */
async function expiryAdded(
  collection: Collection,
  index: Document,
  earlier: readonly Document[],
): Promise<Effect> {
  const now = Date.now();
  const expired = ({ key, expireAfterSeconds, partialFilterExpression = {} }: Document): Document => ({
    [Object.keys(key).join()]: { $lt: new Date(now - expireAfterSeconds * SECOND) },
    $and: [partialFilterExpression],
  });
  const { name, expireAfterSeconds, collation = { locale: 'simple' } } = index;
  const count = await collection.countDocuments(
    { ...expired(index), ...(earlier.length > 0 && { $nor: earlier.map(expired) }) },
    { limit: MAX_COUNTED, collation },
  );
  const deleted = `${count === MAX_COUNTED ? 'at least ' : ''}${formatCount(count, 'document')}`;
  return {
    kind: 'ExpiryAdded',
    regression: count > 0,
    message: `TTL index ${name} would delete ${deleted} at once, and others ${formatLimit(expireAfterSeconds * SECOND)} after their date`,
  };
}

/** `before` and `after` are the collection's index specifications. */
export async function effectsOf(
  collection: Collection,
  before: readonly Document[],
  after: readonly Document[],
): Promise<readonly Effect[]> {
  const [oldUnique, newUnique] = [before.filter(isUnique), after.filter(isUnique)];
  const [oldTtl, newTtl] = [before.filter(expires), after.filter(expires)];
  const effects: Effect[] = [];
  const add = (kind: Effect['kind'], regression: boolean, message: string): void =>
    void effects.push({ kind, regression, message });
  for (const { name } of unmatched(oldUnique, newUnique, keepsUnique))
    add('UniqueRemoved', true, `the duplicates that unique index ${name} rejects would be accepted`);
  for (const { name } of unmatched(newUnique, oldUnique, keepsUnique))
    add('UniqueAdded', false, `unique index ${name} would reject writes of duplicates`);
  for (const { name } of unmatched(oldTtl, newTtl, spans))
    add('ExpiryRemoved', true, `the documents that TTL index ${name} deletes would be kept`);
  for (const index of unmatched(newTtl, oldTtl, keepsExpiry))
    effects.push(await expiryAdded(collection, index, oldTtl));
  return effects;
}
