/** Brings the Backup objects of a restored control plane up to date with a storage. */

import { type Millis, SECOND } from '../../../../../base/units.ts';
import { keyOf } from '../../../../../engine/informer.ts';
import { listAll } from '../../../../../engine/listAll.ts';
import type { StoredObject } from '../../../../../engine/store.ts';
import type { BackupInfo } from '../../../../../protocol/backupInfo.ts';
import { parseDirectory } from '../../../../plan/core/backupDirectory.ts';
import type { StepOf } from '../../../../plan/core/decisions.ts';
import { isUnfinished, timeOf, wasCompleted } from '../../../../plan/protection/backup/catalog/backups.ts';
import {
  type DiscoveredBackup,
  discoveredBackups,
  ownBackup,
  withOriginalNames,
} from '../../../../plan/protection/backup/catalog/discovery.ts';
import { expiryOf } from '../../../../plan/protection/backup/catalog/retention.ts';
import type { StorageSearch } from '../../../../plan/protection/backup/types.ts';
import type { Effect } from '../../../core/effect.ts';
import { BACKUP_FINALIZER, OPERATION_TARGET_LABEL } from '../../../core/names.ts';
import { done, type Work } from '../../../core/work.ts';
import { storageHosts } from '../storage/storageHosts.ts';
import { type Folder, highestTermIn, listFolders } from './folders.ts';
import { isBackupOf } from './objects.ts';

type BackupObject = StoredObject<'Backup'>;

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

/** The finalizer makes a deletion of the object delete its files. */
export async function createOwnBackup(
  { store, informer, desired }: Work,
  { name, spec, status }: DiscoveredBackup,
): Promise<void> {
  const key = { kind: 'Backup', namespace: desired.namespace, name };
  const labels = { [OPERATION_TARGET_LABEL]: desired.name };
  const object = { ...key, spec, status, labels, finalizers: [BACKUP_FINALIZER] };
  informer.upsert((await store.get(key)) ?? (await store.create(object)));
}

/** Removes the object, and leaves the storage alone. */
async function forgetBackup({ store, informer }: Work, backup: BackupObject): Promise<void> {
  await store.update(keyOf(backup), { delete: true, finalizers: [] });
  informer.evict(backup);
}

const idOf = ({ status }: { readonly status: BackupObject['status'] }): string =>
  `${status?.prefix}/${status?.pbmName}`;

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
  const completedIds = new Set(completed.map(idOf));
  // `markRestored` derives the version from the time in seconds.
  const restoredAt = (state.restoredAtVersion ?? 0) * SECOND;
  const restoredIds = new Set(
    completed.filter(({ metadata }) => timeOf(metadata.creationTimestamp) < restoredAt).map(idOf),
  );
  const startOf = ({ status }: DiscoveredBackup): Millis => timeOf(status.startedAt);
  const newestKnown = Math.max(
    0,
    ...listed
      .filter((backup) => restoredIds.has(idOf(backup)) && startOf(backup) <= clock.now())
      .map(startOf),
  );
  return listed
    .filter((backup) => !completedIds.has(idOf(backup)) && startOf(backup) > newestKnown)
    .sort((a, b) => startOf(a) - startOf(b));
}

/** Retention deletes the oldest runs of a schedule. Any other backup without files is reported as Missing. */
function expiredSince(
  { clock }: Work,
  listed: readonly DiscoveredBackup[],
  own: readonly BackupObject[],
): readonly BackupObject[] {
  const listedIds = new Set(listed.map(idOf));
  return own.filter((backup) => {
    const { spec, status } = backup;
    if (!status || !wasCompleted(status) || listedIds.has(idOf(backup))) return false;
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
  const { first } = parseDirectory(state.backupPrefix);
  const folders = (await listFolders(work, storage, first))
    .filter(({ prefix }) => parseDirectory(prefix).first === first)
    .sort((a, b) => parseDirectory(a.prefix).since - parseDirectory(b.prefix).since);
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
  const existing = new Map(objects.filter(onStorage).map((backup) => [idOf(backup), backup]));
  const names = objects.map(({ metadata }) => metadata.name);
  const finished: StorageSearch['finished'][number][] = [];
  for (const backup of withOriginalNames(laterThanKnown(work, listed, own.filter(onStorage)), names)) {
    const uid = unfinished.get(backup.status.originalName ?? '');
    const known = existing.get(idOf(backup));
    if (uid !== undefined) finished.push({ uid, status: backup.status });
    else if (known === undefined) await createOwnBackup(work, backup);
    else if (!own.includes(known)) {
      // It was imported, and would never expire.
      await forgetBackup(work, known);
      await createOwnBackup(work, { ...backup, name: known.metadata.name });
    }
  }
  for (const backup of expiredSince(work, listed, own.filter(onStorage))) await forgetBackup(work, backup);
  const directory = folders.at(-1)?.prefix ?? first;
  return done({ storageSearch: { directory, finished }, term: highestTermIn(folders) });
}
