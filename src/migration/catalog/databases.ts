/** The databases that a migration copies. */
import type { Document, MongoClient } from 'mongodb';
import { isApplicationDatabase } from '../../collections/namespace.ts';
import { run } from '../commands.ts';

export interface DatabaseSelection {
  /** All databases if absent or empty. */
  readonly include?: readonly string[] | undefined;
  readonly exclude?: readonly string[] | undefined;
}

export const isSelected = ({ include = [], exclude = [] }: DatabaseSelection, db: string): boolean =>
  isApplicationDatabase(db) && (include.length === 0 || include.includes(db)) && !exclude.includes(db);

export async function selectedDatabases(
  client: MongoClient,
  selection: DatabaseSelection,
): Promise<string[]> {
  const selected = (names: readonly string[]): string[] =>
    [...new Set(names)].filter((db) => isSelected(selection, db));
  if (selection.include?.length) return selected(selection.include);
  // By default, a user who may not list all databases gets a part of them without an error.
  const list = { listDatabases: 1, nameOnly: true, authorizedDatabases: false };
  const { databases } = await run(client, list);
  return selected((databases as Document[]).map(({ name }) => String(name)));
}
