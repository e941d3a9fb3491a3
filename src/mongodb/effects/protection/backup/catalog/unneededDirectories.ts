/** Deletes the rest of a directory that no database writes to, once no backup needs it. */

import { MINUTE, type Millis } from '../../../../../base/units.ts';
import type { StorageCommand, StorageResult } from '../../../../../protocol/storageCommands.ts';
import { wasCompleted } from '../../../../plan/protection/backup/catalog/backups.ts';
import { restoreInputsOf } from '../../../../plan/protection/backup/catalog/needs.ts';
import type { BackupDeps } from '../observe.ts';
import { succeeded } from '../storage/storages.ts';
import { type BackupObject, backupsAmong, hasSnapshots, storageKeyOf } from './objects.ts';

export const DELETE_LIMIT: Millis = 5 * MINUTE;

/** Empties the directories that no backup needs, and returns them. `deleted` are Backups of one storage whose files are gone. */
export async function purgeUnneeded(
  { storages, backupIndex }: Pick<BackupDeps, 'storages' | 'backupIndex'>,
  deleted: readonly BackupObject[],
  directories: readonly string[],
  hosts: readonly string[],
): Promise<readonly string[]> {
  if (deleted[0] === undefined) return [];
  const key = storageKeyOf(deleted[0]);
  const known = backupsAmong(backupIndex.usersOf(key));
  const isKept = (backup: BackupObject): boolean =>
    wasCompleted(backup.status ?? {}) &&
    deleted.every(({ metadata }) => metadata.uid !== backup.metadata.uid) &&
    (backup.metadata.deletionTimestamp === null || backupIndex.neededBy(backup) !== null);
  const needed = new Set(known.filter(isKept).flatMap(({ status }) => restoreInputsOf(status ?? {}).keys));
  const run = (command: StorageCommand): Promise<StorageResult> => storages.run(command, hosts, DELETE_LIMIT);
  const purged: string[] = [];
  for (const directory of directories.filter((each) => !needed.has(each))) {
    const storage = await storages.resolve(key.namespace, key.name, directory);
    const inside = known.filter(({ status }) => status?.prefix === directory);
    const folder = { storage, ...(hasSnapshots(inside) && { snapshots: {} }) };
    // The directory may have backups without an object.
    if (succeeded(await run({ kind: 'list', ...folder })).found.some(({ backups }) => backups.length > 0))
      continue;
    succeeded(await run({ kind: 'purge', ...folder, onlyWithoutBackups: true }));
    purged.push(directory);
  }
  return purged;
}
