/** The databases that a migration copies. */
import type { Document, MongoClient } from 'mongodb';
import { isApplicationDatabase } from '../../collections/namespace.ts';
import { run } from '../commands.ts';

export interface DatabaseSelection {
  /** All databases if absent or empty. */
  readonly include?: readonly string[] | undefined;
  readonly exclude?: readonly string[] | undefined;
}

/** The target's database for trying definitions. */
export const TRIAL_DATABASE = '__belay_trial';

/** Atlas tests a cluster's availability with writes to such a database, and asks tools to ignore them. */
export const isAtlasInternal = (db: string): boolean => db.startsWith('__mdb_internal_');

export function isSelected({ include = [], exclude = [] }: DatabaseSelection, db: string): boolean {
  const isIncluded = include.length === 0 ? !isAtlasInternal(db) : include.includes(db);
  return isApplicationDatabase(db) && db !== TRIAL_DATABASE && isIncluded && !exclude.includes(db);
}

export async function applicationDatabases(client: MongoClient): Promise<string[]> {
  // By default, a user who may not list all databases gets a part of them without an error.
  const { databases } = await run(client, { listDatabases: 1, nameOnly: true, authorizedDatabases: false });
  return (databases as Document[]).map(({ name }) => String(name)).filter(isApplicationDatabase);
}

export async function selectedDatabases(
  client: MongoClient,
  selection: DatabaseSelection,
): Promise<string[]> {
  const names = selection.include?.length ? selection.include : await applicationDatabases(client);
  return [...new Set(names)].filter((db) => isSelected(selection, db));
}
