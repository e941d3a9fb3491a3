/** The deletion of an object: its checks, its losses, and one write. */

import { malformed, permanent } from '../../base/error.ts';
import { refuseLosses } from '../../base/losses.ts';
import type { Loss } from '../../base/lossKinds.ts';
import { listAll } from '../../engine/listAll.ts';
import { isKind, type ObjectChange, type ObjectKey, type StoredObject } from '../../engine/store.ts';
import { refuseProtected } from '../../model/kinds/deletion.ts';
import { userCredential } from '../../mongodb/effects/changes/users/userObjects.ts';
import { KEPT_ANNOTATION, LEFT_ANNOTATION } from '../../mongodb/effects/core/names.ts';
import { databaseKeyOf } from '../../mongodb/effects/protection/backup/catalog/objects.ts';
import { recordRevocation } from '../../security/revocations.ts';
import { recordHostRevocation } from '../auth/hostKeys.ts';
import type { ApiDeps } from '../deps.ts';
import { refuseStrandingDeletion } from './adoption.ts';
import { backupDeletion } from './backupDeletions.ts';
import { refuseInUse } from './inUse.ts';
import { type Deletion, deletionLosses } from './losses.ts';
import { checkManagedDeletion } from './managed.ts';
import { checkIfMatch, getObject, replaced, untilSettled } from './objects.ts';
import { deletionOf } from './operationDocuments.ts';
import { refuseRunningRestore } from './restores.ts';
import { refuseWatched } from './watched.ts';

interface Options extends Deletion {
  /** Checks everything and writes nothing. */
  readonly dryRun?: boolean;
  readonly ifMatch?: string | undefined;
  readonly by?: string;
  readonly manager?: string;
}

/** Marks for deletion; the object is null if it was deleted immediately. `keepVolumes` suspends the cluster instead. */
export async function deleteObject(
  deps: ApiDeps,
  key: ObjectKey,
  options: Options,
): Promise<{ readonly object: StoredObject | null; readonly losses: readonly Loss[] }> {
  if (options.deleteBackups && (options.keepBackups || options.keepVolumes))
    throw malformed('deleteBackups cannot be combined with keepBackups or keepVolumes');
  return untilSettled(async () => {
    const object = await getObject(deps, key);
    checkManagedDeletion(object, options.manager);
    if (isKind(object, 'MongoDB')) refuseProtected(key.name, object.spec);
    if (options.ifMatch !== undefined)
      checkIfMatch(`${key.kind} ${key.namespace}/${key.name}`, object, options.ifMatch);
    const change = options.keepVolumes
      ? suspension(object)
      : { ...(await deletionOf(deps, object)), ...(await backupDeletion(deps, object, options)) };
    await refuseInUse(deps, key);
    refuseRunningRestore(object);
    await refuseStrandingDeletion(deps, object, options.keepVolumes);
    const losses = await deletionLosses(deps, object, options);
    if (options.dryRun) return { object, losses };
    refuseLosses(losses);
    if (await droppedTask(deps, object, options.by)) return { object: null, losses };
    if (key.kind === 'Host') await recordHostRevocation(deps.store, key.name, deps.clock.now());
    if (isKind(object, 'MongoDBUser')) await revokeLeftUser(deps, object);
    return { object: await replaced(deps, object, change), losses };
  });
}

/**
 * No database drops the user of a deleted one, but its backups still have that user. A trial recovery has no backups, so
 * cleaning up after it revokes nothing.
 */
async function revokeLeftUser({ store, clock }: ApiDeps, user: StoredObject<'MongoDBUser'>): Promise<void> {
  const [uid, database] = [user.metadata.annotations[LEFT_ANNOTATION], databaseKeyOf(user)];
  if (uid === undefined) return;
  const backups = await listAll(store, 'Backup', { namespace: database.namespace });
  if (backups.some(({ status }) => status?.source?.uid === uid))
    await recordRevocation(store, userCredential('user', database, user.spec), clock.now());
}

/** Drops a task in the caller's name, for its events. False for other kinds and tasks without locks. */
async function droppedTask({ maintenance }: ApiDeps, object: StoredObject, by = ''): Promise<boolean> {
  if (!isKind(object, 'MaintenanceTask')) return false;
  const { metadata, spec } = object;
  const uid = spec.uid ?? metadata.name;
  const entry = await maintenance.find(uid);
  if (entry === null || maintenance.nameOf(entry) !== metadata.name) return false;
  return (await maintenance.drop(uid, {}, by)).status === 'SUCCESS';
}

function suspension(object: StoredObject): ObjectChange {
  if (!isKind(object, 'MongoDB')) throw malformed('keepVolumes applies only to MongoDB');
  if (object.metadata.deletionTimestamp !== null)
    throw permanent('Conflict', `${object.metadata.name} is already being deleted with its volumes`);
  refuseWatched(object);
  const spec = { ...object.spec, suspend: true };
  return { spec, annotations: { ...object.metadata.annotations, [KEPT_ANNOTATION]: 'true' } };
}
