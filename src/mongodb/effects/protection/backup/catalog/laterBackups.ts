/** Brings the Backup objects of a restored control plane up to date with a storage. */

import { type Millis, SECOND } from '../../../../../base/units.ts';
import { keyOf } from '../../../../../engine/informer.ts';
import { listAll } from '../../../../../engine/listAll.ts';
import { parseDirectory } from '../../../../../protocol/backupDirectory.ts';
import type { BackupInfo } from '../../../../../protocol/backupInfo.ts';
import type { StepOf } from '../../../../plan/core/decisions.ts';
import { isUnfinished, wasCompleted } from '../../../../plan/protection/backup/catalog/backups.ts';
import {
  type DiscoveredBackup,
  discoveredBackups,
  ownBackup,
  withOriginalNames,
} from '../../../../plan/protection/backup/catalog/discovery.ts';
import { timeOf } from '../../../../plan/protection/backup/catalog/restorePoints.ts';
import { expiryOf } from '../../../../plan/protection/backup/catalog/retention.ts';
import type { BackupStatus, StorageSearch } from '../../../../plan/protection/backup/types.ts';
import type { Effect } from '../../../core/effect.ts';
import { BACKUP_FINALIZER, OPERATION_TARGET_LABEL } from '../../../core/names.ts';
import { done, type Work } from '../../../core/work.ts';
import { storageHosts } from '../storage/storageHosts.ts';
import { type Folder, filesIdOf, highestTermIn, listOwnFolders } from './imports.ts';
import { type BackupObject, backupsAmong, isBackupOf } from './objects.ts';

/** Describes a backup in one of the database's directories as its own. Null if Belay cannot restore it. */
function describe(
  { desired, state }: Work,
  storage: string,
  folder: Folder,
  backup: BackupInfo,
): DiscoveredBackup | null {
  const [found] = discoveredBackups(storage, folder.destination, { ...folder, backups: [backup] });
  const origin = backup.origin ?? backup.snapshot?.source.origin;
  return found ? ownBackup(found, desired, storageHosts({ state }), origin?.expireAfter) : null;
}

/** Creates a Backup of the database, unless it exists. The finalizer makes a deletion of the object delete its files. */
export async function createBackup(
  { store, informer, desired }: Work,
  name: string,
  fields: Omit<DiscoveredBackup['spec'], 'mongodbResourceRef'>,
  status?: BackupStatus,
): Promise<Effect> {
  const key = { kind: 'Backup', namespace: desired.namespace, name };
  const spec = { mongodbResourceRef: { name: desired.name }, ...fields };
  const labels = { [OPERATION_TARGET_LABEL]: desired.name };
  const object = { ...key, spec, ...(status && { status }), labels, finalizers: [BACKUP_FINALIZER] };
  informer.upsert((await store.get(key)) ?? (await store.create(object)));
  return done();
}

/** Removes the object, and leaves the storage alone. */
async function forgetBackup({ store, informer }: Work, backup: BackupObject): Promise<void> {
  await store.update(keyOf(backup), { delete: true, finalizers: [] });
  informer.evict(backup);
}

/**
 * The backups that follow the newest one in the restored state, oldest first. An earlier one without an object was removed from
 * the list on purpose. Only times in the listing are compared, because the control plane's clock may differ from the agents'.
 */
function laterThanKnown(
  { clock, state }: Work,
  listed: readonly DiscoveredBackup[],
  own: readonly BackupObject[],
): readonly DiscoveredBackup[] {
  const completed = own.filter(({ status }) => wasCompleted(status ?? {}));
  const completedIds = new Set(completed.map(filesIdOf));
  // `markRestored` derives the version from the time in seconds.
  const restoredAt = (state.restoredAtVersion ?? 0) * SECOND;
  const restoredIds = new Set(
    completed.filter(({ metadata }) => timeOf(metadata.creationTimestamp) < restoredAt).map(filesIdOf),
  );
  const startOf = ({ status }: DiscoveredBackup): Millis => timeOf(status.startedAt);
  const newestKnown = Math.max(
    0,
    ...listed
      .filter((backup) => restoredIds.has(filesIdOf(backup)) && startOf(backup) <= clock.now())
      .map(startOf),
  );
  return listed
    .filter((backup) => !completedIds.has(filesIdOf(backup)) && startOf(backup) > newestKnown)
    .sort((a, b) => startOf(a) - startOf(b));
}

/** Retention deletes the oldest runs of a schedule. Any other backup without files is reported as Missing. */
function expiredSince(
  { clock }: Work,
  listed: readonly DiscoveredBackup[],
  own: readonly BackupObject[],
): readonly BackupObject[] {
  const listedIds = new Set(listed.map(filesIdOf));
  return own.filter((backup) => {
    const { spec, status } = backup;
    if (!status || !wasCompleted(status) || listedIds.has(filesIdOf(backup))) return false;
    const inDirectory = listed.filter((other) => other.status.prefix === status.prefix);
    const isLater = (other: DiscoveredBackup): boolean =>
      timeOf(other.status.restoreTo) > timeOf(status.restoreTo);
    const isOldestRun =
      spec.schedule !== undefined &&
      inDirectory.filter((run) => run.spec.schedule === spec.schedule).every(isLater);
    return inDirectory.some(isLater) && (isOldestRun || expiryOf({ spec, status }) <= clock.now());
  });
}

export async function searchStorage(work: Work, { storage }: StepOf<'searchStorage'>): Promise<Effect> {
  const { store, object, desired, state } = work;
  const folders = await listOwnFolders(work, storage);
  const listed = folders.flatMap((folder) =>
    folder.backups.flatMap((backup) => describe(work, storage, folder, backup) ?? []),
  );
  const objects = await listAll(store, 'Backup', { namespace: desired.namespace });
  const own = objects.filter((backup) => isBackupOf(backup, object));
  const onStorage = (backup: BackupObject): boolean => backup.status?.storage === storage;

  // A backup that the state shows as unfinished would otherwise be taken again, and replace the files of its first run.
  const unfinished = new Map(
    own
      .filter(({ status }) => isUnfinished(status ?? {}))
      .map(({ metadata }) => [metadata.name, metadata.uid]),
  );
  const existing = new Map(objects.filter(onStorage).map((backup) => [filesIdOf(backup), backup]));
  const names = objects.map(({ metadata }) => metadata.name);
  const finished: StorageSearch['finished'][number][] = [];
  for (const backup of withOriginalNames(laterThanKnown(work, listed, own.filter(onStorage)), names)) {
    const uid = unfinished.get(backup.status.originalName ?? '');
    const known = existing.get(filesIdOf(backup));
    if (uid !== undefined) finished.push({ uid, status: backup.status });
    else if (known === undefined) await createBackup(work, backup.name, backup.spec, backup.status);
    else if (!own.includes(known)) {
      // This Backup was imported, and would never expire.
      await forgetBackup(work, known);
      await createBackup(work, known.metadata.name, backup.spec, backup.status);
    }
  }
  for (const backup of expiredSince(work, listed, own.filter(onStorage))) await forgetBackup(work, backup);
  const directory = folders.at(-1)?.prefix ?? parseDirectory(state.backupPrefix).first;
  return done({ storageSearch: { directory, finished }, term: highestTermIn(folders) });
}

/** The Backups whose files are in a folder on a storage, including imported ones. */
export const backupsInFolder = (
  { backupIndex, desired, state }: Work,
  name: string,
  folder = state.backupPrefix,
): readonly BackupObject[] =>
  backupsAmong(backupIndex.usersOf({ namespace: desired.namespace, name })).filter(
    ({ status }) => status?.prefix === folder,
  );
