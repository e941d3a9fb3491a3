/** Snapshots without PBM and, with a recovery window, the oplog archive that continues them. */
import { HOUR, type Millis } from '../../../../../base/units.ts';
import { archiveFields } from '../../../../../protocol/archive.ts';
import { hasBackupMember, hasTakenOver, isBackupsOnly } from '../../../core/activity/adoption.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import type { ProblemDraft } from '../../../core/problems.ts';
import { primaryObstacle, starting, takeoverObstacle } from '../agents.ts';
import {
  BASE_RETRY,
  isSnapshot,
  storageNameOf,
  storageObstacle,
  succeededStatus,
  unfinishedBackups,
  waitedFor,
} from '../catalog/backups.ts';
import { isComparing } from '../catalog/outdatedData.ts';
import { destinationFor } from '../destinations.ts';
import type { BackupMethod } from '../method.ts';
import { prefersSnapshots, SNAPSHOT_PATIENCE } from '../snapshots/snapshots.ts';
import { backupState, isContinuous, savesOplogWithPbm } from '../state.ts';
import type { BackupRequest } from '../types.ts';
import { archiveObstacle, archiveTargets, isArchiving, mainLocation, reportedArchive } from './archive.ts';
import { archivedRangeEnd, archiveRange } from './archiveRange.ts';

const LONGEST_RETRY: Millis = 4 * HOUR;

/** The delay doubles with each attempt. */
function nextBaseType(input: PlannerInput, storage: string): 'snapshot' | null {
  const { base, idleSince } = backupState(input.state);
  const delay = Math.min((2 ** (base?.attempts ?? 0) - 1) * BASE_RETRY, LONGEST_RETRY);
  const isQueued = unfinishedBackups(input).some(
    (backup) => isSnapshot(backup) && storageNameOf(input, backup) === storage,
  );
  return input.now >= idleSince + delay && !isQueued && prefersSnapshots(input) ? 'snapshot' : null;
}

/** The archive must begin before the snapshot that it is to continue. If it does not, a snapshot alone is better than none. */
function archiveWait(input: PlannerInput, backup: BackupRequest): ProblemDraft | null {
  if (!isContinuous(input) || waitedFor(input, backup) > SNAPSHOT_PATIENCE) return null;
  const destination = destinationFor(input, storageNameOf(input, backup));
  if (reportedArchive(input, mainLocation(destination)) === undefined) return archiveObstacle(destination);
  // A snapshot of outdated data would become the newest backup of its directory.
  return isComparing(input) ? starting('the members are being compared with the storage') : null;
}

export const ARCHIVE: BackupMethod = {
  mayRun: (input) =>
    input.desired.backup !== undefined &&
    !savesOplogWithPbm(input) &&
    (hasTakenOver(input.state) || hasBackupMember(input.state)),
  goal(input, view) {
    const sole = isBackupsOnly(input.state) && ({ soleUploader: true } as const);
    return archiveFields(archiveTargets(input, view).map((target) => ({ ...target, ...sole })));
  },
  followsGoal: (_, view, goal) => goal.archive !== undefined || !isArchiving(view),
  agentObstacle: (input) => takeoverObstacle(input) ?? primaryObstacle(input),
  storageObstacle,
  backupWait: archiveWait,
  nextBaseType,
  // Only a snapshot can be the base of the archive, so the attempts never end.
  baseAttempts: Number.POSITIVE_INFINITY,
  savesOplog: (input) => archiveObstacle(input) === null,
  rangeEnd: archivedRangeEnd,
  // A listing has the archive's ranges only if it found a base snapshot.
  listedRangeEnd: (folder, backup) =>
    folder.archiveRanges === undefined ? {} : archiveRange(folder, succeededStatus(backup)),
};
