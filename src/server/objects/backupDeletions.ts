/** Refuses the deletion of a backup, a storage or a secret that is in use. */

import { belay } from '../../base/commandLine.ts';
import { equalValues } from '../../base/equal.ts';
import { malformed, refused } from '../../base/error.ts';
import { acceptedKinds } from '../../base/losses.ts';
import type { Millis } from '../../base/units.ts';
import { listAll } from '../../engine/listAll.ts';
import {
  isKind,
  type ObjectChange,
  type ObjectKey,
  type Store,
  type StoredObject,
} from '../../engine/store.ts';
import { windowOf } from '../../model/kinds/recoveryWindow.ts';
import type { Named } from '../../mongodb/effects/core/objectIndex.ts';
import {
  type BackupObject,
  databaseKeyOf,
  dependentOf,
  describeDependent,
  describeObject,
  isBackupOf,
  storageNamesOf,
} from '../../mongodb/effects/protection/backup/catalog/objects.ts';
import { keySecretsOf, passwordSecretOf } from '../../mongodb/effects/protection/backup/storage/storages.ts';
import { backupsLostWith } from '../../mongodb/plan/preview/lostTime.ts';
import { isUnfinished } from '../../mongodb/plan/protection/backup/catalog/backups.ts';
import { isSound } from '../../mongodb/plan/protection/backup/catalog/proofs.ts';
import { timeOf } from '../../mongodb/plan/protection/backup/catalog/restorePoints.ts';
import {
  AWAIT_ARCHIVE_ANNOTATION,
  KEEP_BACKUPS_ANNOTATION,
} from '../../mongodb/plan/protection/backup/desired.ts';
import type { ApiDeps } from '../deps.ts';
import { backupsOn } from './backups.ts';
import type { Deletion } from './losses.ts';

/** Refuses a deletion that would lose a backup in use. Returns what the choice about the backups adds to the deletion. */
export async function backupDeletion(
  { store, clock }: Pick<ApiDeps, 'store' | 'clock'>,
  object: StoredObject,
  deletion: Deletion,
): Promise<ObjectChange> {
  const { keepBackups: keep, deleteBackups } = deletion;
  const { kind, metadata } = object;
  if (keep && kind !== 'MongoDB' && kind !== 'Backup')
    throw malformed('keepBackups is for the kinds MongoDB and Backup');
  if (kind === 'BackupStorage') await refuseUsedStorage(store, object);
  if (isKind(object, 'MongoDB')) {
    const {
      [KEEP_BACKUPS_ANNOTATION]: kept,
      [AWAIT_ARCHIVE_ANNOTATION]: awaited,
      ...annotations
    } = metadata.annotations;
    // A repeated request keeps the choice of the first.
    const byDefault = metadata.deletionTimestamp === null || kept !== undefined;
    // Kubernetes stops the pods itself, so nothing could be archived afterwards.
    const canWait = windowOf(object.spec) !== undefined && object.spec.kubernetes === undefined;
    const awaits =
      !acceptedKinds(deletion).includes('writes') &&
      (metadata.deletionTimestamp === null ? canWait : awaited !== undefined);
    if (keep || (byDefault && !deleteBackups))
      return {
        annotations: {
          ...annotations,
          [KEEP_BACKUPS_ANNOTATION]: 'true',
          ...(awaits && { [AWAIT_ARCHIVE_ANNOTATION]: 'true' }),
        },
      };
    const own = (await listAll(store, 'Backup', { namespace: metadata.namespace })).filter((backup) =>
      isBackupOf(backup, object),
    );
    await refuseNeeded(
      store,
      own,
      object,
      'wait until the restore has finished, or delete the database with --keep-backups',
    );
    if (deleteBackups) return { annotations };
  }
  if (!isKind(object, 'Backup')) return {};
  const lost = backupsLostWith([object], await backupsBeside(store, object), keep);
  await refuseNeeded(store, lost, object, 'wait until the restore has finished, or delete its target');
  await refuseSafetyBackup(store, object, clock.now());
  if (keep && isUnfinished(object.status ?? {}))
    throw refused(
      `backup ${metadata.name} has not finished, so it has no files to keep`,
      'wait for it, or delete it with its files',
    );
  return keep ? { finalizers: [] } : {};
}

/** The backup, and the others of all databases with that name. */
async function backupsBeside(store: Store, backup: BackupObject): Promise<readonly BackupObject[]> {
  const { namespace, uid } = backup.metadata;
  const others = (await listAll(store, 'Backup', { namespace })).filter(
    (other) => other.metadata.uid !== uid && equalValues(databaseKeyOf(other), databaseKeyOf(backup)),
  );
  return [backup, ...others];
}

/** Refuses to delete a safety backup, which has the only copy of the data that a restore has replaced. */
async function refuseSafetyBackup(store: Store, backup: BackupObject, now: Millis): Promise<void> {
  const { namespace, name } = backup.metadata;
  const restore = (await listAll(store, 'Restore', { namespace })).find(
    ({ status }) => status?.safetyBackup === name && timeOf(status.undoUntil) > now,
  );
  if (restore !== undefined && (await store.get(databaseKeyOf(restore))) !== null)
    throw refused(
      `the undo of restore ${restore.metadata.name} needs backup ${name}`,
      `to give up the undo, and delete the backup with it: ${belay(namespace, 'delete', 'restore', restore.metadata.name)}`,
    );
}

/**
 * Refuses to delete a secret that backups need. `isDeleted` selects the paths of sealed secrets. Keys
 * can be issued again, so only the backups of an existing database hold them.
 */
export async function refuseNeededSecret(
  store: Store,
  { namespace, name }: Named,
  isDeleted: (path: string) => boolean,
): Promise<void> {
  for (const storage of await listAll(store, 'BackupStorage', { namespace })) {
    const password = passwordSecretOf(storage);
    const hasPassword = password !== null && isDeleted(password);
    if (!hasPassword && !keySecretsOf(storage).some(isDeleted)) continue;
    const backups = await backupsOn(store, storage.metadata);
    const place = `on BackupStorage ${storage.metadata.name}`;
    const snapshot = hasPassword && backups.find(({ status }) => status?.snapshot !== undefined);
    if (snapshot)
      throw refused(
        `secret ${namespace}/${name} holds the password of snapshot ${snapshot.metadata.name} ${place}`,
        'delete the snapshots first',
      );
    const databases = keySecretsOf(storage).some(isDeleted)
      ? await listAll(store, 'MongoDB', { namespace })
      : [];
    const owner = databases.find(
      (database) =>
        database.metadata.deletionTimestamp === null &&
        backups.some((backup) => isBackupOf(backup, database) && isSound(backup.status ?? {})),
    );
    if (owner !== undefined)
      throw refused(
        `secret ${namespace}/${name} holds the keys without which ${owner.metadata.name} cannot be restored from its backups ${place}`,
        'to change the keys, apply the Secret again, or name another in spec.credentialsSecretRef first',
      );
  }
}

async function refuseNeeded(
  store: Store,
  backups: readonly StoredObject[],
  deleted: StoredObject,
  fix: string,
): Promise<void> {
  if (backups.length === 0) return;
  const databases = (await listAll(store, 'MongoDB')).filter(
    ({ metadata }) => metadata.uid !== deleted.metadata.uid,
  );
  const readers = [...(await listAll(store, 'Restore')), ...databases];
  const find = (key: ObjectKey): StoredObject<'MongoDB'> | null =>
    databases.find(({ metadata }) => metadata.namespace === key.namespace && metadata.name === key.name) ??
    null;
  for (const { metadata } of backups) {
    const dependent = dependentOf(metadata, readers, find);
    if (dependent !== undefined)
      throw refused(`${describeDependent(dependent, metadata)} needs backup ${metadata.name}`, fix);
  }
}

async function refuseUsedStorage(store: Store, { metadata }: StoredObject): Promise<void> {
  const databases = await listAll(store, 'MongoDB', { namespace: metadata.namespace });
  const users = [
    ...databases.filter((database) => storageNamesOf(database).includes(metadata.name)),
    ...(await backupsOn(store, metadata)),
  ];
  if (users.length === 0) return;
  const more = users.length > 3 ? ` and ${users.length - 3} more` : '';
  throw refused(
    `BackupStorage ${metadata.name} is used by ${users.slice(0, 3).map(describeObject).join(', ')}${more}`,
    'remove it from spec.backup and delete its Backups first',
  );
}
