/** Sends Operation resources to the control plane, and deletes the pod and claim of a member that it has released. */
import { SECOND } from '../../base/units.ts';
import { textAt } from '../../model/schema/paths.ts';
import { CLAIM_TERMINATING, RELEASE_ANNOTATION, replacementHold } from '../plan/claims.ts';
import { isDeleting, type KubeObject, OWNER_LABEL } from '../plan/objects.ts';
import { isScheduled } from '../plan/pods.ts';
import { type Outcome, pending } from '../plan/status.ts';
import { databaseOf } from '../plan/users.ts';
import { reconcileJob } from './backups.ts';
import { cachedTerminating } from './risks.ts';
import type { Scope } from './scope.ts';

/** The member is outside its replica set and its data is discarded, so it needs no clean shutdown. */
const GRACE_SECONDS = 20;
/** A pod that outlasts its grace period by this much is on a node that does not answer. */
const FORCE_AFTER = 10 * SECOND;

export async function reconcileOperation(scope: Scope): Promise<Outcome> {
  const hold = holdBeforeSubmission(scope);
  if (hold !== undefined) return pending(CLAIM_TERMINATING, hold);
  const outcome = await reconcileJob(scope);
  const pod = textAt(scope.status, 'releasedPod');
  if (pod === undefined || outcome.phase !== 'Running') return outcome;
  return { ...outcome, message: await deleteReleased(scope, pod) };
}

function holdBeforeSubmission(scope: Scope): string | undefined {
  const { spec, status } = scope.resource;
  if (
    spec?.['type'] !== 'Replace' ||
    (status?.['submittedGeneration'] ?? status?.['finishedAt']) !== undefined
  )
    return undefined;
  const database = scope.get('MongoDB', databaseOf(scope.resource));
  return database && replacementHold(spec?.member ?? '', cachedTerminating(scope, database));
}

/** Returns what the replacement waits for. */
async function deleteReleased(scope: Scope, name: string): Promise<string> {
  const database = scope.resource.spec?.mongodbResourceRef?.name;
  const [claim, pod] = [
    scope.get('PersistentVolumeClaim', `${scope.namespace}/data-${name}`),
    scope.get('Pod', `${scope.namespace}/${name}`),
  ].map((object: KubeObject | undefined) =>
    object?.metadata.labels?.[OWNER_LABEL] === database ? object : undefined,
  );
  // Recorded first, because their successors have the same names.
  if (scope.resource.status?.['replaced'] === undefined)
    await scope.saveStatus({ replaced: { claimUid: claim?.metadata.uid, podUid: pod?.metadata.uid } });
  const replaced = scope.resource.status?.replaced;
  const oldClaim = claim?.metadata.uid === replaced?.claimUid ? claim : undefined;
  if (oldClaim !== undefined && !isDeleting(oldClaim)) {
    // The annotation keeps the deletion from being reported as a risk.
    const metadata = { uid: oldClaim.metadata.uid, annotations: { [RELEASE_ANNOTATION]: 'true' } };
    await scope.writer.delete(await scope.writer.patch(oldClaim, { metadata }));
    await scope.event('Normal', 'Deleted', `Deleted PersistentVolumeClaim ${oldClaim.metadata.name}`);
  }
  // Any scheduled pod of this name keeps the old claim from going.
  const holdsClaim = oldClaim !== undefined && pod !== undefined && isScheduled(pod);
  if (pod === undefined || !(holdsClaim || pod.metadata.uid === replaced?.podUid))
    return `Waiting for pod ${name} to start with an empty volume`;
  const remaining = Date.parse(pod.metadata.deletionTimestamp ?? '') - Date.now();
  if (remaining < -FORCE_AFTER) await scope.writer.delete(pod, 'Background', 0);
  else if (!isDeleting(pod) || remaining > GRACE_SECONDS * SECOND)
    await scope.writer.delete(pod, 'Background', GRACE_SECONDS);
  return `Deleting pod ${name} and its volume`;
}
