/** Chooses the commands that give a collection its indexes. Pure. */
import type { Document } from 'mongodb';
import { publicName } from './collectionKind.ts';
import { type Indexes, isSameIndex } from './indexes.ts';
import { hasFlag, without } from './options.ts';
import type { Fields } from './rawDocument.ts';

export const SIMPLE_COLLATION = { locale: 'simple' };
/** `collMod` changes these without a rebuild. */
export const MODIFIABLE_FLAGS: readonly string[] = ['hidden', 'prepareUnique'];

interface IndexedCollection {
  readonly name: string;
  readonly options: Fields;
}

/** An index without a collation would inherit the collection's. */
export const withOwnCollation = (index: Fields, options: Fields): Fields =>
  options.has('collation') && !index.has('collation')
    ? new Map(index).set('collation', SIMPLE_COLLATION)
    : index;

export const createIndexes = (
  { name, options }: IndexedCollection,
  indexes: readonly Fields[],
): Document => ({
  createIndexes: name,
  indexes: indexes.map((index) => withOwnCollation(without(index, 'ns'), options)),
  // By default the build waits for every voting member, also for one that is down.
  commitQuorum: 'majority',
});

/** The commands that turn the `found` indexes into the `wanted` ones. A difference in an `allowed` option causes no rebuild. */
export function indexCommands(
  collection: IndexedCollection,
  found: Indexes,
  wanted: Indexes,
  allowed: readonly string[] = [],
): readonly Document[] {
  const isKept = (name: string): boolean =>
    isSameIndex(found.get(name), wanted.get(name), [...allowed, ...MODIFIABLE_FLAGS]);
  const builds: Fields[] = [];
  const flags: Document[] = [];
  for (const [name, index] of wanted) {
    // An index with `prepareUnique` may hold duplicates, which a build with that option refuses.
    const built = isKept(name) ? found.get(name) : without(index, 'prepareUnique');
    if (!isKept(name)) builds.push(built as Fields);
    for (const flag of MODIFIABLE_FLAGS)
      if (hasFlag(built, flag) !== hasFlag(index, flag)) flags.push({ name, [flag]: hasFlag(index, flag) });
  }
  return [
    ...[...found.keys()]
      .filter((name) => !isKept(name))
      .map((index) => ({ dropIndexes: collection.name, index })),
    ...(builds.length > 0 ? [createIndexes(collection, builds)] : []),
    ...flags.map((index) => ({ collMod: publicName(collection.name), index })),
  ];
}
