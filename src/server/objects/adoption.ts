/** Admission of a database that adopts a replica set. */

import { refused } from '../../base/error.ts';
import { isKind, type StoredObject } from '../../engine/store.ts';
import type { BelayObject, Warning } from '../../model/index.ts';
import { isBackupsOnlySpec } from '../../model/kinds/backupsOnly.ts';
import { isWatched } from '../../model/kinds/watch.ts';
import { adoptionObstacle } from '../../mongodb/plan/core/activity/adoption.ts';
import type { ProblemDraft } from '../../mongodb/plan/core/problems.ts';
import { abortRefusal } from '../../mongodb/plan/external/adoption/operations.ts';
import { sharesReplicaSet } from '../../mongodb/plan/external/adoption/state.ts';
import { OPLOG_HISTORY } from '../../mongodb/plan/external/adoption/status.ts';
import type { ApiDeps } from '../deps.ts';
import { sceneOf } from './scene.ts';

export const asAdoptionWarning = ({ message, remedies = [] }: ProblemDraft): Warning => ({
  path: 'spec.adoption',
  message: `${message}; ${remedies.map(({ description }) => description).join(', or ')}`,
});

/** Not stored, because it ends with the takeover. */
export function oplogWindowWarnings(
  { kind, spec }: BelayObject,
  current: StoredObject | null,
): readonly Warning[] {
  const adoption = kind === 'MongoDB' && spec.type === 'ReplicaSet' ? spec.adoption : undefined;
  const starts =
    adoption !== undefined &&
    !adoption.backupsOnly &&
    !adoption.standalone &&
    (current === null || isWatched(current) || isBackupsOnlySpec(current.spec));
  return starts && adoption.minOplogWindow === undefined ? [asAdoptionWarning(OPLOG_HISTORY)] : [];
}

/** Deleting a half-adopted database gives its replica set back, which must be possible. */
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
  if (refusal !== null) throw refused(`${metadata.name} cannot be ${verb}: ${refusal}`);
}
