/** Lists the directories of a storage, and relates the backups in them to Backup objects. */

import { posix } from 'node:path';
import { keyOf } from '../../../../../engine/informer.ts';
import type { Store } from '../../../../../engine/store.ts';
import { storedNameOf } from '../../../../../model/kinds/backup.ts';
import { storageLocation } from '../../../../../protocol/storage.ts';
import type { StoredBackups } from '../../../../../protocol/storageCommands.ts';
import type { DiscoveredBackup } from '../../../../plan/protection/backup/catalog/discovery.ts';
import { withListedRange, withRange } from '../../../../plan/protection/backup/catalog/restorePoints.ts';
import type { Candidate } from '../../../../plan/protection/backup/catalog/selection.ts';
import { hasOplog, reachOf } from '../../../../plan/protection/backup/catalog/selection.ts';
import type { RecoveryPoint } from '../../../../plan/protection/backup/types.ts';
import type { Work } from '../../../core/work.ts';
import { storageHosts } from '../storage/storageHosts.ts';
import { succeeded } from '../storage/storages.ts';
import type { BackupObject } from './objects.ts';

export interface Folder extends StoredBackups {
  readonly destination: string;
}

/** Lists the directories of a storage whose path begins with `start`, such as `default/orders-`. */
export async function listFolders(
  { storages, desired, state }: Work,
  name: string,
  start: string,
): Promise<readonly Folder[]> {
  const parent = posix.dirname(start);
  const storage = await storages.resolve(desired.namespace, name, parent);
  const command = { kind: 'list', storage, startingWith: posix.basename(start) } as const;
  const { found } = succeeded(await storages.run(command, storageHosts({ state })));
  return found.map((folder) => ({
    ...folder,
    prefix: `${parent}/${folder.prefix}`,
    destination: `${storageLocation(storage)}/${folder.prefix}`,
  }));
}

export const highestTermIn = (folders: readonly StoredBackups[]): number =>
  Math.max(
    0,
    ...folders.flatMap(({ highestTerm = 0, backups }) => [
      highestTerm,
      // A snapshot may be newer than the saved oplog.
      ...backups.map(({ snapshot }) => snapshot?.lastWrite.term ?? 0),
    ]),
  );

export interface ListedBackup extends DiscoveredBackup {
  readonly namespace: string;
  readonly existing: BackupObject | undefined;
}

/** Identifies the files of a backup on its storage. */
export const filesIdOf = ({ status }: { readonly status: BackupObject['status'] }): string =>
  `${status?.prefix}/${storedNameOf(status ?? {})}`;

/** `objects` are the Backups on the same storage. */
export function withObjects(
  backups: readonly DiscoveredBackup[],
  namespace: string,
  objects: readonly BackupObject[],
): readonly ListedBackup[] {
  const known = new Map(objects.map((backup) => [filesIdOf(backup), backup]));
  return backups.map((backup) => ({ ...backup, namespace, existing: known.get(filesIdOf(backup)) }));
}

export function candidateOf(listed: ListedBackup): Candidate & { readonly listed: ListedBackup } {
  const { name, status, existing } = listed;
  // A drill's verdict is not in the storage.
  const problem = status.problem ?? existing?.status?.problem;
  return { listed, name: existing?.metadata.name ?? name, status: { ...status, problem } };
}

/**
 * Returns the Backup if it is new. It has no finalizer, so deleting it leaves its files: another installation may still own
 * them. An existing one gets the oplog that was saved since its status was written.
 */
export async function importBackup(
  store: Store,
  { existing, ...backup }: ListedBackup,
): Promise<BackupObject | null> {
  if (existing === undefined) return store.create<'Backup'>({ kind: 'Backup', ...backup });
  const known = existing.status ?? {};
  const wasImported = known.source?.uid === backup.status.source?.uid;
  if (!wasImported && known.state !== 'Succeeded') return null;
  const value = wasImported ? backup.status : withRange(known, withListedRange(known, backup.status));
  await store.commit({ status: [{ key: keyOf(existing), uid: existing.metadata.uid, value }] });
  return null;
}

export type ListedCandidate = ReturnType<typeof candidateOf>;

/** Imports the backup, so that a remedy can name it. */
export async function offerBackup(store: Store, backup: ListedCandidate): Promise<RecoveryPoint> {
  const object = (await importBackup(store, backup.listed)) ?? backup.listed.existing;
  return {
    directory: backup.status.prefix ?? '',
    backup: backup.name,
    ...(object && { uid: object.metadata.uid }),
    time: reachOf(backup),
    replaysOplog: hasOplog(backup),
    ...(backup.status.latest && { position: backup.status.latest.position }),
  };
}
