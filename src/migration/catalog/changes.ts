/** Decides which commands give a target's collection the definition of its source. Pure. */

import type { Document } from 'mongodb';
import { hasConstraint } from '../../collections/collectionKind.ts';
import {
  type Definition,
  differingFields,
  digestOf,
  nestedFields,
  TTL,
  without,
} from '../../collections/definition.ts';
import { splitNamespace } from '../../collections/namespace.ts';
import type { Fields } from '../../collections/rawDocument.ts';

const SIMPLE = { locale: 'simple' };
/** No collection reaches this size. */
const UNLIMITED_CAP = 2 ** 49;
/** The options that `collMod` changes, with the values that remove them. */
const MODIFIABLE: Readonly<Record<string, unknown>> = {
  validator: {},
  validationLevel: 'strict',
  validationAction: 'error',
  changeStreamPreAndPostImages: { enabled: false },
};

/** The changes that remove the options of a cutover that was given up. */
const UNDO_CUTOVER: ReadonlyMap<string, Document> = new Map([
  [TTL, { [TTL]: 'off' }],
  ['size', { cappedSize: UNLIMITED_CAP }],
  ['max', { cappedMax: 0 }],
]);

const nameOf = ({ namespace }: Definition): string => splitNamespace(namespace)[1];

export const isCapped = ({ options }: Definition): boolean => options.has('capped');

/** Whether its documents are stored in the order of their `_id`s, without an index. */
export const isClustered = ({ kind, options }: Definition): boolean =>
  kind === 'timeseries' || options.has('clusteredIndex');

export const expires = ({ options, indexes }: Definition): boolean =>
  options.has(TTL) || [...indexes.values()].some((index) => index.has(TTL));

/** `collMod` cannot set the TTL of a time series index, so only the paused TTL monitor holds that one back. */
const heldBackIndexOptions = ({ kind }: Definition): readonly string[] =>
  kind === 'timeseries' ? [] : [TTL, 'prepareUnique'];

/**
 * The definition that the target has until the cutover. It has no TTLs and no cap, so that only the source decides which
 * documents are deleted. An index that is prepared to be unique would refuse the source's existing duplicates.
 */
export function beforeCutover(definition: Definition): Definition {
  const options = without(definition.options, TTL, 'max');
  if (isCapped(definition)) options.set('size', UNLIMITED_CAP);
  const indexes = [...definition.indexes].map(
    ([name, index]) => [name, without(index, ...heldBackIndexOptions(definition))] as const,
  );
  return { ...definition, options, indexes: new Map(indexes) };
}

/** The commands that turn `beforeCutover(definition)` into the definition. */
export function cutoverCommands(definition: Definition): readonly Document[] {
  const { options, indexes } = definition;
  const changes: Document[] = [];
  if (options.has(TTL)) changes.push({ [TTL]: options.get(TTL) });
  if (isCapped(definition)) changes.push({ cappedSize: options.get('size') });
  if (options.has('max')) changes.push({ cappedMax: options.get('max') });
  for (const [name, index] of indexes)
    for (const option of heldBackIndexOptions(definition))
      if (index.has(option)) changes.push({ index: { name, [option]: index.get(option) } });
  return changes.map((change) => ({ collMod: nameOf(definition), ...change }));
}

/** Covers the parts of a definition that only a new copy can change. */
export function layoutOf(definition: Definition): string {
  const { options: all } = beforeCutover(definition);
  const options = hasConstraint(all) ? all : without(all, ...Object.keys(MODIFIABLE));
  return digestOf({ ...definition, options, indexes: new Map() });
}

function createIndexes(definition: Definition, indexes: readonly Fields[]): Document {
  // An index without a collation would inherit the collection's.
  const explicit = (index: Fields): Fields =>
    definition.options.has('collation') && !index.has('collation')
      ? new Map(index).set('collation', SIMPLE)
      : index;
  // By default the build waits for every voting member, also for one that is down.
  return { createIndexes: nameOf(definition), indexes: indexes.map(explicit), commitQuorum: 'majority' };
}

function supportsShardKey(index: Fields, shardKey: Fields): boolean {
  const key = [...nestedFields(index, 'key')];
  const isRestricted =
    Number(index.get('sparse') ?? 0) !== 0 ||
    ['partialFilterExpression', 'collation', 'hidden'].some((name) => index.has(name));
  const hasPrefix = [...shardKey].every(
    ([field, order], at) => key[at]?.[0] === field && String(key[at]?.[1]) === String(order),
  );
  return hasPrefix && !isRestricted;
}

/** The commands that create an empty collection, or a view. `shardCollection` runs in `admin`. */
export function creationCommands(wanted: Definition): readonly Document[] {
  const { namespace, shardKey, options, indexes } = wanted;
  const create = { create: nameOf(wanted), ...Object.fromEntries(options) };
  if (shardKey === undefined) return [create];
  const keyIndex = [...indexes.values()].find((index) => supportsShardKey(index, shardKey));
  return [
    create,
    ...(keyIndex === undefined ? [] : [createIndexes(wanted, [without(keyIndex, 'unique')])]),
    { shardCollection: namespace, key: shardKey, collation: SIMPLE },
  ];
}

/** Whether `collMod` can turn one index into the other. */
function isConvertible(found: Fields, wanted: Fields): boolean {
  const convertible = wanted.has('unique') ? ['hidden', 'unique', 'prepareUnique'] : ['hidden'];
  return differingFields(found, wanted).every((name) => convertible.includes(name));
}

/** A unique index cannot be built as a non-unique one if the collection has that one too. */
const hasNonUniqueTwin = (index: Fields, { indexes }: Definition): boolean =>
  index.has('unique') &&
  [...indexes.values()].some(
    (other) =>
      !other.has('unique') &&
      differingFields(index, other).every((name) => ['name', 'unique', 'hidden', 'v'].includes(name)),
  );

/**
 * The commands that change a filled collection. Its documents are from different times and may have duplicate keys for a
 * while, so unique indexes are built as non-unique ones. The commands that can meet a duplicate come last.
 */
export function changeCommands(found: Definition, wanted: Definition): readonly Document[] {
  const collMod = (change: Document): Document => ({ collMod: nameOf(wanted), ...change });
  const options = differingFields(found.options, wanted.options).flatMap((name) =>
    Object.hasOwn(MODIFIABLE, name)
      ? { [name]: wanted.options.get(name) ?? MODIFIABLE[name] }
      : (UNDO_CUTOVER.get(name) ?? []),
  );
  const kept = new Map(
    [...found.indexes].filter(
      ([name, index]) =>
        isConvertible(index, wanted.indexes.get(name) ?? new Map()) && !found.partialIndexes?.includes(name),
    ),
  );
  const dropped = [...found.indexes.keys()].filter((name) => !kept.has(name));

  const builds: Fields[] = [];
  const visibility: Document[] = [];
  const uniqueness: Document[] = [];
  for (const [name, index] of wanted.indexes) {
    const existing = kept.get(name);
    if (existing === undefined && hasNonUniqueTwin(index, wanted)) {
      uniqueness.push(createIndexes(wanted, [index]));
      continue;
    }
    if (existing === undefined) builds.push(without(index, 'unique'));
    else if (existing.has('hidden') !== index.has('hidden'))
      visibility.push(collMod({ index: { name, hidden: index.has('hidden') } }));
    if (index.has('unique') && !existing?.has('unique'))
      uniqueness.push(
        collMod({ index: { name, prepareUnique: true } }),
        collMod({ index: { name, unique: true } }),
      );
  }
  return [
    ...(options.length > 0 ? [collMod(Object.assign({}, ...options))] : []),
    ...dropped.map((index) => ({ dropIndexes: nameOf(wanted), index })),
    ...(builds.length > 0 ? [createIndexes(wanted, builds)] : []),
    ...visibility,
    ...uniqueness,
  ];
}
