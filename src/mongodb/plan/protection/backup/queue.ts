/**
 * Orders backups and other work. Disruptive steps wait for a running backup, which waits for nothing. A queued backup
 * waits for other work, but only for a limited time, so that a stuck rollout cannot stop backups.
 */

import { HOUR, type Millis } from '../../../../base/units.ts';
import { FAMILIES, isOperation, meet } from '../../../../protocol/concurrency.ts';
import { isPersistent, retryDelay } from '../../changes/shardRemoval/moves.ts';
import { type Activity, activity } from '../../core/activity/activity.ts';
import { awaitsCutover, BEFORE_CUTOVER } from '../../core/activity/migration.ts';
import { awaitsSafetyBackup, restoreStopsBackups } from '../../core/activity/restore.ts';
import { workUnderWay } from '../../core/activity/underWay.ts';
import type { Plan, Step } from '../../core/decisions.ts';
import { hasEnded } from '../../core/interpret.ts';
import { type PlannerInput, wait } from '../../core/planner.ts';
import type { ProblemDraft } from '../../core/problems.ts';
import type { DefinitionOf } from '../../core/stepDefinition.ts';
import { isResharding } from './agents.ts';
import { isSnapshot, storageNameOf, waitedFor } from './catalog/backups.ts';
import { hasAcknowledged } from './goals.ts';
import type { BackupMethod } from './method.ts';
import { agentMethod, methodFor } from './methods.ts';
import { snapshotWait } from './snapshots/snapshots.ts';
import { backupState, policyOf } from './state.ts';
import type { BackupRequest } from './types.ts';

const YIELD_LIMIT: Millis = HOUR;

/** Backups are ordered against the steps of every feature. */
export interface QueueInput extends PlannerInput {
  readonly definitionOf: DefinitionOf;
}

function conflicts({ state, observed, desired, all, definitionOf }: QueueInput, step: Step): boolean {
  const definition = definitionOf(step);
  const { backupJobs, interruptsBackup } = definition.conflicts;
  if (interruptsBackup(step)) return false;
  return (
    backupJobs !== 'none' ||
    definition
      .disruptions(step, { state, observed, desired })
      .some(({ member }) => all.some((view) => view.member.name === member && !hasEnded(view)))
  );
}

/** Replaces the plan's action with a wait. */
const heldUntil = (plan: Plan, event: string): Plan => ({
  ...plan,
  act: null,
  waits: [wait('BackupRunning', `waiting for ${event}; next: ${plan.act?.detail}`), ...plan.waits],
});

export const conflictsWithBackup = (input: QueueInput, { act }: Plan): boolean =>
  act?.steps.some((step) => conflicts(input, step)) === true;

export const holdForBackup = (input: QueueInput, plan: Plan, backup: string): Plan =>
  conflictsWithBackup(input, plan) ? heldUntil(plan, `backup ${backup} to finish or be cancelled`) : plan;

export const conflictsWithJobs = ({ definitionOf }: QueueInput, { act }: Plan): boolean =>
  act?.steps.some((step) => definitionOf(step).conflicts.backupJobs === 'all') === true;

/** Jobs other than backups are retried, so a step waits no longer than this for one. */
const JOB_GRACE: Millis = 120_000;

export function holdForJob(input: QueueInput, plan: Plan): Plan {
  const { job } = backupState(input.state);
  if (job === null || !conflictsWithJobs(input, plan) || Math.abs(input.now - job.startedAt) > JOB_GRACE)
    return plan;
  return heldUntil(plan, 'a backup job to finish');
}

/** The safety backup is a part of its restore. */
export const workBesideBackup = (input: PlannerInput): readonly Activity[] =>
  workUnderWay(input).filter(({ kind }) => FAMILIES[kind] !== 'Restore' || !awaitsSafetyBackup(input.state));

/** The rollout, operation or maintenance task that goes before a queued backup. */
export function otherWork(input: QueueInput, plan: Plan): string | null {
  const { state, observed } = input;
  if (awaitsSafetyBackup(state)) return null;
  const task =
    observed.maintenance?.[0]?.task ?? observed.handOvers?.[0]?.task ?? observed.backup?.waitingTask;
  if (task != null) return `maintenance task ${task}`;
  const moving = workUnderWay(input).filter((other) => !isIdle(input, plan, other));
  const between = plan.waits.find(({ on }) => on === 'ClientsLookAgain' || on === 'BalancerFinishing');
  const next = conflictsWithBackup(input, plan) ? plan.act : between;
  const coming = next ? [activity('Rollout', `a rollout: ${next.detail}`)] : [];
  return meet('Backup', [...moving, ...coming]).defersTo?.name ?? null;
}

/** An operation that waits for a window, or a drain that only the balancer works on, may take days. */
function isIdle({ state, observed }: PlannerInput, plan: Plan, { kind }: Activity): boolean {
  if (isOperation(kind))
    return plan.waits.some(({ on }) => on === 'MaintenanceWindow' || on === 'IndexBuildRunning');
  if (kind !== 'ShardRemoval') return false;
  const { problem, facts: { failure } = {} } = observed.drain ?? {};
  const retries = failure && !isPersistent(failure) && failure.ageMillis < retryDelay(failure);
  const betweenMoves = state.lastMove !== undefined && (problem !== undefined || retries);
  return !betweenMoves && plan.act?.because !== 'ShardRemoval';
}

export const notConfigured = ({ desired }: PlannerInput): ProblemDraft => ({
  code: 'BackupsNotConfigured',
  message: `set spec.backup of ${desired.name} to enable backups`,
});

/** Why the database can run no job of this method. */
export function databaseObstacle(
  input: PlannerInput,
  method: BackupMethod = agentMethod(input),
): ProblemDraft | null {
  const { desired, state } = input;
  if (policyOf(input) === undefined) return notConfigured(input);
  if (desired.deleting !== null) return { code: 'BackupsEnded', message: 'the database is being deleted' };
  if (desired.paused) return { code: 'BackupsPaused', message: 'the database is paused' };
  if (desired.suspend) return { code: 'BackupsSuspended', message: 'the database is suspended' };
  if (restoreStopsBackups(state))
    return awaitsCutover(state)
      ? { code: 'BackupsAwaitCutover', message: BEFORE_CUTOVER }
      : { code: 'BackupsAwaitRestore', message: 'a restore is in progress' };
  return method.agentObstacle(input, (view) => hasAcknowledged(input, view));
}

/** Why a queued backup does not start; null if it can. */
export function queueReason(input: PlannerInput, backup: BackupRequest, busy: string | null): string | null {
  const { task, lockWait } = backupState(input.state).job ?? {};
  if (task?.kind === 'backup') return `waiting for backup ${task.name}${lockWait ? `: ${lockWait}` : ''}`;
  const other = meet('Backup', workBesideBackup(input)).waitsFor;
  // `databaseObstacle` names a restore or a migration.
  if (other !== undefined && !restoreStopsBackups(input.state)) return `waiting for ${other.name}`;
  if (busy !== null && waitedFor(input, backup) < YIELD_LIMIT) return `waiting for ${busy}`;
  const storage = storageNameOf(input, backup);
  const method = methodFor(input, backup);
  const obstacle =
    databaseObstacle(input, method) ??
    method.storageObstacle(input, storage) ??
    method.backupWait(input, backup);
  if (obstacle !== null) return obstacle.message;
  if (!isSnapshot(backup)) return null;
  // During resharding, a snapshot would fail, but only after copying every shard.
  return isResharding(input) ? 'waiting for resharding to finish' : snapshotWait(input, storage);
}
