import { equalValues } from '../../base/equal.ts';
import type { Problem } from '../../base/error.ts';
import { isKind, type StoredObject } from '../../engine/store.ts';
import { isWatched } from '../../model/kinds/watch.ts';
import { retentionLoss } from '../../mongodb/plan/preview/retention.ts';
import { desiredFrom } from '../../mongodb/plan/spec/desired.ts';
import type { ApiDeps } from '../deps.ts';
import { sceneOf } from './scene.ts';

/** The backups and restorable times that replacing `current` with `next` deletes. */
export async function deletedByChange(
  deps: ApiDeps,
  current: StoredObject | null,
  next: StoredObject | null,
): Promise<string | undefined> {
  if (!isKind(current, 'MongoDB') || !isKind(next, 'MongoDB') || isWatched(current)) return undefined;
  if (equalValues(current.spec.backup, next.spec.backup)) return undefined;
  return retentionLoss(await sceneOf(deps, current), desiredFrom(next));
}

export const deletionWarnings = (deletes: string | undefined): readonly Problem[] =>
  deletes === undefined
    ? []
    : [{ path: 'spec.backup', message: `this change permanently deletes ${deletes}` }];
