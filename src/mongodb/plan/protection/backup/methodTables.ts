/**
 * What the methods add to the backup planner's state updates, steps, jobs and problems. These parts use the catalog, which
 * imports `methods.ts`, so they cannot be listed there.
 */
import type { PlannerInput } from '../../core/planner.ts';
import type { ProblemDraft } from '../../core/problems.ts';
import type { State } from '../../core/types.ts';
import { CONTINUATION_STEPS, trackOrigin } from './archive/continuation.ts';
import { updateArchive } from './archive/continuous.ts';
import { archiveProblems } from './archive/coverage.ts';
import { ARCHIVE } from './archive/method.ts';
import { ARCHIVE_STEPS, archivePruning, failedPruning } from './archive/retention.ts';
import { recordOutdatedData } from './catalog/outdatedData.ts';
import type { BackupMethod } from './method.ts';
import { methodFor } from './methods.ts';
import { failedPbmDeletions, PBM_JOBS, pbmTasks } from './pbm/jobs.ts';
import { PBM } from './pbm/method.ts';
import { pbmProblems } from './pbm/problems.ts';
import { PBM_STEPS, pbmSteps, withPbmPreview } from './pbm/steps.ts';
import { PBM_UPDATES } from './pbm/update.ts';
import { snapshotProblems } from './snapshots/problems.ts';
import type { BackupStep, FailedDeletion, JobTask, QueuedBackup } from './types.ts';

export const METHOD_UPDATES: readonly ((input: PlannerInput) => State)[] = [
  recordOutdatedData,
  updateArchive,
  trackOrigin,
  ...PBM_UPDATES,
];

export const METHOD_STEPS = { ...ARCHIVE_STEPS, ...CONTINUATION_STEPS, ...PBM_STEPS };

export const methodSteps = (input: PlannerInput): readonly BackupStep[] => [
  ...archivePruning(input),
  ...pbmSteps(input),
];

/** A method's start is only expected while the database `isRunning` its backups. */
export const methodProblems = (input: PlannerInput, isRunning: boolean): readonly ProblemDraft[] =>
  [snapshotProblems, archiveProblems, pbmProblems].flatMap((report) => report(input, isRunning));

export const methodDeletionFailures = (input: PlannerInput): readonly FailedDeletion[] => [
  ...failedPruning(input),
  ...failedPbmDeletions(input),
];

/** The jobs that can start, in order of precedence. */
export function nextTasks(input: PlannerInput, queued: readonly QueuedBackup[]): readonly JobTask[] {
  const queuedFor = (method: BackupMethod): readonly QueuedBackup[] =>
    queued.filter(({ backup }) => methodFor(input, backup) === method);
  const tasks = [...queuedFor(ARCHIVE).map(({ task }) => task), ...pbmTasks(input, queuedFor(PBM))];
  return tasks.filter((task) => task !== null);
}

/** Only PBM lists its backups in the database, and needs jobs other than backups. */
export const METHOD_JOBS = PBM_JOBS;

/** Only PBM needs steps before and after the goals and the base backup. */
export const withMethodPreview = withPbmPreview;
