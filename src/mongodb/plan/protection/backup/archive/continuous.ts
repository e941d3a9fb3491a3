/** Chooses where the members archive, and follows their last upload before a suspension or a deletion. After the recovery
 * window is removed, they continue until the next method has a base backup. */

import type { Millis } from '../../../../../base/units.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import type { State } from '../../../core/types.ts';
import { backupsOf, baseBackups, hasArchive, storageObstacle, storageOf } from '../catalog/backups.ts';
import { rangeEndOf } from '../catalog/ranges.ts';
import { copiesOf, destinationsOf } from '../destinations.ts';
import { backupState, isContinuous, withBackup } from '../state.ts';
import type { ArchiveState, ArchiveTarget } from '../types.ts';
import {
  hasUploadedLastWrites,
  isArchivedTo,
  isArchiving,
  LAST_UPLOAD_LIMIT,
  lastUploaders,
} from './archive.ts';
import { continuedLag, continuedSnapshots, locationOf } from './coverage.ts';
import { newMemberFields, previousTarget, shardRemovalFields } from './handover.ts';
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

/** One for each destination. A storage that changes between the main storage and a copy keeps its target. */
function targetsOf(input: PlannerInput): readonly (ArchiveTarget | undefined)[] {
  const { target, copies = [] } = backupState(input.state).archive ?? {};
  const knownAs = (name: string | undefined): ArchiveTarget | undefined =>
    [target, ...copies].find((each) => each?.storage === name);
  const earlierMain = copiesOf(input).includes(target?.storage ?? '') ? undefined : target;
  return destinationsOf(input).map((each) =>
    targetOf(each, knownAs(each.desired.backup?.storage) ?? (each.copy ? undefined : earlierMain)),
  );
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

/** Adds the new targets, and forgets a storage that the database has left once all of its oplog has expired. */
function prunedArchives(input: PlannerInput, targets: readonly string[]): ArchiveState['pruned'] {
  const known = backupState(input.state).archive?.pruned;
  const all: ArchiveState['pruned'] = {
    ...Object.fromEntries(targets.map((storage) => [storage, { before: 0, done: true }])),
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
  const [target, ...others] = isStopping ? [] : targetsOf(input);
  const copies = others.filter((each) => each !== undefined);
  const storages = [target, ...copies].flatMap((each) => each?.storage ?? []);
  const obsolete = !isContinuous(input) && target === undefined && !backupsOf(input).some(hasArchive);
  if (obsolete && archivePruning(input).length === 0) {
    const { archive: _, ...backup } = backupState(state);
    return { ...state, backup };
  }
  const previous = isContinuous(input) || target ? previousTarget(input, [target, ...copies]) : undefined;
  return withBackup(state, {
    archive: {
      window,
      pruned: prunedArchives(input, storages),
      ...(target && { target }),
      ...(copies.length > 0 && { copies }),
      ...(previous && { previous: checkedTarget(input, previous.storage) ?? previous }),
      ...lastUpload,
      ...newMemberFields(input),
      ...shardRemovalFields(input),
    },
    used: [...new Set([...used, ...storages])],
  });
}

/** Since when the members have been uploading their last writes. They keep archiving while a suspension waits for other work. */
function stoppingSince({ desired, state, observed, all, now }: PlannerInput): Millis | undefined {
  const { archive, job } = backupState(state);
  const deleting = desired.deleting !== null;
  if (!deleting && !desired.suspend) return undefined;
  const waits = desired.paused || job !== null || state.restore?.active || observed.maintenance?.length;
  return archive?.stoppingSince ?? (all.some(isArchiving) && (deleting || !waits) ? now : undefined);
}

/** Pending from the start of the last upload until the members report it. A suspension keeps the result. */
function isLastUploadPending(input: PlannerInput): boolean {
  const { stoppingSince, lastUploadPending } = backupState(input.state).archive ?? {};
  if (stoppingSince === undefined) return true;
  return (
    lastUploadPending === true &&
    !continuedSnapshots(input).some((snapshot) => hasUploadedLastWrites(input, locationOf(input, snapshot)))
  );
}

/** The database has had a snapshot on a storage that gets its oplog. The range may have ended since the deletion was accepted. */
const hasHadBase = (input: PlannerInput): boolean =>
  backupsOf(input).some((backup) => hasArchive(backup) && isArchivedTo(input, locationOf(input, backup)));

/** From a last upload that has failed or that no member can make, until an archive continues a snapshot and follows the writes. */
function holdsDeletion(input: PlannerInput): boolean {
  const { desired, state, now } = input;
  // The owner's members keep the writes that a backups-only adoption has not archived.
  if (state.adoption?.backupsOnly !== undefined) return false;
  if (desired.deleting?.awaitsArchive !== true || !hasHadBase(input)) return false;
  const { holdsDeletion: held, stoppingSince } = backupState(state).archive ?? {};
  if (held) return continuedSnapshots(input).length === 0 || continuedLag(input) !== null;
  if (stoppingSince === undefined) return !input.all.some(isArchiving) && !state.suspended;
  const ended = Math.abs(now - stoppingSince) >= LAST_UPLOAD_LIMIT || !lastUploaders(input).some(isArchiving);
  return ended && isLastUploadPending(input);
}

/** Empty unless the members are stopping, or a deletion waits for the archive. */
function lastUploadFields(
  input: PlannerInput,
): Pick<ArchiveState, 'stoppingSince' | 'lastUploadPending' | 'holdsDeletion'> {
  if (holdsDeletion(input)) return { holdsDeletion: true };
  const since = stoppingSince(input);
  if (since === undefined) return {};
  return { stoppingSince: since, ...(isLastUploadPending(input) && { lastUploadPending: true }) };
}
