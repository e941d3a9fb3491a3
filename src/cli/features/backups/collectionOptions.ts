/** The options `--collection` and `--databases`, with which one short command names a collection of many tenants. */

import { usage } from '../../../base/error.ts';
import { collectionOf, databaseOf } from '../../../model/kinds/restoreNames.ts';
import { type Options, text } from '../../core/options.ts';

const EACH_DATABASE = '*';
/** With fewer databases, the full names are easier to read. */
const MIN_DATABASES = 5;

const isPattern = (name: string): boolean => name.startsWith(`${EACH_DATABASE}.`);

/** Replaces each `*.collection` with its name in each of the databases. */
const expand = (collections: readonly string[], databases: readonly string[]): readonly string[] =>
  collections.flatMap((name) =>
    isPattern(name) ? databases.map((database) => `${database}.${collectionOf(name)}`) : name,
  );

/** The namespaces that the options select; undefined without --collection. */
export function selectedCollections(options: Options): readonly string[] | undefined {
  const collections = options['collection'] as readonly string[] | undefined;
  const databaseList = text(options, 'databases');
  if (databaseList === undefined) return collections;
  if (!collections?.some(isPattern))
    throw usage('--databases needs a --collection that begins with "*."', "add --collection '*.COLLECTION'");
  const databases = databaseList.split(',').map((name) => name.trim());
  if (databases.some((name) => name === '' || name.includes('.')))
    throw usage(
      '--databases has an empty name, or one with a dot',
      'separate the names of databases with commas, such as --databases acme,globex',
    );
  return expand(collections, databases);
}

/** The options that select exactly these namespaces. Those of the most common collection name share `--databases`. */
export function collectionOptions(namespaces: readonly string[]): readonly string[] {
  const optionsFor = (names: readonly string[]): readonly string[] =>
    names.flatMap((name) => ['--collection', name]);
  const listable = namespaces.filter((name) => /^[\w-]+$/.test(databaseOf(name)));
  const byCollection = [...Map.groupBy(listable, collectionOf)];
  const [, mostCommon = []] = byCollection.toSorted(([, a], [, b]) => b.length - a.length)[0] ?? [];
  const isAmbiguous = namespaces.some((name) => databaseOf(name) === EACH_DATABASE);
  if (mostCommon.length < MIN_DATABASES || isAmbiguous) return optionsFor(namespaces);

  const databases = mostCommon.map(databaseOf);
  const all = new Set(namespaces);
  const patterns = byCollection
    .filter(([collection]) => databases.every((database) => all.has(`${database}.${collection}`)))
    .map(([collection]) => `${EACH_DATABASE}.${collection}`);
  const covered = new Set(expand(patterns, databases));
  const others = namespaces.filter((name) => !covered.has(name));
  return [...optionsFor([...patterns, ...others]), '--databases', databases.join(',')];
}
