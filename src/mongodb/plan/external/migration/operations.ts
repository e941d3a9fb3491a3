/** Cutover and RestartMigration. The agent's job does the work, and its report decides the result. */

import { valueOr } from '../../../../base/result.ts';
import { formatDuration, formatList, MINUTE, type Millis } from '../../../../base/units.ts';
import { DEFAULT_CUTOVER_TIMEOUT, waitsForClients } from '../../../../model/kinds/migration.ts';
import { parseDuration } from '../../../../model/schema/quantity.ts';
import { isLastRound } from '../../../../protocol/migration.ts';
import { awaitsCutover, bypassesWriteBlock } from '../../core/activity/migration.ts';
import { ended, type OperationRule, type Progress, RUNNING } from '../../core/operations/rule.ts';
import type { Running } from '../../core/operations/types.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { retryOf } from '../../core/state.ts';
import { hasPrimaries } from '../../protection/restore/members.ts';
import { isExpiryConfirmed } from '../../protection/restore/ttlExpiry.ts';
import { isCancelled, isVerified, jobReport, runningCutover } from './job.ts';
import { interruptionOf } from './problems.ts';
import { risksText, sourceWritesText } from './text.ts';
import type { MigrationState } from './types.ts';
import { withMigration } from './update.ts';

/** How long a cutover waits for an agent to confirm that it has given up, or that expiry is on. */
const CONFIRMATION_LIMIT: Millis = MINUTE;

const WAYS_FORWARD =
  'Stop the writers. If a client only reads, pass --no-wait-for-clients (spec.waitForClients: false); to lose its writes, pass --force (spec.force: true)';

function commonRefusal({ state, desired }: PlannerInput): string | null {
  if (state.migration === undefined) return `${desired.name} was not created with spec.migration`;
  if (!awaitsCutover(state)) return `${desired.name} has already been cut over`;
  if (desired.migration === undefined) return 'spec.migration was removed; add it again';
  const running = runningCutover(state);
  return running === undefined ? null : `the cutover ${running.name} is running`;
}

/** The users that only the cutover allows, until they exist or have failed. */
const awaitsUsers = ({ state, desired, observed }: PlannerInput): boolean =>
  observed.users.some(
    ({ uid, roles, deleting }) =>
      !deleting &&
      bypassesWriteBlock(roles, desired.roles) &&
      !state.users.some((applied) => applied.uid === uid) &&
      retryOf(state, 'applyUser', uid) === null,
  );

function afterCutover(
  input: PlannerInput,
  { seenAt, forced, incomplete, risks }: NonNullable<MigrationState['cutover']>,
): Progress {
  const isExpiryOn = hasPrimaries(input) && isExpiryConfirmed(input);
  const hasUsers = !awaitsUsers(input);
  const mayWait = Math.abs(input.now - seenAt) < CONFIRMATION_LIMIT;
  if (mayWait && !(isExpiryOn && hasUsers)) return RUNNING;
  const ignored = input.desired.migration?.ignoreWritesTo ?? [];
  const data = forced ? 'may lack the last writes of the source' : 'is equal to the source';
  const sentences = [
    `${input.desired.name} ${data}, and accepts writes; connect the applications to it`,
    forced && 'status.migration.lateWrites reports those writes while the source answers',
    !forced && ignored.length > 0 && `the last writes to ${formatList(ignored)} may be missing`,
    risks && `later changes of the source are not copied, and ${risksText(risks)}`,
    incomplete.length > 0 && `documents or indexes may be missing in ${formatList(incomplete)}`,
    !isExpiryOn && 'not every member has confirmed yet that TTL indexes work',
    !hasUsers && 'some MongoDBUsers are not Ready yet',
  ];
  return ended('Succeeded', sentences.filter(Boolean).join('; '));
}

function beforeCutover(input: PlannerInput, operation: Running<'Cutover'>): Progress {
  const { state, now } = input;
  const { timeoutMillis } = operation.work;
  const { failure } = state.migration ?? {};
  const failed = (cause: string): Progress =>
    ended('Failed', `${cause}. Nothing was switched, so the applications can use the source again`);
  if (failure?.resumable === false) return failed(failure.message);
  const limit = formatDuration(timeoutMillis);
  const report = jobReport(input);
  const own = report?.cutover?.id === operation.uid ? report.cutover : undefined;
  if (report?.closed && own?.ended && !isCancelled(input, operation))
    return failed(
      own.sourceWrites === undefined
        ? `the cutover did not finish within ${limit}: ${own.error ?? interruptionOf(input) ?? 'the copy has not caught up'}`
        : `the source was not quiet within ${limit}: ${sourceWritesText(own.sourceWrites)}. ${WAYS_FORWARD}`,
    );
  const isFinishing = report?.state === 'running' && isLastRound(report.progress?.stage);
  if (isFinishing || now - operation.startedAt < timeoutMillis + CONFIRMATION_LIMIT) return RUNNING;
  if (report?.closed && report.state === 'failed' && failure !== undefined)
    return failed(`the cutover did not finish within ${limit}: ${failure.message}`);
  return ended(
    'Failed',
    `no agent has reported the result of the cutover within ${limit}; check status.migration before the applications use the source again`,
  );
}

/** Finishes a migration. It does not wait for a rollout, because applications may be stopped already. */
export const CUTOVER: OperationRule<'Cutover', 'Cutover'> = {
  reached: ({ state, desired }) =>
    state.migration === undefined || awaitsCutover(state) || runningCutover(state)
      ? null
      : `${desired.name} has already been cut over`,
  refuse: (input, { spec }) => {
    const { failure } = input.state.migration ?? {};
    const refusal = commonRefusal(input);
    if (refusal !== null) return refusal;
    if (spec.force && spec.waitForClients)
      return 'force does not wait for clients; remove force or waitForClients';
    if (failure?.resumable === false && !spec.force) return `the migration has failed: ${failure.message}`;
    return isVerified(input) ? null : 'the copy has not been verified yet; wait for the condition CaughtUp';
  },
  begin: ({ state }, { spec }) => {
    const { timeout, force = false } = spec;
    const timeoutMillis = valueOr(parseDuration(timeout ?? ''), DEFAULT_CUTOVER_TIMEOUT);
    return {
      work: {
        kind: 'Cutover',
        timeoutMillis,
        force,
        ...(waitsForClients(spec) && { waitsForClients: true }),
      },
      // A forced cutover is another job, which must not end with the failure of the copy.
      state: force ? withMigration(state, { failure: undefined }) : state,
    };
  },
  progress: (input, operation) => {
    const { cutover } = input.state.migration ?? {};
    return cutover ? afterCutover(input, cutover) : beforeCutover(input, operation);
  },
  cancel: (input, operation) => {
    const isOpening = operation.work.force || !awaitsCutover(input.state);
    if (isOpening) return 'the database is being opened for writes';
    const report = jobReport(input);
    const mayStillOpen = !report?.closed || (report.cutover?.id === operation.uid && !report.cutover.ended);
    return mayStillOpen ? null : input.state;
  },
};

export const RESTART_MIGRATION: OperationRule = {
  refuse: commonRefusal,
  begin: ({ state }, { uid }) => ({
    work: { kind: 'RestartMigration' },
    state: withMigration(state, { restart: uid }),
  }),
  progress: () => ended('Succeeded', 'the copied data will be deleted, and the copy starts again'),
};
