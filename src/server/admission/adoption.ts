/** Deleting a half-adopted database gives its replica set back, which must be possible. */

import { BelayError } from '../../base/error.ts';
import type { StoredObject } from '../../engine/store.ts';
import { isKind } from '../../engine/store.ts';
import { adoptionObstacle } from '../../mongodb/plan/core/activity/adoption.ts';
import { abortRefusal } from '../../mongodb/plan/external/adoption/operations.ts';
import { sharesReplicaSet } from '../../mongodb/plan/external/adoption/state.ts';
import type { ApiDeps } from '../deps.ts';
import { sceneOf } from './operationDocuments.ts';

export async function refuseStrandingDeletion(
  deps: ApiDeps,
  object: StoredObject,
  keepVolumes: boolean,
): Promise<void> {
  if (!isKind(object, 'MongoDB')) return;
  const { metadata, spec } = object;
  if (metadata.deletionTimestamp !== null || !('adoption' in spec)) return;
  const scene = await sceneOf(deps, object);
  if (!sharesReplicaSet(scene.state)) return;
  const refusal = keepVolumes ? adoptionObstacle(scene.state, scene.desired) : abortRefusal(scene);
  const verb = keepVolumes ? 'suspended' : 'deleted, which would abort its adoption';
  if (refusal !== null)
    throw new BelayError('Refused', `${metadata.name} cannot be ${verb}: ${refusal}`, { retry: 'never' });
}
