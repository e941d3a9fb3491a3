/** The backups that a recovery window needs. */
import { DAY, type Millis } from '../../../../../base/units.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import { backupState, isContinuous } from '../state.ts';
import type { BackupRequest } from '../types.ts';
import { backupsOf, completedBackups, hasArchive } from './backups.ts';
import { isSound, provenTimesOf } from './proofs.ts';
import { timeOf } from './restorePoints.ts';

/** A pause between two backups up to this length always counts in full. */
const USUAL_PAUSE: Millis = 2 * DAY;

/** The parts of a Backup on which its expiry depends. */
export interface Dated {
  readonly spec: Pick<BackupRequest['spec'], 'schedule' | 'expireAfter'>;
  readonly status: BackupRequest['status'];
}

/**
 * For each of these ascending times of backups, the first later one that shows it to be older than the window; undefined if none
 * does. A clock that has jumped leaves one long pause, so the longest counts only as much as the second longest.
 */
export function confirmingTimes(times: readonly Millis[], window: Millis): readonly (Millis | undefined)[] {
  const longPauses = times
    .map((end, index) => ({ index, length: end - (times[index - 1] ?? end) }))
    .filter(({ length }) => length > USUAL_PAUSE)
    .sort((a, b) => b.length - a.length);
  const ageOf = (first: number, last: number): Millis => {
    const [longest = USUAL_PAUSE, secondLongest = USUAL_PAUSE] = longPauses.flatMap(({ index, length }) =>
      first < index && index <= last ? length : [],
    );
    return times[last]! - times[first]! - longest + secondLongest;
  };
  let later = 0;
  return times.map((_, index) => {
    while (later < times.length && (later <= index || ageOf(index, later) <= window)) later++;
    return times[later];
  });
}

/**
 * The newest of the `bases` that is older than the window, both by the clock and by the later backups; 0 if none is. A night with
 * a proof in place of a snapshot, at one of the `proven` times, counts like a backup.
 */
function baseTime(bases: readonly Millis[], proven: readonly Millis[], window: Millis, now: Millis): Millis {
  const times = [...bases, ...proven].sort((a, b) => a - b);
  const confirming = confirmingTimes(times, window);
  const isOld = (time: Millis, index: number): boolean =>
    confirming[index] !== undefined && now - time > window;
  return times.findLast((time, index) => isOld(time, index) && bases.includes(time)) ?? 0;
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
export function withoutCovered<T extends Dated>(backups: readonly T[]): readonly T[] {
  const needed: T[] = [];
  let coveredUntil = 0;
  for (const backup of backups) {
    const { spec, status } = backup;
    if (spec.schedule === undefined && timeOf(status.restoreTo) < coveredUntil) continue;
    needed.push(backup);
    // A range outside the archive can stop growing without a reason, so it covers nothing.
    if (isSound(status) && status.continuous) coveredUntil = timeOf(status.restorableUntil);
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
  const proven = confirmed.flatMap(({ status }) => provenTimesOf(status));
  const start = isContinuous(input)
    ? baseTime(times, proven, window, input.now)
    : startOfRemoved(input, confirmed, window);
  const candidates = completedBackups(input).filter(
    (backup) => isBase(backup) && timeOf(backup.status.restoreTo) >= start,
  );
  return { start, needed: withoutCovered(candidates) };
}
