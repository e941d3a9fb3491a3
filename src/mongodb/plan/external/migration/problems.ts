/** The blocks and the warnings of a migration. */

import { formatCount, formatList, MINUTE, type Millis } from '../../../../base/units.ts';
import { editSpec, manual, type Remedy } from '../../../../model/remedies/remedy.ts';
import { LATE_WRITES, type MigrationJobFailure } from '../../../../protocol/migration.ts';
import { awaitsCutover } from '../../core/activity/migration.ts';
import type { Block } from '../../core/decisions.ts';
import { blocked, type PlannerInput } from '../../core/planner.ts';
import { type ProblemDraft, problem } from '../../core/problems.ts';
import { retryOf } from '../../core/state.ts';
import { isVerified, jobReport, wantedJobId } from './job.ts';

/** The failures that usually end without the user. */
const TRANSIENT: readonly string[] = [
  'MigrationInterrupted',
  'MigrationStalled',
  'MigrationSuperseded',
  'SourceUnreachable',
];

/** A shorter window may not outlast a restart of the agent. */
const MIN_WINDOW: Millis = 5 * MINUTE;

const ABORT: Remedy = {
  action: 'DeleteDatabase',
  description: 'to abort the migration, delete the database, which leaves the source as it is',
};
const FORCE: Remedy = {
  action: 'ForceCutover',
  description: 'if the source is permanently lost, use the copy as it is',
};
const restart = (description: string): Remedy => ({ action: 'RestartMigration', description });
const STOP_WATCHING = editSpec(
  'when the source is no longer in use, remove spec.migration',
  'spec.migration',
);

/** The failure of the job, or of the step that starts it. */
function failureOf({ state, desired }: PlannerInput): MigrationJobFailure | undefined {
  const { job, failure } = state.migration ?? {};
  const retry = job && retryOf(state, 'runMigration', job.member);
  if (retry?.code === 'SecretMissing')
    return { code: retry.code, message: retry.message, fix: 'apply the Secret', resumable: true };
  if (failure?.code !== 'SourceLoginFailed' || desired.migration === undefined) return failure;
  // The agent gets the connection string without the name of its Secret.
  // In pods, the control plane has a copy of the user's Secret, under another name.
  const secret = desired.kubernetes
    ? 'the Secret of spec.migration'
    : `Secret ${desired.migration.secretRef.name}`;
  return {
    ...failure,
    fix: `correct the user, the password or authSource in the connection string in ${secret}`,
  };
}

function failureBlock(input: PlannerInput, { code, message, fix, resumable }: MigrationJobFailure): Block {
  const force = isVerified(input) ? [FORCE] : [];
  if (code === 'SourceHistoryLost')
    return blocked(
      'MigrationGap',
      message,
      restart("enlarge the source's oplog, then start the copy again"),
      ...force,
    );
  if (code === 'VerificationFailed')
    return blocked(
      'MigrationDiffers',
      message,
      restart('find out what has written to the copy, then start the copy again'),
    );
  const remedy = manual(fix ?? "look for the cause in the agent's log");
  return resumable
    ? blocked('MigrationFailed', message, remedy, ...force)
    : blocked('MigrationFailed', message, remedy, restart('start the copy again'), ...force);
}

/** Why the copy cannot continue without the user; null if it can. */
export function migrationBlock(input: PlannerInput): Block | null {
  const { desired } = input;
  if (desired.migration === undefined)
    return blocked(
      'MigrationFailed',
      'spec.migration was removed before the cutover, so the data is incomplete and writes are refused',
      editSpec('add spec.migration again', 'spec.migration'),
      ABORT,
    );
  const failure = failureOf(input);
  return failure === undefined || TRANSIENT.includes(failure.code) ? null : failureBlock(input, failure);
}

/** Why the source is not being read, although it should be; null if it is, or if the job is about to start. */
export function interruptionOf(input: PlannerInput): string | null {
  const { state, all } = input;
  if (wantedJobId(input) === null) return null;
  const { job } = state.migration ?? {};
  if (job === undefined) return 'no agent that can run the migration is connected';
  if (!all.some(({ member, facts }) => member.name === job.member && facts !== null))
    return `the agent of ${job.member} is not connected`;
  const retry = retryOf(state, 'runMigration', job.member);
  return jobReport(input)?.progress?.retrying ?? failureOf(input)?.message ?? retry?.message ?? null;
}

function stalledWarning(input: PlannerInput): readonly ProblemDraft[] {
  const cause = migrationBlock(input) === null ? interruptionOf(input) : null;
  if (cause === null) return [];
  const fix = failureOf(input)?.fix ?? 'check that the agent reaches the source and the primary';
  const force = isVerified(input) ? [FORCE] : [];
  return [problem('MigrationStalled', `the migration is trying again: ${cause}`, manual(fix), ...force)];
}

/** Warns once the changes that the copy still needs take up half of the source's oplog. */
function windowWarning(input: PlannerInput): readonly ProblemDraft[] {
  const { windowLeftMillis = null, lagMillis = 0 } = jobReport(input)?.progress ?? {};
  if (windowLeftMillis === null || windowLeftMillis >= Math.max(lagMillis, MIN_WINDOW)) return [];
  const isLimited = input.desired.migration?.maxBytesPerSecond !== undefined;
  return [
    problem(
      'SourceOplogRunningOut',
      "the source's oplog may soon discard changes that have not been copied; the copy would then have to start again",
      manual(
        "enlarge the source's oplog with replSetResizeOplog; on Atlas, raise the cluster's Minimum Oplog Window",
      ),
      ...(isLimited ? [editSpec('raise the limit', 'spec.migration.maxBytesPerSecond')] : []),
    ),
  ];
}

function lateWriteWarnings(input: PlannerInput): readonly ProblemDraft[] {
  const { lateWrites = [], hasGap, areAllListed } = input.state.migration?.cutover ?? {};
  const count = lateWrites.reduce((sum, each) => sum + each.count, 0);
  const namespaces = formatList(lateWrites.map(({ namespace }) => namespace));
  const late = problem(
    'LateWrites',
    `the source has received at least ${formatCount(count, 'write')} since the cutover, to ${namespaces}; they are not copied`,
    manual(
      `connect the remaining clients to this database, and repeat the writes in ${areAllListed ? `its collection admin.${LATE_WRITES}` : 'status.migration.lateWrites, which lists only some of them'}`,
    ),
    STOP_WATCHING,
  );
  const obstacle =
    interruptionOf(input) ?? (hasGap ? 'the source has discarded changes before they were read' : null);
  const unknown = problem('LateWritesUnknown', `late writes may go unnoticed: ${obstacle}`, STOP_WATCHING);
  return [...(count > 0 ? [late] : []), ...(obstacle === null ? [] : [unknown])];
}

export function migrationWarnings(input: PlannerInput): readonly ProblemDraft[] {
  const { state, desired } = input;
  if (desired.migration === undefined || desired.deleting !== null) return [];
  if (state.migration === undefined)
    return [
      problem('NotEnforced', 'spec.migration is ignored, because the database already had data; remove it'),
    ];
  return awaitsCutover(state)
    ? [...stalledWarning(input), ...windowWarning(input)]
    : lateWriteWarnings(input);
}
