/** `status.migration`, the condition CaughtUp, and the wait that keeps the database from being Ready. */

import { definedFields } from '../../../../base/records.ts';
import { formatBytes, formatList, formatMoment } from '../../../../base/units.ts';
import type { MigrationStage, MigrationStatus } from '../../../../model/kinds/migration.ts';
import type { MongoDBStatus } from '../../../../model/kinds/mongodbStatus.ts';
import { LISTED_NAMES, type MigrationProgress } from '../../../../protocol/migrationProgress.ts';
import { awaitsCutover } from '../../core/activity/migration.ts';
import { type Planner, type PlannerInput, verdict, wait } from '../../core/planner.ts';
import type { Report } from '../../core/problems.ts';
import { isVerified, jobReport, runningCutover } from './job.ts';
import { interruptionOf, migrationBlock, migrationWarnings } from './problems.ts';
import { likelyWriters, sourceWritesText } from './text.ts';
import type { MigrationState } from './types.ts';

type Activity = Pick<MigrationStatus, 'stage' | 'message'>;

function runningProgress(input: PlannerInput): MigrationProgress | undefined {
  const report = jobReport(input);
  return report?.state === 'running' && report.progress?.stage !== 'starting' ? report.progress : undefined;
}

function recopyText({ feed, recopying }: MigrationProgress): string {
  const advice = feed === 'none' ? '; the copy cannot finish until the writes on the source stop' : '';
  return `copying ${formatList(recopying)} again${advice}`;
}

function followingText(progress: MigrationProgress): string {
  const { caughtUp, feed, recopying } = progress;
  if (recopying.length > 0) return recopyText(progress);
  if (!caughtUp) return 'catching up with the source';
  return feed === 'none'
    ? 'the copy is verified, and the source has not changed since; ready for the cutover'
    : 'the copy is verified, and follows the source; ready for the cutover';
}

function progressActivity(progress: MigrationProgress): Activity {
  const { stage, bytes, sourceWrites } = progress;
  const amount = (done: number): string =>
    `${formatBytes(done)} of ${formatBytes(Math.max(done, bytes.total))}`;
  switch (stage) {
    case 'starting':
    case 'copying': {
      const again = progress.recopying.length > 0 ? `; ${recopyText(progress)}` : '';
      return { stage: 'Copying', message: `copying the source, ${amount(bytes.copied)}${again}` };
    }
    case 'indexing':
      return { stage: 'Copying', message: 'building the indexes of the copy' };
    case 'verifying':
      return { stage: 'Verifying', message: `comparing the copy with the source, ${amount(bytes.verified)}` };
    case 'following':
      return { stage: 'Following', message: followingText(progress) };
    case 'waitingForQuiet': {
      const cause = sourceWrites === undefined ? '' : `: ${sourceWritesText(sourceWrites)}`;
      return { stage: 'CuttingOver', message: `waiting for the source to be quiet${cause}` };
    }
    case 'cuttingOver':
      return { stage: 'CuttingOver', message: 'copying the last changes' };
    case 'finishing':
    case 'done':
      return { stage: 'CuttingOver', message: 'opening the database for writes' };
  }
}

function idleStage(input: PlannerInput): MigrationStage {
  if (!input.state.migration?.blocked) return 'Preparing';
  return isVerified(input) ? 'Following' : 'Copying';
}

function idleText({ state, desired }: PlannerInput): string {
  if (desired.suspend) return 'the database is suspended, so nothing is copied';
  return state.migration?.job === undefined ? 'waiting for the members' : 'connecting to the source';
}

function activityOf(input: PlannerInput): Activity {
  const block = migrationBlock(input);
  if (block !== null) return { stage: 'Failed', message: block.detail };
  const progress = runningProgress(input);
  const { stage, message } = progress
    ? progressActivity(progress)
    : { stage: idleStage(input), message: idleText(input) };
  const interruption = interruptionOf(input);
  return {
    stage: runningCutover(input.state) === undefined ? stage : 'CuttingOver',
    message: interruption === null ? message : `the migration is trying again: ${interruption}`,
  };
}

/** Reports only. The steps of the job run beside the other planners. */
export const planMigration: Planner = (input) =>
  awaitsCutover(input.state)
    ? verdict([migrationBlock(input) ?? wait('Migrating', activityOf(input).message)])
    : null;

function progressStatus(progress: MigrationProgress | undefined): Partial<MigrationStatus> {
  if (progress === undefined) return {};
  const { stage, bytes, collections, feed, lagMillis, sourceWrites, risks } = progress;
  const part = stage === 'verifying' ? 'verified' : 'copied';
  const amounts = {
    doneBytes: bytes[part],
    totalBytes: Math.max(bytes[part], bytes.total),
    doneCollections: collections[part],
    totalCollections: collections.total,
  };
  const writers = sourceWrites ? likelyWriters(sourceWrites).slice(0, LISTED_NAMES) : risks?.clients;
  return {
    ...(['copying', 'indexing', 'verifying'].includes(stage) && { progress: amounts }),
    ...(feed !== 'none' && { lagMillis }),
    ...(writers && {
      writers: writers.map(({ address, application, user }) => ({
        address,
        ...definedFields({ application, user }),
      })),
    }),
  };
}

function finishedStatus({ at, forced, lateWrites }: NonNullable<MigrationState['cutover']>): MigrationStatus {
  const late = {
    count: lateWrites.reduce((sum, { count }) => sum + count, 0),
    namespaces: lateWrites.slice(0, LISTED_NAMES).map(({ namespace }) => namespace),
    samples: lateWrites
      .flatMap(({ namespace, ids }) => ids.map((id) => ({ namespace, id })))
      .slice(0, LISTED_NAMES),
  };
  return {
    stage: 'Finished',
    message: `the ${forced ? 'forced ' : ''}cutover was at ${formatMoment(at)}; when the source is no longer in use, remove spec.migration`,
    cutoverAt: new Date(at).toISOString(),
    ...(late.count > 0 && { lateWrites: late }),
  };
}

export function migrationStatus(input: PlannerInput): Pick<MongoDBStatus, 'migration'> {
  const { migration } = input.state;
  if (migration === undefined || (migration.cutover && input.desired.migration === undefined)) return {};
  const status = migration.cutover
    ? finishedStatus(migration.cutover)
    : { ...activityOf(input), ...progressStatus(runningProgress(input)) };
  return { migration: { ...status, ...(migration.job && { member: migration.job.member }) } };
}

/** CaughtUp is True only on a current report, and stays True from the cutover on. */
export function migrationReports(input: PlannerInput): readonly Report[] {
  const { migration } = migrationStatus(input);
  if (migration === undefined) return migrationWarnings(input);
  const { stage, message } = migration;
  const isFollowing = runningProgress(input)?.caughtUp === true && interruptionOf(input) === null;
  const status = stage === 'Finished' || (isFollowing && stage !== 'Failed') ? 'True' : 'False';
  const reason = status === 'False' && stage === 'Following' ? 'Behind' : stage;
  return [{ type: 'CaughtUp', status, reason, message }, ...migrationWarnings(input)];
}
