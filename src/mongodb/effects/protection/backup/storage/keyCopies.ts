import type { Informer } from '../../../../../engine/informer.ts';
import { eventOn } from '../../../../../engine/store.ts';
import { directoryNameOf } from '../../../../../protocol/backupDirectory.ts';
import type { KeyCopies, OpenedKeys } from '../../../../../protocol/readBack.ts';
import { restoreInputsOf } from '../../../../plan/protection/backup/catalog/needs.ts';
import type { Credentials } from '../../../core/credentials.ts';
import { type BackupObject, databaseKeyOf } from '../catalog/objects.ts';
import type { ReconcilerDeps } from '../observe.ts';

interface Deps {
  readonly informer: Informer;
  readonly credentials: Credentials;
}

/** The places where the key copies of backups are kept. `backups` are in one directory of a storage. */
function placesOf({ informer }: Deps, backups: readonly BackupObject[]) {
  const database = backups[0] && informer.get(databaseKeyOf(backups[0]));
  const storage = backups[0]?.status?.storage;
  if (!database || storage === undefined || database.metadata.deletionTimestamp !== null) return [];
  const directories = new Set(backups.flatMap(({ status }) => restoreInputsOf(status ?? {}).keys));
  return [...directories].map((directory) => ({ database, storage, directory }));
}

/**
 * The copies of the key files, as the field of a listing or of a recovery job. A listing writes changed
 * files back, so a listing omits the archive's keys while backups are disabled for a change of the password.
 */
export async function keyCopiesFor(
  deps: Deps,
  backups: readonly BackupObject[],
  use: 'listing' | 'restore',
): Promise<{ readonly keyCopies?: KeyCopies }> {
  const keyCopies: Record<string, KeyCopies[string]> = {};
  for (const { database, storage, directory } of placesOf(deps, backups)) {
    const copies = await deps.credentials.keyFiles(database.metadata.uid, storage, directory);
    if (copies === undefined) continue;
    const omitsArchiveKeys = use === 'listing' && database.spec.backup?.enabled === false;
    keyCopies[directoryNameOf(directory)] = Object.fromEntries(
      Object.entries(copies).filter(([key]) => !omitsArchiveKeys || key.startsWith('restic/')),
    );
  }
  return Object.keys(keyCopies).length === 0 ? {} : { keyCopies };
}

/** Stores the files with which a listing has opened each repository, and reports those that it has written back. */
export async function keepKeyCopies(
  deps: Deps & Pick<ReconcilerDeps, 'store' | 'clock'>,
  backups: readonly BackupObject[],
  opened: Readonly<Record<string, OpenedKeys>>,
): Promise<void> {
  for (const { database, storage, directory } of placesOf(deps, backups)) {
    const { keyFiles, written = [] } = opened[directoryNameOf(directory)] ?? {};
    if (keyFiles !== undefined)
      await deps.credentials.keepRepositoryKeys(database.metadata.uid, storage, directory, keyFiles);
    if (written.length === 0) continue;
    const message = `on BackupStorage ${storage}, ${written.join(', ')} had to be written back from a copy`;
    const event = { type: 'Warning', reason: 'BackupFileRestored', message, at: deps.clock.now() } as const;
    await deps.store.commit({ events: [{ ...eventOn(database), ...event }] });
  }
}
