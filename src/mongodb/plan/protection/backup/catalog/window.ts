/** The backups that a recovery window needs. */
import { DAY, type Millis } from '../../../../../base/units.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import { isContinuous } from '../policy.ts';
import { backupState } from '../state.ts';
import type { BackupRequest } from '../types.ts';
import { backupsOf, hasArchive, storedBackups, timeOf } from './backups.ts';

const USUAL_PAUSE: Millis = 2 * DAY;

/**
 * The newest of these ascending times that is a window old, both by the clock and by the later backups. A clock that has jumped
 * leaves one long pause between backups, so the longest counts only as much as the second longest.
 */
function baseTime(times: readonly Millis[], window: Millis, now: Millis): Millis {
  const pauses = times.slice(1).map((time, i) => time - (times[i] ?? time));
  let [age, longest, second] = [0, USUAL_PAUSE, USUAL_PAUSE];
  const index = pauses.findLastIndex((pause, i) => {
    [age, longest, second] = [
      age + pause,
      Math.max(longest, pause),
      Math.max(second, Math.min(longest, pause)),
    ];
    return Math.min(age - longest + second, now - (times[i] ?? now)) > window;
  });
  return times[index] ?? 0;
}

/** The snapshots expire together, once another backup is a window later than their last restorable time. */
function startOfRemoved(input: PlannerInput, confirmed: readonly BackupRequest[], window: Millis): Millis {
  const newest = timeOf(confirmed.findLast((backup) => !hasArchive(backup))?.status.restoreTo);
  const ends = backupsOf(input)
    .filter(hasArchive)
    .map(({ status }) => timeOf(status.restorableUntil ?? status.restoreTo));
  return Math.max(...ends) + window < Math.min(newest, input.now) ? newest : 0;
}

export interface RecoveryWindow {
  /** The time of the backup that precedes the window; 0 if none does. */
  readonly start: Millis;
  readonly needed: readonly BackupRequest[];
}

/** Undefined if the database never had a window. A removed window still applies to the snapshots that were taken under it. */
export function recoveryWindow(
  input: PlannerInput,
  confirmed: readonly BackupRequest[],
): RecoveryWindow | undefined {
  const window = input.desired.backup?.continuous?.window ?? backupState(input.state).archive?.window;
  if (window === undefined) return undefined;
  const isBase = (backup: BackupRequest): boolean =>
    hasArchive(backup) || (isContinuous(input) && backup.status.restorableUntil !== undefined);
  // A backup on demand may be deleted at any time.
  const times = confirmed
    .filter((backup) => backup.spec.schedule !== undefined && isBase(backup))
    .map(({ status }) => timeOf(status.restoreTo));
  const start = isContinuous(input)
    ? baseTime(times, window, input.now)
    : startOfRemoved(input, confirmed, window);
  let covered = 0;
  const needed = storedBackups(input).filter((backup) => {
    const { spec, status } = backup;
    const from = timeOf(status.restoreTo);
    if (from < start || !isBase(backup) || (spec.schedule === undefined && from < covered)) return false;
    // The range of one of PBM's backups stops growing without a reason.
    if (status.problem === undefined && hasArchive(backup)) covered = timeOf(status.restorableUntil);
    return true;
  });
  return { start, needed };
}
