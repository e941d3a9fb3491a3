/** Chooses where the members archive. After the recovery window is removed, they continue until the next method has a base backup. */

import type { PlannerInput } from '../../../core/planner.ts';
import type { State } from '../../../core/types.ts';
import { backupsOf, baseBackups, hasArchive, storageObstacle, storageOf } from '../catalog/backups.ts';
import { rangeEndOf } from '../catalog/ranges.ts';
import { isContinuous } from '../policy.ts';
import { backupState, withBackup } from '../state.ts';
import type { ArchiveState, ArchiveTarget } from '../types.ts';
import { isArchivedTo } from './archive.ts';
import { newMemberFields, previousTarget, shardRemovalFields } from './handover.ts';
import { lastUploadFields } from './lastUpload.ts';
import { archivePruning } from './retention.ts';

/** A storage that fails its check leaves the members with the target that they have. */
function targetOf(input: PlannerInput, known: ArchiveTarget | undefined): ArchiveTarget | undefined {
  const policy = input.desired.backup;
  const current = known && storageOf(input, known.storage)?.location === known.location ? known : undefined;
  if (policy?.continuous === undefined) {
    const continued = (): boolean =>
      baseBackups(input).some((base) => rangeEndOf(input, base).restorableUntil);
    return current && policy?.pitr && !continued() ? current : undefined;
  }
  return checkedTarget(input, policy.storage) ?? current;
}

/** Undefined unless the storage passes its check and has a password. */
function checkedTarget(input: PlannerInput, name: string): ArchiveTarget | undefined {
  const storage = storageOf(input, name);
  const interval = input.desired.backup?.continuous?.interval;
  if (!storage?.passwordRevision || interval === undefined || storageObstacle(input, name) !== null)
    return undefined;
  const revision = `${storage.revision}/${storage.passwordRevision}`;
  return { storage: name, location: storage.location, revision, interval };
}

/** Adds a new target, and forgets a storage that the database has left once all of its oplog has expired. */
function prunedArchives(input: PlannerInput, target: ArchiveTarget | undefined): ArchiveState['pruned'] {
  const known = backupState(input.state).archive?.pruned;
  const all: ArchiveState['pruned'] = {
    ...(target && { [target.storage]: { before: 0, done: true } }),
    ...known,
  };
  const entries = Object.entries(all).flatMap(([storage, { leftAt = input.now, ...pruned }]) => {
    if (isArchivedTo(input, storageOf(input, storage)?.location)) return [[storage, pruned]];
    const hasBackups = backupsOf(input).some(({ status }) => status.storage === storage);
    return pruned.done && pruned.before > leftAt && !hasBackups ? [] : [[storage, { ...pruned, leftAt }]];
  });
  return Object.fromEntries(entries);
}

export function updateArchive(input: PlannerInput): State {
  const { state, desired } = input;
  const { archive, used } = backupState(state);
  const window = desired.backup?.continuous?.window ?? archive?.window;
  if (window === undefined) return state;
  const lastUpload = lastUploadFields(input);
  const isStopping = desired.deleting !== null || lastUpload.stoppingSince !== undefined;
  const target = isStopping ? undefined : targetOf(input, archive?.target);
  const obsolete = !isContinuous(input) && target === undefined && !backupsOf(input).some(hasArchive);
  if (obsolete && archivePruning(input).length === 0) {
    const { archive: _, ...backup } = backupState(state);
    return { ...state, backup };
  }
  const previous = isContinuous(input) || target ? previousTarget(input, target) : undefined;
  return withBackup(state, {
    archive: {
      window,
      pruned: prunedArchives(input, target),
      ...(target && { target }),
      ...(previous && { previous: checkedTarget(input, previous.storage) ?? previous }),
      ...lastUpload,
      ...newMemberFields(input),
      ...shardRemovalFields(input),
    },
    ...(target && !used.includes(target.storage) && { used: [...used, target.storage] }),
  });
}
