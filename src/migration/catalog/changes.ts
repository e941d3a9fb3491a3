/** Decides which commands give a target's collection the definition of its source. Pure. */

import type { Document } from 'mongodb';
import { hasConstraint } from '../../collections/collectionKind.ts';
import { type Definition, digestOf } from '../../collections/definition.ts';
import {
  createIndexes,
  indexCommands,
  MODIFIABLE_FLAGS,
  SIMPLE_COLLATION,
} from '../../collections/indexBuild.ts';
import { type Indexes, isSameIndex, supportsShardKey } from '../../collections/indexes.ts';
import { splitNamespace } from '../../collections/namespace.ts';
import { differingFields, hasFlag, TTL, without } from '../../collections/options.ts';
import type { Fields } from '../../collections/rawDocument.ts';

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

/** The commands that create an empty collection, or a view. `shardCollection` runs in `admin`. */
export function creationCommands(wanted: Definition): readonly Document[] {
  const { namespace, shardKey, options, indexes } = wanted;
  const create = { create: nameOf(wanted), ...Object.fromEntries(options) };
  if (shardKey === undefined) return [create];
  const keyIndex = [...indexes.values()].find((index) => supportsShardKey(index, shardKey));
  return [
    create,
    ...(keyIndex === undefined
      ? []
      : [createIndexes({ name: nameOf(wanted), options }, [without(keyIndex, 'unique')])]),
    { shardCollection: namespace, key: shardKey, collation: SIMPLE_COLLATION },
  ];
}

/** A unique index cannot be built as a non-unique one if the collection has that one too. */
const hasNonUniqueTwin = (index: Fields, { indexes }: Definition): boolean =>
  [...indexes.values()].some(
    (other) => !other.has('unique') && isSameIndex(index, other, ['name', 'unique', 'hidden', 'v']),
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
  const collection = { name: nameOf(wanted), options: wanted.options };
  // An index that only some shards have equals no other, so it is built again.
  const existing: Indexes = new Map([
    ...found.indexes,
    ...(found.partialIndexes ?? []).map((name) => [name, new Map()] as const),
  ]);
  const first = new Map(wanted.indexes);
  const uniqueness: Document[] = [];
  for (const [name, index] of wanted.indexes) {
    const current = existing.get(name);
    if (!index.has('unique') || isSameIndex(current, index, MODIFIABLE_FLAGS)) continue;
    if (hasNonUniqueTwin(index, wanted)) {
      first.delete(name);
      uniqueness.push(createIndexes(collection, [index]));
      continue;
    }
    // An interrupted conversion keeps its `prepareUnique`.
    first.set(name, without(index, 'unique').set('prepareUnique', hasFlag(current, 'prepareUnique')));
    uniqueness.push(
      collMod({ index: { name, prepareUnique: true } }),
      collMod({ index: { name, unique: true } }),
    );
  }
  return [
    ...(options.length > 0 ? [collMod(Object.assign({}, ...options))] : []),
    ...indexCommands(collection, existing, first),
    ...uniqueness,
  ];
}
