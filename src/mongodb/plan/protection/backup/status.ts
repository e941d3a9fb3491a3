/** The status of each Backup, and the backup part of the database's status. */

import { equalValues } from '../../../../base/equal.ts';
import { formatDuration, HOUR, type Millis, SECOND } from '../../../../base/units.ts';
import type { MongoDBStatus } from '../../../../model/index.ts';
import type { ProofSummary } from '../../../../model/kinds/proof.ts';
import { acceptsLongStall } from '../../../../model/kinds/snapshotRules.ts';
import { sentJobs, snapshotMembers } from '../../core/activity/backup.ts';
import { JOB_PHASES } from '../../core/agentJob.ts';
import type { Plan } from '../../core/decisions.ts';
import type { EventDraft } from '../../core/events.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { archiveObstacle, archiveSummary, failureIn } from './archive/archive.ts';
import {
  awaitsBaseCheck,
  backupsOf,
  goodBackups,
  hasArchive,
  hasBase,
  isSnapshot,
  isUnfinished,
  lastGoodRun,
  newestSnapshot,
  startingPoints,
  storageObstacle,
  storageOf,
} from './catalog/backups.ts';
import { backupEncryptionWarnings } from './catalog/problems.ts';
import { proofWarnings, provenUntil, unrestorable } from './catalog/proofs.ts';
import {
  continuesRestore,
  lostRanges,
  positionSummary,
  rangeEndOf,
  restorableRanges,
} from './catalog/ranges.ts';
import { readBackSummaries } from './catalog/readBackStatus.ts';
import {
  compareEnds,
  endPointOf,
  rangeFieldsOf,
  timeOf,
  timeText,
  withRange,
} from './catalog/restorePoints.ts';
import { suspectWarnings } from './catalog/suspects.ts';
import { DAILY_SCHEDULE, scheduleOn } from './desired.ts';
import { copiesOf, type Destination, destinationsOf, withoutGivenUp } from './destinations.ts';
import { reportOf, startedStatus } from './jobs.ts';
import { oplogMethod } from './methods.ts';
import { METHOD_JOBS } from './methodTables.ts';
import { activeBackup } from './plan.ts';
import { queueReason } from './queue.ts';
import { stallLimitOf } from './snapshots/snapshotLock.ts';
import { alwaysStalling } from './snapshots/snapshots.ts';
import { backupState, isContinuous } from './state.ts';
import type { BackupRequest, BackupStatus } from './types.ts';

type BackupSummary = NonNullable<MongoDBStatus['backup']>;
type ArchiveSummary = NonNullable<BackupSummary['archive']>;
type DestinationSummary = NonNullable<BackupSummary['destinations']>[number];

/** Adds the fields that every status has. The spec of a Backup never changes. */
export const completeStatus = (status: Partial<BackupStatus>, deleting: boolean): BackupStatus => ({
  conditions: [],
  warnings: [],
  ...status,
  observedGeneration: 1,
  phase: deleting ? 'Deleting' : JOB_PHASES[status.problem ? 'Failed' : (status.state ?? 'Waiting')],
});

export const backupStatuses = (input: PlannerInput, plan: Plan): readonly BackupRequest[] =>
  backupsOf(input).map((backup) => ({
    ...backup,
    status: completeStatus(
      {
        ...statusOf(input, plan, backup),
        warnings: [
          ...backupEncryptionWarnings(input, backup),
          ...suspectWarnings(backup),
          ...proofWarnings(backup),
        ],
      },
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
    const reason =
      backup.neededBy === null ? METHOD_JOBS.deletionWait(input, backup) : `${backup.neededBy} needs it`;
    // The state Deleting passes the object to the reconciler that removes the remaining files.
    return reason === null
      ? { ...backup.status, state: 'Deleting', message: 'deleting its files' }
      : { ...backup.status, message: `deletion is pending: ${reason}` };
  }
  const status = withRange(backup.status, rangeEndOf(input, backup));
  // A member archives its last writes while it stops, and may be removed before it reports them.
  if (input.desired.deleting !== null && hasArchive(backup)) return { ...status, lastWritesPending: true };
  const stored = backup.stored ? withRange(backup.status, rangeFieldsOf(backup.stored)) : backup.status;
  return isMinorAdvance(input, { ...backup, status: stored }, status) ? stored : status;
}

/** How often the range's end is stored for a snapshot that has long had a successor. The archive advances every few seconds. */
export const OLDER_RANGE_DELAY: Millis = HOUR;

function isMinorAdvance(input: PlannerInput, backup: BackupRequest, next: Partial<BackupStatus>): boolean {
  if (!hasArchive(backup) || (next.rangeEndReason ?? backup.status.rangeEndReason) !== undefined)
    return false;
  if (!equalValues(next.uncertainTimes, backup.status.uncertainTimes)) return false;
  const shown = timeOf(backup.status.restorableUntil);
  const advance = endPointOf(next).time - endPointOf(backup.status).time;
  const succeeds = (other: BackupRequest): boolean => {
    const { state, problem, restoreTo } = other.status;
    const later = timeOf(restoreTo) > timeOf(next.restoreTo) && timeOf(restoreTo) < shown - HOUR;
    const isBeside = hasArchive(other) && other.status.storage === next.storage;
    return later && isBeside && state === 'Succeeded' && problem === undefined && !other.deleting;
  };
  return (
    compareEnds(next, backup.status) > 0 &&
    advance < OLDER_RANGE_DELAY &&
    backupsOf(input).findLast(succeeds) !== undefined
  );
}

/** The progress of the running backup. */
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

export function backupSummary(
  input: PlannerInput,
  plan: Plan,
  proofOf: (input: PlannerInput) => ProofSummary | undefined = () => undefined,
): Pick<MongoDBStatus, 'backup'> {
  const running = activeBackup(input, plan.backup?.steps ?? []);
  if (input.desired.backup === undefined && running === null) return {};
  const usable = usableBackups(input);
  const snapshot = usable.findLast(isSnapshot)?.status.snapshot;
  const restorable = restorableRanges(input);
  const proof = proofOf(input);
  const readBack = readBackSummaries(input);
  const members = snapshotMembers(input.state);
  const stallLimit = input.desired.backup?.maxWriteStall ?? impliedStallLimit(input);
  return {
    backup: {
      ...(running === null ? {} : { running }),
      ...(members[0] === undefined ? {} : { member: members[0] }),
      ...(members.length > 1 && { members: [...members] }),
      ...lastSuccessfulOf(usable),
      ...(snapshot && {
        lastSnapshot: { addedBytes: snapshot.addedBytes, lockedMillis: snapshot.lockedMillis },
      }),
      ...(proof && { proof }),
      ...(readBack.length > 0 && { readBack }),
      ...(stallLimit && { maxWriteStall: stallLimit }),
      restorable,
      ...lostRanges(input, restorable),
      ...positionSummary(input),
      pitr: bestPitrState(input),
      ...(isContinuous(input) && { archive: furthestArchive(input) }),
      ...(copiesOf(input).length > 0 && {
        destinations: destinationsOf(withoutGivenUp(input)).map((each) =>
          destinationSummary(each, proofOf(each)),
        ),
      }),
      schedules: backupState(input.state).schedules.map(({ name, next, skipped, since }) => {
        const lastSuccessful = lastGoodRun(input, name)?.status.restoreTo;
        const proven = provenByRuns(input, name);
        return {
          name,
          next: timeText(next),
          skipped,
          ...(since && { since: timeText(since) }),
          ...(lastSuccessful && { lastSuccessful }),
          ...(proven && { provenUntil: proven }),
        };
      }),
    },
  };
}

function usableBackups(input: PlannerInput): readonly BackupRequest[] {
  const excluded = unrestorable(goodBackups(input));
  return goodBackups(input).filter((backup) => !excluded.has(backup));
}

function lastSuccessfulOf(usable: readonly BackupRequest[]): Pick<BackupSummary, 'lastSuccessful'> {
  const last = usable.at(-1);
  if (!last?.status.restoreTo) return {};
  const proven = Math.max(...usable.map(({ status }) => provenUntil(status)));
  const { restoreTo } = last.status;
  return {
    lastSuccessful: {
      name: last.name,
      restoreTo,
      ...(proven > timeOf(restoreTo) && { provenUntil: timeText(proven) }),
    },
  };
}

/** For the automatic schedule of a destination: how far its newest snapshot, or a proof in place of a later one, reaches. */
function provenByRuns(input: PlannerInput, schedule: string): string | undefined {
  const destination = destinationsOf(input).find(({ copy }) => scheduleOn(DAILY_SCHEDULE, copy) === schedule);
  const newest = destination && newestSnapshot(destination);
  return newest && timeText(provenUntil(newest.status));
}

const archiveOf = (input: Destination): ArchiveSummary =>
  archiveSummary(input, timeOf(startingPoints(input).findLast(hasArchive)?.status.restorableUntil));

function furthestArchive(input: PlannerInput): ArchiveSummary {
  const [main, ...copies] = destinationsOf(input);
  const archives = [main, ...copies].map(archiveOf);
  const [furthest] = archives.toSorted((a, b) => timeOf(b.savedUntil) - timeOf(a.savedUntil));
  return { ...archiveOf(main), ...furthest };
}

function destinationSummary(input: Destination, proof: ProofSummary | undefined): DestinationSummary {
  const { storage = '', continuous } = input.desired.backup ?? {};
  const { savedUntil } = archiveOf(input);
  const protectedUntil = storageOf(input, storage)?.locks?.protectedUntil;
  const problem = storageObstacle(input, storage) ?? failureIn(archiveObstacle(input));
  return {
    storage,
    recoveryWindow: formatDuration(continuous?.window ?? 0),
    pitr: pitrState(input),
    ...(savedUntil && { savedUntil }),
    restorable: [...restorableRanges(input)],
    ...lastSuccessfulOf(usableBackups(input)),
    ...(proof && { proof }),
    ...(protectedUntil && { protectedUntil }),
    ...(problem && { problem: problem.message }),
  };
}

/** The stall limit that applies to snapshots. Null if the spec accepts no stall, or one of any length. */
function impliedStallLimit(input: PlannerInput): string | null {
  const limit = stallLimitOf(input.desired);
  const { backup, interruption } = input.desired;
  const isLong = acceptsLongStall(backup, interruption) && alwaysStalling(input) !== undefined;
  return limit === null || isLong ? null : `${limit / SECOND}s`;
}

function bestPitrState(input: PlannerInput): BackupSummary['pitr'] {
  const states = destinationsOf(input).map(pitrState);
  return states.includes('Running') ? 'Running' : (states[0] ?? 'Disabled');
}

function pitrState(input: Destination): BackupSummary['pitr'] {
  if (input.desired.backup?.pitr !== true) return 'Disabled';
  if ((!hasBase(input) || awaitsBaseCheck(input)) && !continuesRestore(input)) return 'WaitingForBase';
  return oplogMethod(input).savesOplog(input) ? 'Running' : 'Starting';
}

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
  const [was, is] = [before, after].map((status) =>
    status?.conditions.find(({ type }) => type === 'BackupReady'),
  );
  if (was?.status === 'False' && is?.status === 'True')
    events.push({ type: 'Normal', reason: 'BackupReady', message: `backups are ready; ${is.message}` });
  return events;
}
