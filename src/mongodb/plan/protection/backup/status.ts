/** The status of each Backup, and the backup part of the database's status. */

import { equalValues } from '../../../../base/equal.ts';
import { formatMoment, HOUR, MINUTE, SECOND } from '../../../../base/units.ts';
import type { MongoDBStatus, Phase } from '../../../../model/index.ts';
import { editSpec, manual } from '../../../../model/remedies/remedy.ts';
import { isTakingSnapshot, sentJobs, snapshotMembers } from '../../core/activity/backup.ts';
import { brief } from '../../core/brief.ts';
import type { Plan } from '../../core/decisions.ts';
import type { EventDraft } from '../../core/events.ts';
import { type ConditionDraft, type Notice, type StatusWarning, warning } from '../../core/notices.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { type ArchiveSummary, archiveObstacle, archiveSummary, oplogRunningOut } from './archive/archive.ts';
import { archiveProblem } from './archive/coverage.ts';
import {
  backupsOf,
  goodBackups,
  hasArchive,
  hasBase,
  isEarlier,
  isUnfinished,
  storageNameOf,
  storageOf,
  timeOf,
  timeText,
  unfinishedBackups,
} from './catalog/backups.ts';
import { clockWarnings, positionSummary } from './catalog/clockSkew.ts';
import { backupEncryptionWarnings, encryptionWarnings } from './catalog/encryption.ts';
import { historyWarnings } from './catalog/histories.ts';
import { lostRanges } from './catalog/lostRanges.ts';
import { missingDataConditions, searchWarnings, sourceWarnings } from './catalog/missingData.ts';
import { rangeEndOf, restorableRanges, withRange } from './catalog/ranges.ts';
import { nextRenewal, renewalReason } from './catalog/renewal.ts';
import { compareEnds, endPointOf } from './catalog/restorePoints.ts';
import { failedRuns, finishedBackups, lastGoodRun } from './catalog/scheduleResults.ts';
import { awaitsBaseCheck, BASE_ATTEMPTS, needsBase, SLICING_START } from './catalog/schedules.ts';
import { inventoryOf, isResharding, usesPbm } from './goals.ts';
import { reportOf, startedStatus } from './jobs.ts';
import { mountObstacles, NOT_MOUNTED } from './mounts.ts';
import { bypassesPbm, configObstacle, failureOf, pbmStorageRefusal, storageObstacle } from './pbm/config.ts';
import { foreignAgents } from './pbm/existingPbm.ts';
import { pbmPolicyRefusal } from './pbm/pbmVersions.ts';
import { activeBackup, deletionTask } from './plan.ts';
import { isContinuous } from './policy.ts';
import { databaseObstacle, queueReason } from './queue.ts';
import { stallLimitOf } from './snapshots/snapshotLock.ts';
import {
  alwaysStalling,
  failingUpload,
  isSnapshot,
  outdatedAgent,
  plannedStall,
  prefersSnapshots,
  SNAPSHOT_PATIENCE,
  snapshotRefusal,
  snapshotWait,
  stallAdvice,
} from './snapshots/snapshots.ts';
import { backupState, isBackupAction } from './state.ts';
import type { BackupRequest, BackupStatus, Obstacle } from './types.ts';

const PHASES: Readonly<Record<NonNullable<BackupStatus['state']>, Phase>> = {
  Waiting: 'Pending',
  Running: 'Reconciling',
  Succeeded: 'Ready',
  Failed: 'Failed',
  Cancelled: 'Failed',
  Missing: 'Failed',
  Deleting: 'Deleting',
};

/** Adds the fields that every status has. The spec of a Backup never changes. */
export const completeStatus = (status: Partial<BackupStatus>, deleting: boolean): BackupStatus => ({
  conditions: [],
  warnings: [],
  ...status,
  observedGeneration: 1,
  phase: deleting ? 'Deleting' : PHASES[status.problem ? 'Failed' : (status.state ?? 'Waiting')],
});

export const backupStatuses = (input: PlannerInput, plan: Plan): readonly BackupRequest[] =>
  backupsOf(input).map((backup) => ({
    ...backup,
    status: completeStatus(
      { ...statusOf(input, plan, backup), warnings: backupEncryptionWarnings(input, backup) },
      backup.deleting,
    ),
  }));

function statusOf(input: PlannerInput, plan: Plan, backup: BackupRequest): Partial<BackupStatus> {
  const { job } = backupState(input.state);
  if (job?.task.kind === 'backup' && job.task.uid === backup.uid) {
    const { progress, doneBytes, totalBytes } = progressOf(input);
    return {
      ...startedStatus(job, job.task),
      state: 'Running',
      ...(totalBytes > 0 && { progress: { doneBytes, totalBytes } }),
      message: backup.cancelRequested ? `cancelling: ${progress}` : progress,
    };
  }
  if (isUnfinished(backup.status))
    return { state: 'Waiting', message: queueReason(input, backup, plan.backup?.busy ?? null) ?? 'queued' };
  if (backup.deleting) {
    const reason = deletionWait(input, backup);
    // The state Deleting passes the object to the reconciler that removes the remaining files.
    return reason === null
      ? { ...backup.status, state: 'Deleting', message: 'deleting its files' }
      : { ...backup.status, message: `deletion is pending: ${reason}` };
  }
  const status = withRange(backup.status, rangeEndOf(input, backup));
  // A member archives its last writes while it stops, and may be removed before it reports them.
  if (input.desired.deleting !== null && hasArchive(backup)) return { ...status, lastWritesPending: true };
  return isMinorAdvance(input, backup, status) ? backup.status : status;
}

/** The archive advances every few seconds. A snapshot that has long had a successor shows that only every ten minutes. */
function isMinorAdvance(input: PlannerInput, backup: BackupRequest, next: Partial<BackupStatus>): boolean {
  if (!hasArchive(backup) || (next.rangeEndReason ?? backup.status.rangeEndReason) !== undefined)
    return false;
  if (!equalValues(next.uncertainTimes, backup.status.uncertainTimes)) return false;
  const shown = timeOf(backup.status.restorableUntil);
  const advance = endPointOf(next).time - endPointOf(backup.status).time;
  const succeeds = (other: BackupRequest): boolean => {
    const { state, problem, restoreTo } = other.status;
    const later = timeOf(restoreTo) > timeOf(next.restoreTo) && timeOf(restoreTo) < shown - HOUR;
    return later && hasArchive(other) && state === 'Succeeded' && problem === undefined && !other.deleting;
  };
  return (
    compareEnds(next, backup.status) > 0 &&
    advance < 10 * MINUTE &&
    backupsOf(input).findLast(succeeds) !== undefined
  );
}

/** Of the running backup. */
function progressOf(input: PlannerInput): { progress: string; doneBytes: number; totalBytes: number } {
  const jobs = sentJobs(input.state).map((job) => {
    const report = reportOf(input, job);
    const stage = report?.message ?? `waiting for a report from the agent of ${job.via}`;
    const member = report && job.task.kind === 'backup' && job.task.snapshot?.part && job.via;
    return { ...report?.progress, text: [member, stage, job.lockWait].filter(Boolean).join(': ') };
  });
  const sum = (field: 'doneBytes' | 'totalBytes'): number =>
    jobs.reduce((all, job) => all + (job[field] ?? 0), 0);
  return {
    progress: jobs.map(({ text }) => text).join('; '),
    doneBytes: sum('doneBytes'),
    totalBytes: sum('totalBytes'),
  };
}

function deletionWait(input: PlannerInput, backup: BackupRequest): string | null {
  if (backup.neededBy !== null) return `${backup.neededBy} needs it`;
  if (isSnapshot(backup) || isEarlier(input, backup) || bypassesPbm(input, backup) || !usesPbm(input))
    return null;
  if (backup.status.pbmName === undefined || input.desired.backup === undefined || input.state.suspended)
    return null;
  const obstacle = databaseObstacle(input) ?? configObstacle(input, input.desired.backup.storage);
  const task = deletionTask(input, backup);
  if (obstacle !== null || task === null) return obstacle?.message ?? null;
  return (
    configObstacle(input, storageNameOf(input, backup))?.message ?? failureOf(input, task) ?? 'queued in PBM'
  );
}

export function backupSummary(input: PlannerInput, plan: Plan): Pick<MongoDBStatus, 'backup'> {
  const running = activeBackup(input, plan.backup?.steps ?? []);
  if (input.desired.backup === undefined && running === null) return {};
  const last = goodBackups(input).at(-1);
  const snapshot = goodBackups(input).findLast(isSnapshot)?.status.snapshot;
  const restorable = restorableRanges(input);
  const members = snapshotMembers(input.state);
  const stallLimit = input.desired.backup?.maxWriteStall ?? impliedStallLimit(input);
  return {
    backup: {
      ...(running === null ? {} : { running }),
      ...(members[0] === undefined ? {} : { member: members[0] }),
      ...(members.length > 1 && { members: [...members] }),
      ...(last?.status.restoreTo === undefined
        ? {}
        : { lastSuccessful: { name: last.name, restoreTo: last.status.restoreTo } }),
      ...(snapshot && {
        lastSnapshot: { addedBytes: snapshot.addedBytes, lockedMillis: snapshot.lockedMillis },
      }),
      ...(stallLimit && { maxWriteStall: stallLimit }),
      restorable,
      ...lostRanges(input, restorable),
      ...positionSummary(input),
      pitr: pitrState(input),
      ...(isContinuous(input) && { archive: archiveStatus(input) }),
      schedules: backupState(input.state).schedules.map(({ name, next, skipped, since }) => {
        const lastSuccessful = lastGoodRun(input, name)?.status.restoreTo;
        return {
          name,
          next: timeText(next),
          skipped,
          ...(since && { since: timeText(since) }),
          ...(lastSuccessful && { lastSuccessful }),
        };
      }),
    },
  };
}

function archiveStatus(input: PlannerInput): ArchiveSummary {
  const known = timeOf(goodBackups(input).findLast(hasArchive)?.status.restorableUntil);
  const problem = archiveProblem(input);
  return { ...archiveSummary(input, known), ...(problem && { problem }) };
}

/** `interruption` puts no limit on the stall of a replica set that always needs the member. */
function impliedStallLimit(input: PlannerInput): string | null {
  const limit = stallLimitOf(input.desired);
  return limit === null || alwaysStalling(input) !== undefined ? null : `${limit / SECOND}s`;
}

function pitrState(input: PlannerInput): NonNullable<MongoDBStatus['backup']>['pitr'] {
  if (input.desired.backup?.pitr !== true) return 'Disabled';
  if (!hasBase(input) || awaitsBaseCheck(input)) return 'WaitingForBase';
  const running = isContinuous(input) ? archiveObstacle(input) === null : inventoryOf(input)?.pitr.running;
  return running ? 'Running' : 'Starting';
}

export function backupCondition(input: PlannerInput): ConditionDraft {
  const type = 'BackupReady';
  const obstacle =
    oplogRunningOut(input) ??
    unreachableStorage(input) ??
    databaseObstacle(input) ??
    foreignAgents(inventoryOf(input)?.foreignAgents?.join(', ')) ??
    mountObstacles(input)[0] ??
    policyObstacle(input) ??
    continuousObstacle(input) ??
    failingUpload(input) ??
    backupObstacle(finishedBackups(input).at(-1)) ??
    pitrObstacle(input) ??
    snapshotObstacle(input) ??
    scheduleObstacle(input);
  if (obstacle !== null) {
    const failure =
      obstacle.reason === 'Starting'
        ? input.state.retries.find(({ action }) => isBackupAction(action))
        : undefined;
    return {
      type,
      status: 'False',
      ...obstacle,
      ...(failure && { message: `${obstacle.message}; last error: ${failure.message}` }),
    };
  }
  const last = goodBackups(input).at(-1);
  const message =
    last === undefined
      ? 'no backup has been taken yet'
      : `the last good backup is ${last.name}, with data as of ${last.status.restoreTo}`;
  return { type, status: 'True', reason: 'Configured', message };
}

/** The storage's own message about a missing marker has a command, so it becomes the remedy. */
function storageNotice(input: PlannerInput, name: string): Notice | null {
  const obstacle = storageObstacle(input, name);
  return obstacle?.reason === NOT_MOUNTED
    ? warning(NOT_MOUNTED, `no host sees the marker file of BackupStorage ${name}`, manual(obstacle.message))
    : obstacle;
}

/** No host sees the main storage. */
function unreachableStorage(input: PlannerInput): Notice | null {
  const obstacle = input.desired.backup && storageNotice(input, input.desired.backup.storage);
  return obstacle?.reason === NOT_MOUNTED ? obstacle : null;
}

export const backupWarnings = (input: PlannerInput): readonly StatusWarning[] => [
  ...protectionWarnings(input),
  ...clockWarnings(input),
  ...stallWarnings(input),
  ...historyWarnings(input),
  ...searchWarnings(input),
  ...sourceWarnings(input),
  ...encryptionWarnings(input),
];

function stallWarnings(input: PlannerInput): readonly StatusWarning[] {
  const { schedules = [], storage: main = '' } = input.desired.backup ?? {};
  const next =
    unfinishedBackups(input).find(isSnapshot)?.spec ?? schedules.find(({ type }) => type === 'snapshot');
  const stall = next && plannedStall(input, next.storage ?? main);
  return stall ? [`during a snapshot, ${stall}`] : [];
}

function protectionWarnings(input: PlannerInput): readonly StatusWarning[] {
  const { backup, name, deleting } = input.desired;
  if (backup === undefined || deleting !== null) return [];
  if (goodBackups(input).length > 0) return snapshotWarnings(input);
  // The advice to take a backup would come before the restore of the missing data.
  if (input.state.earlierData?.missing !== undefined) return [];
  const unscheduled = backup.schedules.length === 0 && !backup.pitr ? ', and none is scheduled' : '';
  const backupType = isContinuous(input) || prefersSnapshots(input) ? 'snapshot' : 'logical';
  const remedy = { action: 'CreateBackup', backupType, description: 'take a backup' } as const;
  const remedies = isTakingSnapshot(input.state) ? [] : [remedy];
  return [warning('NoBackup', `${name} has no usable backup${unscheduled}`, ...remedies)];
}

/** The first snapshot for which no member can be locked. */
function stuckSnapshot(input: PlannerInput): { readonly backup: BackupRequest; readonly why: string } | null {
  const backup = unfinishedBackups(input).find(isSnapshot);
  if (backup === undefined || isTakingSnapshot(input.state) || databaseObstacle(input)) return null;
  const why = snapshotWait(input, storageNameOf(input, backup));
  return why === null ? null : { backup, why };
}

/** With a window, only a snapshot starts a restorable range. */
const awaitsSnapshot = (input: PlannerInput): boolean => isContinuous(input) && needsBase(input);

function snapshotWarnings(input: PlannerInput): readonly StatusWarning[] {
  const backup = stuckSnapshot(input)?.backup;
  if (backup === undefined) return [];
  const advice = stallAdvice(input, storageNameOf(input, backup));
  const risk = awaitsSnapshot(input) ? '; without it, new writes cannot be restored from the archive' : '';
  return [
    warning(
      'SnapshotWaiting',
      `snapshot ${backup.name} cannot start, and its status says why${risk}`,
      ...(advice === null ? [] : [editSpec(advice, 'spec.backup.maxWriteStall')]),
      { action: 'CreateBackup', backupType: 'logical', description: 'take a logical backup' },
    ),
  ];
}

/** Any backup that has succeeded since the snapshot was due covers for it, except as the base of the archive. */
function snapshotObstacle(input: PlannerInput): Obstacle | null {
  const stuck = stuckSnapshot(input);
  if (stuck === null || input.now - stuck.backup.createdAt < SNAPSHOT_PATIENCE) return null;
  const covered = timeOf(goodBackups(input).at(-1)?.status.startedAt) > stuck.backup.createdAt;
  if (covered && !awaitsSnapshot(input)) return null;
  return {
    reason: 'SnapshotWaiting',
    message: brief(`snapshot ${stuck.backup.name} cannot start: ${stuck.why}`),
  };
}

function policyObstacle(input: PlannerInput): Notice | null {
  const { storage: main = '', schedules = [] } = input.desired.backup ?? {};
  const obstacle =
    configObstacle(input, main) ??
    schedules.flatMap(
      ({ storage = main, type }) =>
        storageNotice(input, storage) ??
        (type === 'snapshot' && isContinuous(input) ? null : pbmStorageRefusal(input, storage)) ??
        (type === 'snapshot' ? (snapshotRefusal(input, storage) ?? outdatedAgent(input)) : null) ??
        [],
    )[0];
  if (obstacle !== undefined) return obstacle;
  const unsupported = pbmPolicyRefusal(input);
  if (unsupported !== null) return { reason: 'PbmTooOld', message: unsupported };
  const attempts = backupState(input.state).base?.attempts ?? 0;
  return needsBase(input) &&
    !isContinuous(input) &&
    attempts >= BASE_ATTEMPTS &&
    unfinishedBackups(input).length === 0
    ? {
        reason: 'BaseBackupFailed',
        message: `${attempts} base backups in a row did not succeed; no oplog is saved until a backup to ${main} does`,
      }
    : null;
}

function continuousObstacle(input: PlannerInput): Notice | null {
  const { storage = '', continuous } = input.desired.backup ?? {};
  if (continuous === undefined) return null;
  if (storageOf(input, storage)?.passwordRevision === null)
    return {
      reason: 'SecretMissing',
      message: `the Secret in spec.encryption of BackupStorage ${storage} does not exist or lacks the key; apply it`,
    };
  const stopping = hasBase(input) && inventoryOf(input)?.pitr.running;
  return (
    archiveObstacle(input) ??
    (needsBase(input) ? snapshotObstacle(input) : null) ??
    (stopping || backupState(input.state).withoutPbm === 'hasKeys'
      ? { reason: 'Starting', message: 'PBM is being stopped' }
      : null)
  );
}

function scheduleObstacle(input: PlannerInput): Obstacle | null {
  const [run] = failedRuns(input);
  const obstacle = backupObstacle(run);
  return (
    obstacle && {
      ...obstacle,
      message: `schedule ${run?.spec.schedule} needs a new backup of its type on its storage: ${obstacle.message}`,
    }
  );
}

function backupObstacle(last: BackupRequest | undefined): Obstacle | null {
  const state = last?.status.problem?.reason ?? last?.status.state;
  if (last === undefined || state === 'Succeeded') return null;
  return { reason: `LastBackup${state}`, message: `backup ${last.name}: ${last.status.message}` };
}

function pitrObstacle(input: PlannerInput): Obstacle | null {
  if (needsBase(input)) {
    const { previous } = backupState(input.state).archive ?? {};
    const meanwhile =
      previous && previous.storage !== input.desired.backup?.storage
        ? `; until then, the oplog is also archived to ${previous.storage}`
        : '';
    return { reason: 'WaitingForBase', message: `waiting for a new base backup${meanwhile}` };
  }
  if (awaitsBaseCheck(input))
    return { reason: 'WaitingForBase', message: 'waiting for the storage check to find the new base backup' };
  const ended = renewalReason(input);
  if (ended !== null) {
    const next = nextRenewal(input);
    const when =
      next > input.now && unfinishedBackups(input).length === 0
        ? `is due at ${formatMoment(next)}; any earlier backup also starts a new range`
        : isResharding(input)
          ? 'follows when resharding has finished'
          : 'is being taken';
    return {
      reason: 'PitrRangeEnded',
      message: `the restorable range has ended: ${ended}; a new base backup ${when}`,
    };
  }
  const { applied, job, idleSince } = backupState(input.state);
  if (pitrState(input) !== 'Starting' || job?.task.kind === 'backup') return null;
  return input.now - Math.max(applied?.at ?? 0, idleSince) < SLICING_START
    ? { reason: 'Starting', message: 'oplog slicing is starting' }
    : {
        reason: 'PitrStopped',
        message: `the oplog is not being saved: ${inventoryOf(input)?.pitr.error ?? 'PBM reports no error, but no pbm-agent has taken over; this can follow a lost member or a forced reconfiguration; if it lasts, read the pbm-agent logs'}`,
      };
}

/** Reasons of BackupReady that need an operator's attention. */
const ALARMING = /^(Storage|Secret|Agent|Archive|Configuration|Base|LastBackup|Pitr|Pbm|Snapshot)/;

export function backupEvents(
  input: PlannerInput,
  before: MongoDBStatus | null,
  after: MongoDBStatus,
): readonly EventDraft[] {
  const events: EventDraft[] = [];
  const [ran, runs] = [before?.backup?.running, after.backup?.running];
  const ended =
    ran === runs
      ? undefined
      : backupsOf(input).find(({ name, status }) => name === ran && !isUnfinished(status));
  if (ended !== undefined) {
    const { state, message } = ended.status;
    events.push({
      type: state === 'Succeeded' ? 'Normal' : 'Warning',
      reason: `Backup${state}`,
      message: `${ran}: ${message}`,
    });
  }
  if (runs !== undefined && runs !== ran)
    events.push({ type: 'Normal', reason: 'BackupStarted', message: `${runs} started` });
  for (const { name, skipped } of after.backup?.schedules ?? [])
    if (skipped > (before?.backup?.schedules.find((schedule) => schedule.name === name)?.skipped ?? 0))
      events.push({
        type: 'Warning',
        reason: 'BackupSkipped',
        message: `schedule ${name} skipped a run: its previous backup has not finished`,
      });
  if (!before?.conditions.some(({ type }) => type === 'DataMissing'))
    for (const { reason, message } of missingDataConditions(input))
      events.push({ type: 'Warning', reason, message });
  const [was, is] = [before, after].map((status) =>
    status?.conditions.find(({ type }) => type === 'BackupReady'),
  );
  if (is !== undefined && is.reason !== was?.reason && ALARMING.test(is.reason))
    events.push({ type: 'Warning', reason: is.reason, message: is.message });
  if (was?.status === 'False' && is?.status === 'True')
    events.push({ type: 'Normal', reason: 'BackupReady', message: `backups are ready; ${is.message}` });
  return events;
}
