/** Finalizes a MongoDB. Its claims are deleted only if the storage has their last writes, or if the user insists. */

import { setTimeout as sleep } from 'node:timers/promises';
import { type Millis, SECOND } from '../../base/units.ts';
import { kubectl } from '../../model/remedies/kubectl.ts';
import type { Project } from '../opsmanager/project.ts';
import { type Goal, hostnamesOf, otherDeployment, withoutDeployment } from '../plan/automationConfig.ts';
import { hasRecoveryWindow, unarchivedWrites } from '../plan/backups.ts';
import { merge } from '../plan/merge.ts';
import { idOf, isDeleting, isProtected } from '../plan/objects.ts';
import { Halt, pending } from '../plan/status.ts';
import { giveBack } from './adoption.ts';
import { reconnect } from './connect.ts';
import { deleteRecord } from './recoveryRecord.ts';
import type { Scope } from './scope.ts';

const DELETE_VOLUMES_ANNOTATION = 'belay.dev/delete-volumes';
export const DELETION_HELD =
  'The deletion waits until spec.deletionProtection is false. Kubernetes cannot cancel it; to keep the data, keep the claims and apply the MongoDB again afterwards';
/** Longer than the control plane's own limit. */
const LAST_UPLOAD_LIMIT: Millis = 45 * SECOND;

/** Frees the project. Garbage collection removes the StatefulSets, Services and Secrets afterwards. */
export async function finalizeMongoDB(scope: Scope): Promise<void> {
  const { resource } = scope;
  if (isProtected(resource)) throw new Halt(pending('Deleting', DELETION_HELD));
  const claims = scope.related('PersistentVolumeClaim', idOf(resource));
  const annotation = resource.metadata.annotations?.[DELETE_VOLUMES_ANNOTATION];
  // The copy of an aborted adoption is outdated, and would keep the next one from starting.
  const wasAborted = await giveBack(scope);
  const archives = !wasAborted && hasRecoveryWindow(resource);
  const isUnwanted = wasAborted || annotation === 'true' || annotation === 'force';
  const isEphemeral = resource.spec?.['persistent'] === false && claims.length === 0;

  const unarchived = archives ? await archiveLastWrites(scope) : undefined;
  const keepsClaims = unarchived !== undefined && annotation !== 'force' && !claims.every(isDeleting);
  const deleteVolumes = isUnwanted && !keepsClaims;
  const deleteData = deleteVolumes || isEphemeral;
  if (unarchived !== undefined && !keepsClaims)
    await scope.event('Warning', 'WritesLost', `The volumes go, although ${unarchived}`);
  if (keepsClaims && isUnwanted) {
    const command = kubectl(scope.namespace, 'delete', 'pvc', ...claims.map(({ metadata }) => metadata.name));
    const remedy = `Apply the MongoDB again to archive them, or give them up with: ${command}`;
    await scope.event('Warning', 'ClaimsKept', `The claims were kept, because ${unarchived}. ${remedy}`);
  }
  if (deleteData || !archives) await scope.cleanUp(() => removeDeployment(scope, deleteData, archives));
  if (deleteData) await deleteRecord(scope);
  if (deleteVolumes) for (const claim of claims) await scope.writer.delete(claim);
}

/** Returns the project, unless it has another database. The control plane stops the members, and keeps their data unless `deleteData`. */
async function removeDeployment(
  scope: Scope,
  deleteData: boolean,
  wasStopped = false,
): Promise<Project | undefined> {
  const { resource } = scope;
  const project = await reconnect(scope, resource);
  let stored = await project.read();
  if (otherDeployment(stored.config, resource) !== undefined) return undefined;
  if (hostnamesOf(stored.config).length === 0 && !wasStopped) return project;
  const writer = scope.asLeader(project);
  // The resource may have lost its protection since the last reconcile.
  if (stored.config.belay?.spec?.deletionProtection) {
    await writer.publish(
      merge(stored.config, { belay: { restored: null, spec: { deletionProtection: false } } }),
      stored,
    );
    stored = await project.read();
  }
  await writer.publish(withoutDeployment(stored.config, project.isBelay, deleteData), stored);
  return project;
}

/** Stops the members while their pods still exist. Says why the storage may lack their last writes; undefined if it has them. */
async function archiveLastWrites(scope: Scope): Promise<string | undefined> {
  let result = unarchivedWrites(scope.resource, undefined);
  await scope.cleanUp(async () => {
    const project = await removeDeployment(scope, false);
    result = project?.isBelay ? unarchivedWrites(scope.resource, await untilStopped(project)) : undefined;
  });
  return result;
}

async function untilStopped(project: Project): Promise<Goal> {
  const deadline = Date.now() + LAST_UPLOAD_LIMIT;
  for (; ; await sleep(SECOND)) {
    const goal = await project.goal();
    if (goal.belay?.databaseReady || Date.now() >= deadline) return goal;
  }
}
