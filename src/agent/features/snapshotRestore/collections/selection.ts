/** Lists the selected collections and views in the recovered data, and checks their new names. */
import type { MongoClient } from 'mongodb';
import { formatList } from '../../../../base/units.ts';
import { BUCKETS, publicName, type Stored } from '../../../../collections/collectionKind.ts';
import { namesIn } from '../../../../collections/liveCatalog.ts';
import type { Fields } from '../../../../collections/rawDocument.ts';
import {
  collectionOf,
  databaseOf,
  isSystemNamespace,
  isWholeDatabase,
  MAX_NAMESPACE_BYTES,
  nameBytes,
} from '../../../../model/kinds/restoreNames.ts';
import type { RecoveredNamespaces } from '../namespaces.ts';
import { findStored, permanentFailure, seriesOptionsOf } from './live.ts';

const MAX_SHARDED_NAMESPACE_BYTES = 235;
const MAX_SUGGESTED = 20;
/** System collections, the temporary collections of a command or of another restore, and those that a restore has replaced. */
const INTERNAL =
  /^(system\.|belay\.(restoring|replaced)\.[0-9a-f]{16}|tmp\.(agg_out|mr)\.|tmp\w{5}\.(renameCollection|convertToCapped))/;

/** A collection or a view in the recovered data. */
export interface Original {
  readonly type: 'collection' | 'timeseries' | 'view';
  /** The collection that holds its documents, and the UUID of that in hex. */
  readonly stored: Stored;
  readonly uuid: string;
  readonly options: Fields;
}

export const isSelected = (from: readonly string[], namespace: string): boolean =>
  from.includes(namespace) ||
  (from.includes(`${databaseOf(namespace)}.*`) && !INTERNAL.test(collectionOf(namespace)));

/** Replaces each `db.*` with its namespaces. Refuses a name or a pattern that matches nothing. */
export async function expand(
  recovered: RecoveredNamespaces,
  selected: readonly string[],
): Promise<readonly string[]> {
  const namespaces = new Set<string>();
  for (const [db, entries] of Map.groupBy(selected, databaseOf)) {
    const names = new Set((await recovered.namesIn(db)).map(publicName));
    const visible = [...names].filter((name) => !INTERNAL.test(name)).sort();
    for (const entry of entries) {
      const isWhole = isWholeDatabase(entry);
      if (isWhole ? visible.length === 0 : !names.has(collectionOf(entry))) throw notFound(entry, visible);
      for (const name of isWhole ? visible : [collectionOf(entry)]) namespaces.add(`${db}.${name}`);
    }
  }
  return [...namespaces];
}

function notFound(entry: string, names: readonly string[]): Error {
  const db = databaseOf(entry);
  if (isWholeDatabase(entry))
    return permanentFailure(
      `${entry} matches nothing, because ${db} had no collections at that time; check the name, its case and the time`,
    );
  const listed = names.slice(0, MAX_SUGGESTED).join(', ') + (names.length > MAX_SUGGESTED ? ', …' : '');
  const hint = entry.includes('*') ? '; the only pattern is "db.*"' : '';
  return permanentFailure(
    `${entry} did not exist at that time; ${db} had ${listed || 'no collections'}${hint}`,
  );
}

export async function readOriginal(scratch: MongoClient, namespace: string): Promise<Original> {
  const listed = await findStored(scratch, namespace);
  if (listed === null)
    throw permanentFailure(
      `the recovered data lacks ${namespace}; choose another time, or clone the snapshot`,
    );
  const { kind, stored, uuid, options } = listed;
  // Only a database's primary shard has the view of a time series collection, so the options are those of its buckets.
  if (kind === 'buckets') return { type: 'timeseries', stored, uuid, options: seriesOptionsOf(options) };
  const alternative = 'name the other collections, or clone the snapshot';
  if (options.has('encryptedFields'))
    throw permanentFailure(
      `${namespace} uses Queryable Encryption, so it cannot be copied alone; ${alternative}`,
    );
  if (kind === 'unknown' || kind === 'system')
    throw permanentFailure(`${namespace} is a kind of collection that Belay cannot copy; ${alternative}`);
  return { type: kind, stored, uuid, options };
}

export function checkNewName(to: string, { type }: Original, isSharded: boolean): void {
  const limit =
    (isSharded ? MAX_SHARDED_NAMESPACE_BYTES : MAX_NAMESPACE_BYTES) -
    (type === 'timeseries' ? BUCKETS.length : 0);
  if (nameBytes(to) > limit)
    throw permanentFailure(
      `the new name ${to} has ${nameBytes(to)} bytes, and MongoDB allows ${limit}; choose a shorter one`,
    );
  if (isSystemNamespace(to))
    throw permanentFailure(`the new name ${to} is a system namespace; choose another`);
}

export async function checkDatabaseCase(live: MongoClient, databases: readonly string[]): Promise<void> {
  const { databases: existing } = await live.db('admin').admin().listDatabases({ nameOnly: true });
  for (const db of databases) {
    const other = existing.find(({ name }) => name !== db && name.toLowerCase() === db.toLowerCase());
    if (other !== undefined)
      throw permanentFailure(
        `cannot create the database ${db}, because ${other.name} exists and differs only in case; choose another name`,
      );
  }
}

export async function checkUnused(live: MongoClient, namespaces: readonly string[]): Promise<void> {
  const used: string[] = [];
  for (const [db, wanted] of Map.groupBy(namespaces, databaseOf)) {
    const existing = new Set((await namesIn(live.db(db))).map(publicName));
    for (const namespace of wanted) if (existing.has(collectionOf(namespace))) used.push(namespace);
  }
  if (used.length > 0)
    throw permanentFailure(
      `${formatList(used)} already exist${used.length === 1 ? 's' : ''}; choose another name`,
    );
}
