/** The deletion of an object: its checks, its losses, and one write. */

import { malformed, permanent } from '../../base/error.ts';
import { refuseLosses } from '../../base/losses.ts';
import type { Loss } from '../../base/lossKinds.ts';
import { isKind, type ObjectChange, type ObjectKey, type StoredObject } from '../../engine/store.ts';
import { refuseProtected } from '../../model/kinds/deletion.ts';
import { KEPT_ANNOTATION } from '../../mongodb/effects/core/names.ts';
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
    return { object: await replaced(deps, object, change), losses };
  });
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
