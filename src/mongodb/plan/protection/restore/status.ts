/** The status of a Restore, and how restores show in the status of their database. */

import { withoutUndo } from '../../../../model/display/undo.ts';
import { storedNameOf, withStoredName } from '../../../../model/kinds/backup.ts';
import type { Restore } from '../../../../model/kinds/restore.ts';
import type { Phase } from '../../../../model/schema/meta.ts';
import { UNRELATED } from '../../../../protocol/restoreCause.ts';
import { awaitsClone } from '../../core/activity/restore.ts';
import { JOB_PHASES } from '../../core/agentJob.ts';
import type { Plan } from '../../core/decisions.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { State } from '../../core/types.ts';
import { CLEANUP_LIMIT, describeUndo } from './outcome.ts';
import { describeProgress, holdOf } from './planner.ts';
import { queuedBehind, queuedRestores, waitReason } from './queue.ts';
import {
  describePreparation,
  PREPARING,
  preparationOf,
  preparationProgress,
} from './snapshots/preparation.ts';
import { formatTime, sourceStatusOf } from './source.ts';
import { keptBy } from './state.ts';
import type { ActiveRestore, EndedRestore, KeptData } from './types.ts';

type Status = NonNullable<Restore['status']>;

export function statusOf(
  state: NonNullable<Status['state']>,
  message: string,
  restore: Partial<EndedRestore>,
): Status {
  const { startedAt, at, rolledBack, outageMillis, oplogFile, omissions, cause = UNRELATED } = restore;
  const { backup, storage, skipped, replay, revert } = restore;
  const warnings = (skipped ?? []).map(
    (each) => `BackupStorage ${each.storage} was given up: ${each.message}`,
  );
  return {
    state,
    phase: JOB_PHASES[state],
    message,
    conditions: [],
    warnings,
    ...(backup && { backup, storage }),
    ...(skipped?.length && { skipped }),
    ...(state === 'Failed' && { cause }),
    ...(rolledBack ? { rolledBack } : {}),
    ...withStoredName(storedNameOf(restore)),
    ...(startedAt === undefined ? {} : { startedAt: formatTime(startedAt) }),
    ...(outageMillis === undefined ? {} : { outageMillis }),
    ...(oplogFile && { oplogFile }),
    ...(replay && { replay }),
    ...(omissions && { omissions }),
    ...(revert && { revert }),
    ...(at === undefined ? {} : { finishedAt: formatTime(at) }),
  };
}

export function restoreStatus(uid: string, input: PlannerInput, plan: Plan): Status {
  const { active, ended = [] } = input.state.restore ?? {};
  const result = ended.find((entry) => entry.uid === uid);
  if (result !== undefined)
    return { ...statusOf(result.state, result.message, result), ...keptStatus(keptBy(input.state, uid)) };
  if (active?.uid === uid) return activeStatus(input, active);
  const [first] = queuedRestores(input);
  const earlier = first === undefined || first.uid === uid ? undefined : queuedBehind(input, first.name);
  const lock = plan.waits.find(({ on }) => on === 'MaintenanceGrant')?.detail;
  const reason = earlier ?? lock ?? (first && waitReason(input, first)) ?? 'about to begin';
  const preparation = preparationOf(input.state, uid);
  if (preparation === undefined) return statusOf('Waiting', reason, {});
  const progress = input.desired.paused ? null : preparationProgress(input, uid);
  const message =
    preparation.readyAt === undefined
      ? `${describePreparation(preparation.checkOnly)} (${progress?.message ?? reason})`
      : `the snapshot is ${preparation.checkOnly ? 'checked' : 'prepared'}; next: replace the data (${reason})`;
  return {
    ...statusOf('Running', message, { ...preparation, ...sourceStatusOf(preparation.request) }),
    stage: PREPARING,
    ...progressStatus(input, uid),
  };
}

function progressStatus(input: PlannerInput, uid: string): Partial<Status> {
  const { doneBytes = 0, totalBytes = 0 } = preparationProgress(input, uid) ?? {};
  return totalBytes === 0 ? {} : { progress: { doneBytes, totalBytes } };
}

function keptStatus(kept: KeptData | undefined): Partial<Status> {
  if (kept === undefined || kept.expired) return {};
  const undoUntil = formatTime(kept.until);
  return {
    ...(kept.noCopyOf === undefined && { undoUntil, undoNote: describeUndo(kept, `until ${undoUntil}`) }),
    ...(kept.backup !== undefined && { safetyBackup: kept.backup }),
  };
}

/** The new status of an ended Restore whose kept data has gone; undefined while its status is right. */
export function statusWithoutUndo(
  state: State,
  uid: string,
  status: Partial<Status>,
): Partial<Status> | undefined {
  const { undoUntil, undoNote: _note, safetyBackup: _backup, ...rest } = status;
  const kept = keptBy(state, uid);
  const hasCollections = state.replacedCollections?.some(
    (each) => each.uid === uid && each.dropAt === undefined,
  );
  if (undoUntil === undefined || hasCollections || (kept !== undefined && !kept.expired)) return undefined;
  const why = 'the previous data has expired, was deleted or is in use again';
  return { ...rest, message: withoutUndo(status, why) };
}

/** For a Restore that the control plane lost with its store. */
export function recreatedStatus(kept: KeptData): Status {
  const message = `the control plane lost its record of this restore; ${describeUndo(kept, `until ${formatTime(kept.until)}`)}`;
  return { ...statusOf('Unknown', message, { at: kept.at }), ...keptStatus(kept) };
}

function activeStatus(input: PlannerInput, restore: ActiveRestore): Status {
  const { outcome } = restore;
  if (outcome !== undefined && outcome.state !== 'Succeeded' && input.now - outcome.at >= CLEANUP_LIMIT)
    return statusOf(outcome.state, outcome.message, { ...restore, ...outcome });
  const message = input.desired.paused ? 'the database is paused' : describeProgress(input, restore);
  const safetyBackup = keptBy(input.state, restore.uid)?.backup;
  return {
    ...statusOf('Running', message, { ...restore, ...sourceStatusOf(restore) }),
    stage: restore.stage,
    ...progressStatus(input, restore.uid),
    ...(safetyBackup && { safetyBackup }),
  };
}

/** The database's phase if a restore determines it. Members are expected to be unhealthy during one. */
export function restorePhase(input: Pick<PlannerInput, 'state' | 'observed'>): Phase | null {
  const active = input.state.restore?.active;
  const hold = holdOf(input);
  const onTrack = active !== undefined && (active.outcome?.state ?? 'Succeeded') === 'Succeeded';
  if (hold === undefined || onTrack) return active === undefined ? null : 'Reconciling';
  return hold.reason === 'RestoreFailed' && awaitsClone(input.state) ? 'Failed' : 'Degraded';
}
