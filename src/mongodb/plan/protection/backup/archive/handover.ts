/** Keeps an earlier storage, a leaving member or a removed shard until the restorable range no longer needs its oplog. */

import { MINUTE, type Millis } from '../../../../../base/units.ts';
import { isOnLostHost } from '../../../core/damage.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import {
  awaitsBaseCheck,
  baseBackups,
  hasBase,
  startingPoints,
  storageOf,
  wasChecked,
} from '../catalog/backups.ts';
import { rangeEndOf } from '../catalog/ranges.ts';
import { timeOf, withRange } from '../catalog/restorePoints.ts';
import { reachOf } from '../catalog/selection.ts';
import { destinationsOf } from '../destinations.ts';
import { backupState } from '../state.ts';
import type { ArchiveState, ArchiveTarget, BackupRequest, RemovedShard } from '../types.ts';
import { archiveLag, destinationLocations, failureIn, lagLimit } from './archive.ts';
import { continuedLag, continuedSnapshots, locationOf } from './coverage.ts';

/** How long a removed shard may fail to upload while the other replica sets succeed. */
const REMOVED_SHARD_LIMIT: Millis = 15 * MINUTE;

const rangeReach = (input: PlannerInput, snapshot: BackupRequest): Millis =>
  reachOf({ ...snapshot, status: withRange(snapshot.status, rangeEndOf(input, snapshot)) });

/** A snapshot on the main storage that a check has found, and that its archive continues. */
const provenBase = (input: PlannerInput): BackupRequest | undefined =>
  baseBackups(input).find((backup) => {
    const { restorableUntil, latest, rangeEndReason } = rangeEndOf(input, backup);
    const isContinued = (restorableUntil ?? latest) !== undefined && rangeEndReason === undefined;
    return isContinued && backup.status.problem === undefined && wasChecked(input, backup);
  });

/** An earlier storage is needed until its range reaches the base on the main storage, unless it has stopped advancing. */
function isNeeded(input: PlannerInput, { storage, location }: ArchiveTarget): boolean {
  const { task } = backupState(input.state).job ?? {};
  if (task?.kind === 'backup' && task.storage === storage && task.snapshot?.source.continuous) return true;
  const snapshot = continuedSnapshots(input).find((each) => locationOf(input, each) === location);
  const isDestination = destinationLocations(input).includes(location);
  // A deletion waits for a range that has ended, because the storage's files may come back.
  if (snapshot === undefined) return input.desired.deleting?.awaitsArchive === true && isDestination;
  const base = provenBase(input);
  if (base === undefined || isDestination) return true;
  // A new copy may be this storage's successor.
  if (destinationsOf(input).some((each) => each.copy && (!hasBase(each) || awaitsBaseCheck(each))))
    return true;
  const end = rangeReach(input, snapshot);
  const hasStopped =
    archiveLag(input, location)?.code === 'ArchiveUploadFailing' || input.now - end > lagLimit(input);
  return end < timeOf(base.status.restoreTo) && !hasStopped;
}

/** The storage to archive to beside `targets`. After a second change, that is still the one with a snapshot. */
export function previousTarget(
  input: PlannerInput,
  targets: readonly (ArchiveTarget | undefined)[],
): ArchiveTarget | undefined {
  const known = backupState(input.state).archive;
  const needed = [known?.previous, known?.target, ...(known?.copies ?? [])]
    .filter((each) => each !== undefined)
    .filter(
      ({ storage, location }) =>
        targets.every((each) => each?.location !== location) &&
        storageOf(input, storage)?.location === location,
    )
    .filter((each) => isNeeded(input, each));
  return needed.find(({ storage }) => storageOf(input, storage)?.problem === null) ?? needed[0];
}

/** A member's oplog begins with its initial sync, so it cannot continue an archive that ends earlier. */
export function newMemberFields(input: PlannerInput): Pick<ArchiveState, 'newMembers'> {
  const { state, observed, now } = input;
  const known = backupState(state).archive?.newMembers;
  const joined = state.members.flatMap(({ name, caughtUpSince }): [string, Millis][] => {
    const since = known?.[name] ?? caughtUpSince;
    // In a preview, a member catches up after the observation, and the archive never advances.
    return since !== null && (known?.[name] !== undefined || since < observed.at)
      ? [[name, Math.min(since, now)]]
      : [];
  });
  const ends =
    joined.length === 0 ? [] : continuedSnapshots(input).map((snapshot) => rangeReach(input, snapshot));
  const unarchived = ends.length === 0 ? [] : joined.filter(([, since]) => Math.max(...ends) < since);
  return unarchived.length === 0 ? {} : { newMembers: Object.fromEntries(unarchived) };
}

/** The config servers' archive ends the range at the removal, once the archives of all shards have reached that time. */
function hasOplogToArchive(
  input: PlannerInput,
  { name, othersFollowSince = input.now }: RemovedShard,
): boolean {
  const { state, observed, now } = input;
  const canUpload = state.retired?.some(
    (member) => member.replicaSet === name && member.serviceId !== null && !isOnLostHost(observed, member),
  );
  if (!canUpload || now - othersFollowSince > REMOVED_SHARD_LIMIT) return false;
  const withShard = startingPoints(input).filter(({ status }) => status.replicaSets?.includes(name));
  return continuedSnapshots(input, withShard).length > 0;
}

/** What the removal of a shard reads about the archive. */
export function shardRemovalFields(input: PlannerInput): Pick<ArchiveState, 'behind' | 'removedShards'> {
  const { state, now } = input;
  if (state.drainingShards === undefined) return {};
  const othersFollow = destinationLocations(input).some((location) => archiveLag(input, location) === null);
  const removedShards = (backupState(state).archive?.removedShards ?? [])
    .map(({ name, othersFollowSince = now }) => ({ name, ...(othersFollow && { othersFollowSince }) }))
    .filter((shard) => hasOplogToArchive(input, shard));
  // A preview runs ahead of the reports, and restarts members without predicting their archivers.
  const behind = failureIn(continuedLag({ ...input, now: input.observed.at }))?.message;
  return { ...(behind && { behind }), ...(removedShards.length > 0 && { removedShards }) };
}
