/** The backups that a recovery window needs. */
import { DAY, type Millis } from '../../../../../base/units.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import { backupState, isContinuous } from '../state.ts';
import type { BackupRequest } from '../types.ts';
import { backupsOf, completedBackups, hasArchive } from './backups.ts';
import { hasFailedProof } from './proofs.ts';
import { timeOf } from './restorePoints.ts';

/** A pause between two backups up to this length always counts in full. */
const USUAL_PAUSE: Millis = 2 * DAY;

/** A summary of the pauses between consecutive backups. */
interface Pauses {
  readonly sum: Millis;
  readonly longest: Millis;
  readonly secondLongest: Millis;
}

const NO_PAUSES: Pauses = { sum: 0, longest: USUAL_PAUSE, secondLongest: USUAL_PAUSE };

const withPause = ({ sum, longest, secondLongest }: Pauses, pause: Millis): Pauses => ({
  sum: sum + pause,
  longest: Math.max(longest, pause),
  secondLongest: Math.max(secondLongest, Math.min(longest, pause)),
});

/** The newest of these ascending times that is older than the window, both by the clock and by the later backups; 0 if none is. */
function baseTime(times: readonly Millis[], window: Millis, now: Millis): Millis {
  const [newest = 0, ...older] = times.toReversed();
  let laterTime = newest;
  let pauses = NO_PAUSES;
  for (const time of older) {
    pauses = withPause(pauses, laterTime - time);
    // A clock that has jumped leaves one long pause, so the longest counts only as much as the second longest.
    const ageByBackups = pauses.sum - pauses.longest + pauses.secondLongest;
    const ageByClock = now - time;
    if (ageByBackups > window && ageByClock > window) return time;
    laterTime = time;
  }
  return 0;
}

/** The start of a window that was removed. Its snapshots expire together, once another backup is a window later than their last restorable time. */
function startOfRemoved(input: PlannerInput, confirmed: readonly BackupRequest[], window: Millis): Millis {
  const newest = timeOf(confirmed.findLast((backup) => !hasArchive(backup))?.status.restoreTo);
  const ends = backupsOf(input)
    .filter(hasArchive)
    .map(({ status }) => timeOf(status.restorableUntil ?? status.restoreTo));
  // An incomplete listing shortens the ranges.
  const stops = Object.values(backupState(input.state).archive?.pruned ?? {}).map(({ leftAt = 0 }) => leftAt);
  return Math.max(...ends, ...stops) + window < Math.min(newest, input.now) ? newest : 0;
}

/** Leaves out each backup on demand that lies within the range of an earlier snapshot. */
function withoutCovered(backups: readonly BackupRequest[]): readonly BackupRequest[] {
  const needed: BackupRequest[] = [];
  let coveredUntil = 0;
  for (const backup of backups) {
    const { spec, status } = backup;
    if (spec.schedule === undefined && timeOf(status.restoreTo) < coveredUntil) continue;
    needed.push(backup);
    const isSound = status.state === 'Succeeded' && status.problem === undefined && !hasFailedProof(status);
    // A range outside the archive can stop growing without a reason, so it covers nothing.
    if (isSound && hasArchive(backup)) coveredUntil = timeOf(status.restorableUntil);
  }
  return needed;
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
  const candidates = completedBackups(input).filter(
    (backup) => isBase(backup) && timeOf(backup.status.restoreTo) >= start,
  );
  return { start, needed: withoutCovered(candidates) };
}
