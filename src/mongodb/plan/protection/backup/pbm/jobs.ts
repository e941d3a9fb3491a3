/** Chooses, guards and ends PBM's jobs. */
import { MINUTE, type Millis } from '../../../../../base/units.ts';
import type { BackupInfo } from '../../../../../protocol/backupInfo.ts';
import type { BackupJobReport } from '../../../../../protocol/backups.ts';
import type { StepOf } from '../../../core/decisions.ts';
import { type Refusal, refuse } from '../../../core/guard.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import { withFailure, withoutRetry } from '../../../core/state.ts';
import { FAILED_JOB, type JOB_STEP } from '../../../core/stepNames.ts';
import type { State } from '../../../core/types.ts';
import {
  backupsOf,
  isEarlier,
  isSnapshot,
  isUnfinished,
  storageNameOf,
  storageObstacle,
  storageOf,
} from '../catalog/backups.ts';
import { timeOf } from '../catalog/restorePoints.ts';
import { oldestBase, safeguardsOf } from '../catalog/retention.ts';
import { databaseObstacle } from '../queue.ts';
import {
  backupState,
  isContinuous,
  policyOf,
  savesOplogWithPbm,
  withBackup,
  withUsedStorage,
} from '../state.ts';
import type { BackupRequest, FailedDeletion, JobTask, QueuedBackup } from '../types.ts';
import { inventoryOf, usesPbm } from './agents.ts';
import {
  bypassesPbm,
  configObstacle,
  configTask,
  failureOf,
  isRepeatedRepair,
  pbmStorageRefusal,
  pbmTaskTarget,
  profileTask,
} from './config.ts';
import { configRevision, keyFileWait, pbmStorage } from './keys.ts';
import { PBM } from './method.ts';
import type { PbmTask } from './types.ts';

/** The parts of a sharded snapshot end before its time. Without their oplog, a restore must download the oplog's file. */
function firstNeededOplog({ status: { restoreTo, startedAt, snapshot } }: BackupRequest): Millis {
  return snapshot?.parts ? Math.min(timeOf(restoreTo), timeOf(startedAt) - MINUTE) : timeOf(restoreTo);
}

export function oplogPruning(input: PlannerInput): PbmTask | null {
  if (isContinuous(input)) return null;
  const oldest = oldestBase(input, safeguardsOf(input));
  const olderThan = oldest === undefined ? 0 : firstNeededOplog(oldest);
  const first = inventoryOf(input)?.pitr.ranges[0];
  if (first === undefined || olderThan <= backupState(input.state).oplogPrunedTo) return null;
  // The oplog begins with the writes made during its base backup.
  if (first.start >= timeOf(oldest?.status.startedAt) - 1000) return null;
  if (backupsOf(input).some(({ deleting, neededBy }) => deleting && neededBy !== null)) return null;
  if (oldest === undefined || !isSnapshot(oldest)) return { kind: 'deletePitr', olderThan };
  return { kind: 'deletePitr', olderThan, snapshot: true };
}

const isDeletable = ({ deleting, neededBy, status }: BackupRequest): boolean =>
  deleting && neededBy === null && !isUnfinished(status);

/** Null if PBM does not list the backup. */
function deletionTask(input: PlannerInput, { status }: BackupRequest): PbmTask | null {
  const listed = inventoryOf(input)?.backups.find(({ name }) => name === status.pbmName);
  return listed === undefined ? null : { kind: 'deleteBackup', name: listed.name };
}

/** In order of precedence. Nothing is written or deleted until PBM points at the database's own folder. */
export function pbmTasks(input: PlannerInput, queued: readonly QueuedBackup[]): readonly (JobTask | null)[] {
  const mainStorage = pbmStorage(input) ?? '';
  if (databaseObstacle(input, PBM) ?? storageObstacle(input, mainStorage) ?? pbmStorageRefusal(input))
    return [];
  const config = configTask(input);
  if (config !== null) return isRepeatedRepair(input, config) ? [] : [config];
  const afterProfile = (backup: BackupRequest, task: JobTask | null): JobTask | null => {
    const storage = storageNameOf(input, backup);
    const obstacle = storageObstacle(input, storage) ?? keyFileWait(input, storage);
    return obstacle === null ? (profileTask(input, storage) ?? task) : null;
  };
  const backups = queued.map(({ backup, task }) => afterProfile(backup, task));
  const deletions = backupsOf(input)
    .filter(isDeletable)
    .map((backup) => {
      const task = deletionTask(input, backup);
      return task && afterProfile(backup, task);
    });
  // A member may still report the inventory of a PBM that has stopped, and a job for that PBM would hold up the backups.
  const cleanup = usesPbm(input) ? [...deletions, oplogPruning(input)] : [];
  // Deletions go first, so that a busy schedule cannot fill the storage, unless they keep failing.
  return input.state.retries.some(({ action }) => action === FAILED_JOB)
    ? [...backups, ...cleanup]
    : [...cleanup, ...backups];
}

function guardJob({ task }: StepOf<typeof JOB_STEP>, input: PlannerInput): Refusal | null {
  if (task.kind === 'configure' || task.kind === 'removeProfile') return null;
  if (
    task.kind === 'backup' &&
    task.snapshot !== undefined &&
    (!savesOplogWithPbm(input) || task.profile || task.snapshot.source.continuous)
  )
    return null;
  const own = storageOf(input, pbmStorage(input));
  if (own === undefined || inventoryOf(input)?.storage !== own.location)
    return refuse('Stale', 'the PBM config is not confirmed');
  if (task.kind === 'deletePitr') {
    const allowed = oplogPruning(input);
    return allowed?.kind === 'deletePitr' && allowed.olderThan >= task.olderThan
      ? null
      : refuse('Stale', 'the oplog is still needed');
  }
  const needed =
    task.kind === 'deleteBackup' &&
    backupsOf(input).some(({ status, neededBy }) => status.pbmName === task.name && neededBy !== null);
  return needed ? refuse('Stale', `a restore needs backup ${task.name}`) : null;
}

/** PBM writes a file to each storage that it is given. */
function withInitializedStorage(state: State, task: PbmTask): State {
  if (task.kind === 'configure') return withUsedStorage(state, task.config.storage);
  return task.kind === 'addProfile' ? withUsedStorage(state, task.name) : state;
}

function endTask(
  idle: State,
  task: PbmTask,
  report: Pick<BackupJobReport, 'state' | 'message'>,
  now: Millis,
): State {
  // A cancelled job may have written its file. A storage that has only failed must not block the database's deletion.
  const before = report.state === 'failed' ? idle : withInitializedStorage(idle, task);
  if (report.state !== 'succeeded') {
    // A failed job may have changed the config all the same.
    const unsure = task.kind === 'configure' ? withBackup(before, { applied: null }) : before;
    return withFailure(unsure, FAILED_JOB, pbmTaskTarget(task), 'PbmJobFailed', report.message, now);
  }
  const state = withoutRetry(before, FAILED_JOB, pbmTaskTarget(task));
  switch (task.kind) {
    case 'configure':
      return withBackup(state, { applied: { config: task.config, at: now } });
    case 'addProfile':
      return withBackup(state, {
        profiles: { ...backupState(state).profiles, [task.name]: configRevision(task) },
      });
    case 'deletePitr':
      return withBackup(state, { oplogPrunedTo: task.olderThan });
    default:
      return state;
  }
}

/** Why the files of a deleted Backup must wait for PBM's own deletion; null if they need not. */
function deletionWait(input: PlannerInput, backup: BackupRequest): string | null {
  if (isSnapshot(backup) || isEarlier(input, backup) || bypassesPbm(input, backup) || !usesPbm(input))
    return null;
  if (backup.status.pbmName === undefined || input.desired.backup === undefined || input.state.suspended)
    return null;
  const obstacle = databaseObstacle(input) ?? configObstacle(input, pbmStorage(input) ?? '');
  const task = deletionTask(input, backup);
  if (obstacle !== null || task === null) return obstacle?.message ?? null;
  return (
    configObstacle(input, storageNameOf(input, backup))?.message ?? failureOf(input, task) ?? 'queued in PBM'
  );
}

export function failedPbmDeletions(input: PlannerInput): readonly FailedDeletion[] {
  const failed = (
    task: PbmTask | null,
    subject: Omit<FailedDeletion, 'error'>,
  ): readonly FailedDeletion[] => {
    const error = task && failureOf(input, task);
    return error ? [{ ...subject, error }] : [];
  };
  if (input.state.retries.length === 0) return [];
  return [
    ...backupsOf(input)
      .filter(isDeletable)
      .flatMap((backup) =>
        failed(deletionTask(input, backup), { storage: storageNameOf(input, backup), backup: backup.name }),
      ),
    ...failed(oplogPruning(input), { storage: policyOf(input)?.storage ?? '' }),
  ];
}

export const PBM_JOBS = {
  target: pbmTaskTarget,
  guard: guardJob,
  end: endTask,
  deletionWait,
  listedBackups: (input: PlannerInput): readonly BackupInfo[] => inventoryOf(input)?.backups ?? [],
};
