/** Compares a stored snapshot with the catalog of the running server. */

import { open } from 'node:fs/promises';
import { join } from 'node:path';
import type { MongoClient } from 'mongodb';
import {
  type CatalogFile,
  incompleteness,
  type StoredEntries,
} from '../../../../backup/snapshots/completeness.ts';
import {
  BACKUP_FILE,
  type BackupFile,
  listDataDirectory,
  parseBackupFile,
  type ReadRestic,
  readBackupFile,
} from '../../../../backup/snapshots/contents.ts';
import type { Bytes } from '../../../../base/units.ts';
import { CATALOG_TIMEOUT } from '../../../../collections/limits.ts';
import { LOCAL, timeLimit } from '../../../../driver/command.ts';

/** An entry of `$listCatalog`. A view has no `ident`. */
interface Listed {
  readonly ns: string;
  readonly ident?: string;
  readonly idxIdent?: Readonly<Record<string, string>>;
}

/** The file of each collection and index. */
export async function readCatalog(client: MongoClient): Promise<readonly CatalogFile[]> {
  const pipeline = [{ $listCatalog: {} }, { $project: { ns: 1, ident: 1, idxIdent: 1 } }];
  const options = { ...LOCAL, ...timeLimit(CATALOG_TIMEOUT) };
  const entries = await client.db('admin').aggregate<Listed>(pipeline, options).toArray();
  return entries.flatMap(({ ns, ident, idxIdent = {} }) => [
    ...(ident === undefined ? [] : [{ name: `${ident}.wt`, holds: `collection ${ns}` }]),
    ...Object.entries(idxIdent).map(([index, file]) => ({
      name: `${file}.wt`,
      holds: `index ${index} of ${ns}`,
    })),
  ]);
}

/** A snapshot's files, and the server's own list of its tables among them. Either is null if the snapshot lacks it. */
export interface SnapshotContents {
  readonly listing: StoredEntries | null;
  readonly backupFile: BackupFile | null;
}

export async function storedContents(read: ReadRestic, id: string): Promise<SnapshotContents> {
  const listing = await listDataDirectory(read, id);
  return { listing, backupFile: listing && (await readBackupFile(read, listing)) };
}

/** The contents of a directory that no longer changes. They are those of its snapshot if `hasRead` holds, which saves two runs of restic. */
export const localContents = async (
  directory: string,
  files: ReadonlyMap<string, Bytes>,
): Promise<SnapshotContents> => ({
  listing: { files, links: [] },
  backupFile: files.has(BACKUP_FILE)
    ? await parseBackupFile((await open(join(directory, BACKUP_FILE))).createReadStream())
    : null,
});

/**
 * Throws unless the snapshot has every file that the server had under the lock. The server's own list of that moment names
 * them all. `earlier` is the catalog from before the copy, which depends on no file in the data directory. Its files count
 * unless they have been dropped since, and no name of a file is used twice.
 */
export async function requireComplete(
  { listing, backupFile }: SnapshotContents,
  earlier: readonly CatalogFile[],
  currentCatalog: () => Promise<readonly CatalogFile[]>,
): Promise<void> {
  if (listing === null || backupFile === null)
    throw new Error(
      `the snapshot is incomplete: it lacks ${listing ? BACKUP_FILE : "the server's catalog"}; check that no mount or link hides the member's data directory`,
    );
  const lacksFiles = earlier.some(({ name }) => !listing.files.has(name));
  const current = lacksFiles ? new Set((await currentCatalog()).map(({ name }) => name)) : null;
  const lasting = earlier.filter(({ name }) => current?.has(name) ?? true);
  const reason = incompleteness(listing, [...lasting, ...backupFile.tables]);
  if (reason !== null)
    throw new Error(`${reason}; check the member's data directory and its disks, or resync the member`);
}
