/** What the result of a restore says about its backup and the saved oplog. */

import { type Millis, SECOND } from '../../../../../base/units.ts';
import { RANGE_ENDS } from '../../../../../model/kinds/rangeEnd.ts';
import type { Restore } from '../../../../../model/kinds/restore.ts';
import type { RestoreCause } from '../../../../../model/kinds/restoreCause.ts';
import { copiesCollections } from '../../../../../model/kinds/restoreNames.ts';
import { translateReleased } from '../../../../../model/released/texts.ts';
import { UNKNOWN } from '../../../../../protocol/restoreCause.ts';
import type { ReplayLimit } from '../types.ts';
import { timeOf } from './restorePoints.ts';

export interface RestoreResult {
  readonly name: string;
  readonly spec: Pick<Restore['spec'], 'namespaces' | 'skipChecks' | 'restoreAs' | 'replace' | 'users'>;
  /** The restore's point in time; 0 without one. */
  readonly time: Millis;
  /** The time of the data in the restore's backup. */
  readonly restoreTo: Millis;
  readonly status: Partial<NonNullable<Restore['status']>>;
}

const secondBefore = (time: Millis): Millis => (Math.floor(time / SECOND) - 1) * SECOND;

/** The last time that may still restore, if the failure lies in the oplog after the backup. Otherwise null. */
function lastReplayable({ code, from }: RestoreCause, time: Millis, restoreTo: Millis): Millis | null {
  if (time === 0) return null;
  // The outcome of a sharded transaction can lie in damaged oplog after the target time.
  if (code === 'OplogDamaged') return Math.min(timeOf(from), secondBefore(time));
  const entry = timeOf(from) || time;
  return code === 'ReplayFailed' && entry >= restoreTo ? secondBefore(Math.min(entry, time)) : null;
}

/** Whether the backup itself made a restore to `time` fail. Its data is as of `restoreTo`. */
export const blamesBackup = (cause: RestoreCause, time: Millis, restoreTo: Millis): boolean =>
  cause.code === 'BackupUnusable' ||
  (cause.code === 'ReplayFailed' && lastReplayable(cause, time, restoreTo) === null);

/** A restore of collections reads only some files. It tries the whole snapshot before it fails on anything but their damage. */
const isFullTest = (spec: RestoreResult['spec']): boolean =>
  (spec.namespaces.length === 0 || copiesCollections(spec)) && !spec.skipChecks;

/** `next` is the best other backup. */
export function adviceAfter(
  { spec, status, time, restoreTo }: Omit<RestoreResult, 'name'>,
  next: string | undefined,
): string | null {
  if (status.state !== 'Failed') return null;
  const { cause = UNKNOWN } = status;
  if (cause.code === 'OplogDamaged' || cause.code === 'OplogMissing')
    return 'restore to an earlier time, or from a later backup';
  if (['Unrelated', 'RepositoryDamaged', 'TransformFailed'].includes(cause.code)) return null;
  if (cause.inSharedFiles)
    return 'other snapshots on this storage may need the same files. The next snapshot reads them all; then restore from a backup that is not marked Damaged';
  if (cause.code === 'Unknown' || !isFullTest(spec))
    return next ? `if it fails in this way again, restore from backup ${next}` : null;
  if (blamesBackup(cause, time, restoreTo))
    return next ? `restore from backup ${next} instead` : 'no other backup can replace this one';
  return `restore to an earlier time or without a time${next ? `, or try backup ${next}` : ''}`;
}

/** Kept in an annotation of the Backup, so that it outlives the Restores. Any change makes the storage check list the files. */
export interface RestoreMark {
  /** When the restore ended that last changed the mark. */
  readonly at: Millis;
  readonly failure?:
    | { readonly message: string; readonly time: Millis; readonly inSharedFiles?: true }
    | undefined;
  readonly replayLimit?: ReplayLimit | undefined;
  /** When a restore last found damage in files that other snapshots may share. */
  readonly damageFoundAt?: Millis | undefined;
}

const withLimit = (mark: RestoreMark, limit: ReplayLimit): RestoreMark =>
  mark.replayLimit && mark.replayLimit.until <= limit.until ? mark : { ...mark, replayLimit: limit };

/** The backup that a mark belongs to. */
export interface MarkedBackup {
  /** The second of its last oplog timestamp, which is not the time of day after a wrong clock. */
  readonly restoreTo: Millis;
  /** The archive continues it. */
  readonly continuous: boolean;
}

/** Ends the range at a damaged file of the saved oplog, unless the backup was taken after that file. */
function withDamagedOplog(mark: RestoreMark, backup: MarkedBackup, to: Millis, until: Millis): RestoreMark {
  if (backup.restoreTo > to) return mark;
  const message = backup.continuous ? RANGE_ENDS.SegmentLost : 'a chunk of the saved oplog is damaged';
  return withLimit(mark, { until, message, damagedUntil: to });
}

/** Records that the backup's own contents are bad. */
export const withFailure = (
  mark: RestoreMark,
  { inSharedFiles }: RestoreCause,
  message: string,
  time: Millis,
): RestoreMark => ({
  ...mark,
  failure: { message, time, ...(inSharedFiles && { inSharedFiles }) },
  damageFoundAt: mark.at,
});

/** A restore's result, and whether it used the backup that is marked or another one with the same saved oplog. */
export interface RelatedResult extends RestoreResult {
  readonly own: boolean;
}

/** Returns null if the result says nothing about the backup. */
function afterFailure(mark: RestoreMark, backup: MarkedBackup, restore: RelatedResult): RestoreMark | null {
  const { name, spec, time, restoreTo, status, own } = restore;
  const { cause = UNKNOWN } = status;
  const until = lastReplayable(cause, time, restoreTo);
  if (cause.code === 'OplogDamaged' && until !== null)
    return withDamagedOplog(mark, backup, timeOf(cause.to), until);
  if (!own) return null;
  // The listing finds missing files, and also notices when they are back.
  if (cause.code === 'OplogMissing') return mark;
  if (cause.code === 'RepositoryDamaged') return { ...mark, damageFoundAt: mark.at };
  if (!isFullTest(spec)) return null;
  const message = `restore ${name} failed: ${cause.message ?? status.message}`;
  if (blamesBackup(cause, time, restoreTo)) return withFailure(mark, cause, message, time);
  return until === null ? null : withLimit(mark, { until, message });
}

/** Removes what the restore has disproved. Returns null if that is nothing. */
function afterSuccess(mark: RestoreMark, restore: RelatedResult): RestoreMark | null {
  const { failure, replayLimit } = mark;
  const { spec, time, restoreTo, own } = restore;
  const readAll = isFullTest(spec) && !copiesCollections(spec);
  const backupWorks = own && readAll && failure !== undefined && time >= failure.time;
  const damagedUntil = replayLimit?.damagedUntil;
  const oplogWorks =
    damagedUntil !== undefined && restoreTo <= (replayLimit?.until ?? 0) && time > damagedUntil;
  if (!backupWorks && !oplogWorks) return null;
  return {
    ...mark,
    ...(backupWorks && { failure: undefined }),
    ...(oplogWorks && { replayLimit: undefined }),
  };
}

/** Applies the restores that have ended since the mark last changed. */
export function markAfter(
  before: RestoreMark | undefined,
  backup: MarkedBackup,
  restores: readonly RelatedResult[],
): RestoreMark | undefined {
  const finishedAt = ({ status }: RestoreResult): Millis => timeOf(status.finishedAt);
  const ended = restores.filter((restore) => finishedAt(restore) > (before?.at ?? 0));
  let mark = before;
  for (const restore of ended.sort((a, b) => finishedAt(a) - finishedAt(b))) {
    const dated = { ...mark, at: finishedAt(restore) };
    if (restore.status.state === 'Failed') mark = afterFailure(dated, backup, restore) ?? mark;
    if (restore.status.state === 'Succeeded') mark = afterSuccess(dated, restore) ?? mark;
  }
  return mark;
}

/**
 * Removes the damage that a restore has seen once the files have been read again, because its reads may have been wrong. Real damage
 * then has a mark on the storage. The segments of `oplogTimes` were read, and the first snapshot after any damage reads all packs.
 */
export function settledMark(
  mark: RestoreMark,
  oplogTimes: readonly Millis[],
  lastSnapshotAt: Millis,
): RestoreMark {
  const { failure, replayLimit, damageFoundAt = mark.at } = mark;
  return {
    ...mark,
    ...(failure?.inSharedFiles && lastSnapshotAt > damageFoundAt && { failure: undefined }),
    ...(oplogTimes.some((time) => time === replayLimit?.damagedUntil) && { replayLimit: undefined }),
  };
}

/** Belay 0.4.0 blamed a snapshot for the damage to a segment after it. Returns that damage, or null for another failure. */
export function misplacedBlame(message: string | undefined): RestoreCause | null {
  const { cause = UNKNOWN } = translateReleased<RestoreResult['status']>('failure', { message });
  return cause.code === 'OplogDamaged' || cause.code === 'OplogMissing' ? cause : null;
}

/** Moves such blame in a stored mark from the snapshot to its range. */
export function correctedMark(mark: RestoreMark, backup: MarkedBackup): RestoreMark {
  const cause = mark.damageFoundAt === undefined ? misplacedBlame(mark.failure?.message) : null;
  if (cause === null) return mark;
  const cleared = { ...mark, failure: undefined };
  return cause.code === 'OplogDamaged'
    ? withDamagedOplog(cleared, backup, timeOf(cause.to), timeOf(cause.from))
    : cleared;
}
