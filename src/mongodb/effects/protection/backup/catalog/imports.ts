/** Lists the directories of a storage, and relates the backups in them to Backup objects. */

import { posix } from 'node:path';
import { ignoring } from '../../../../../base/error.ts';
import type { Millis } from '../../../../../base/units.ts';
import { keyOf } from '../../../../../engine/informer.ts';
import type { Store } from '../../../../../engine/store.ts';
import { storedNameOf } from '../../../../../model/kinds/backup.ts';
import { parseDirectory } from '../../../../../protocol/backupDirectory.ts';
import { storageLocation } from '../../../../../protocol/storage.ts';
import type { StoredBackups } from '../../../../../protocol/storageCommands.ts';
import type { DiscoveredBackup } from '../../../../plan/protection/backup/catalog/discovery.ts';
import { withListedRange, withRange } from '../../../../plan/protection/backup/catalog/restorePoints.ts';
import type { Candidate } from '../../../../plan/protection/backup/catalog/selection.ts';
import { hasOplog, reachOf } from '../../../../plan/protection/backup/catalog/selection.ts';
import type { BackupStatus, RecoveryPoint } from '../../../../plan/protection/backup/types.ts';
import type { Work } from '../../../core/work.ts';
import { storageHosts } from '../storage/storageHosts.ts';
import { succeeded } from '../storage/storages.ts';
import type { BackupObject } from './objects.ts';

export interface Folder extends StoredBackups {
  readonly destination: string;
}

type Lister = Pick<Work, 'storages' | 'desired' | 'state'>;

/** Lists the directories of a storage whose path begins with `start`, such as `default/orders-`. */
export async function listFolders(
  { storages, desired, state }: Lister,
  name: string,
  start: string,
  limit?: Millis,
): Promise<readonly Folder[]> {
  const parent = posix.dirname(start);
  const storage = await storages.resolve(desired.namespace, name, parent);
  const command = { kind: 'list', storage, startingWith: posix.basename(start) } as const;
  const { found } = succeeded(await storages.run(command, storageHosts({ state }), limit));
  return found.map((folder) => ({
    ...folder,
    prefix: `${parent}/${folder.prefix}`,
    destination: `${storageLocation(storage)}/${folder.prefix}`,
  }));
}

/** Lists all directories of the database, oldest first. A restored state does not know those that began after its backup. */
export async function listOwnFolders(
  lister: Lister,
  name: string,
  limit?: Millis,
): Promise<readonly Folder[]> {
  const { first } = parseDirectory(lister.state.backupPrefix);
  return (await listFolders(lister, name, first, limit))
    .filter(({ prefix }) => parseDirectory(prefix).first === first)
    .sort((a, b) => parseDirectory(a.prefix).since - parseDirectory(b.prefix).since);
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

const isDeleting = ({ existing }: ListedBackup): boolean => Boolean(existing?.metadata.deletionTimestamp);

/** Leaves out a backup that is being deleted if another one reaches as far. */
export const withoutDispensable = (all: readonly ListedCandidate[]): readonly ListedCandidate[] =>
  all.filter(
    (backup) =>
      !isDeleting(backup.listed) ||
      !all.some(
        (other) =>
          !isDeleting(other.listed) &&
          other.status.problem === undefined &&
          other.status.prefix === backup.status.prefix &&
          reachOf(other) >= reachOf(backup),
      ),
  );

/** The status of an existing Backup whose files the storage has listed as complete. The Backup keeps its database. */
function listedStatus(known: Partial<BackupStatus>, listed: BackupStatus): Partial<BackupStatus> {
  if (known.source?.uid === listed.source?.uid) return listed;
  if (known.state === 'Succeeded') return withRange(known, withListedRange(known, listed));
  return { ...listed, ...(known.source && { source: known.source }) };
}

/**
 * Returns the Backup if it is new. It has no finalizer, so deleting it leaves its files: another installation may still own
 * them. An existing one gets what has happened on the storage since its status was written: its completion, and later oplog.
 */
export async function importBackup(store: Store, listed: ListedBackup): Promise<BackupObject | null> {
  const { existing, ...backup } = listed;
  if (existing === undefined) return store.create<'Backup'>({ kind: 'Backup', ...backup });
  if (isDeleting(listed)) return null;
  const value = listedStatus(existing.status ?? {}, backup.status);
  await store.commit({ status: [{ key: keyOf(existing), uid: existing.metadata.uid, value }] });
  return null;
}

/**
 * Gives a backup that a recovery needs a Backup that can be restored, and returns its name. A Backup that is Missing or being
 * deleted is replaced, because the storage check's result and the deletion belong to its uid.
 */
export async function importNeeded(store: Store, listed: ListedBackup): Promise<string> {
  const { existing, ...backup } = listed;
  if (existing === undefined || !(isDeleting(listed) || existing.status?.state === 'Missing')) {
    await importBackup(store, listed);
    return candidateOf(listed).name;
  }
  const { name, labels, annotations, finalizers } = existing.metadata;
  const status = listedStatus(existing.status ?? {}, backup.status);
  // Whoever has deleted the name, such as the operator, would delete it again.
  const kept = !isDeleting(listed) && { name, labels, annotations, spec: existing.spec, status };
  await store.update(keyOf(existing), { delete: true, finalizers: [] }).catch(ignoring('NotFound'));
  return (await store.create({ kind: 'Backup', ...backup, ...kept, finalizers })).metadata.name;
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
