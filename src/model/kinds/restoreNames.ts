/** The old and the new names of a restore with `spec.restoreAs` or `spec.replace`. */

export interface RestoreNames {
  /** Each is `db.collection`, or `db.*` for a whole database. Any other `*` is part of the name. */
  readonly from: readonly string[];
  /** The new name of one collection. For several, a `*` stands for the old name of the database or the collection. */
  readonly to: string;
}

/** The new names of a restore in place. */
export const OLD_NAMES = '*.*';

/** Whether a Restore copies collections, or only their users or earlier values, from a snapshot into the running database. */
export const copiesCollections = (spec: {
  readonly restoreAs?: unknown;
  readonly replace?: unknown;
  readonly revert?: unknown;
  readonly users?: unknown;
}): boolean =>
  (spec.restoreAs ?? spec.revert) !== undefined || spec.replace === true || spec.users === 'Only';

/** The most entries in `spec.namespaces`. */
export const MAX_NAMESPACES = 1_000;
export const MAX_NAMESPACE_BYTES = 255;
export const MAX_DATABASE_BYTES = 63;

export const databaseOf = (namespace: string): string => namespace.slice(0, namespace.indexOf('.'));
export const collectionOf = (namespace: string): string => namespace.slice(namespace.indexOf('.') + 1);
export const isWholeDatabase = (namespace: string): boolean => collectionOf(namespace) === '*';

/** Whether the restore renames a single collection, in which case both names are literal. */
export const isOneCollection = ({ from, to }: RestoreNames): boolean =>
  from.length === 1 && ![...from, to].some(isWholeDatabase);

export function newNameOf(names: RestoreNames, namespace: string): string {
  if (isOneCollection(names)) return names.to;
  const database = databaseOf(names.to).split('*').join(databaseOf(namespace));
  const collection = collectionOf(names.to).split('*').join(collectionOf(namespace));
  return `${database}.${collection}`;
}

export const newDatabasesOf = (names: RestoreNames): readonly string[] => [
  ...new Set(names.from.map((namespace) => databaseOf(newNameOf(names, namespace)))),
];

export const isSystemNamespace = (namespace: string): boolean =>
  ['admin', 'config', 'local'].includes(databaseOf(namespace)) ||
  collectionOf(namespace).startsWith('system.');

/** The length that MongoDB limits, which is in bytes of UTF-8. */
export const nameBytes = (name: string): number =>
  encodeURIComponent(name.toWellFormed()).replace(/%../g, '.').length;

/** The new name that keeps the old names in a database. A `*` in the database's own name would be replaced. */
export const sameDatabase = (database: string): string =>
  database.includes('*') ? OLD_NAMES : `${database}.*`;

/** A name for the copy of a whole database that ends in `suffix` and is not too long. */
export function suffixedDatabase(database: string, suffix: string): string {
  const characters = [...database.replaceAll('*', '_')];
  while (nameBytes(characters.join('') + suffix) > MAX_DATABASE_BYTES) characters.pop();
  return `${characters.join('')}${suffix}.*`;
}
