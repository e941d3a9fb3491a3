/** Updates `state.restore` from an observation: moves the active restore through its stages, and records results. */

import { formatDuration, MINUTE, type Millis } from '../../../../base/units.ts';
import { storedNameOf, withStoredName } from '../../../../model/kinds/backup.ts';
import type { BackupJobReport } from '../../../../protocol/backups.ts';
import { STILL_DROPPING } from '../../../../protocol/dataDirectory.ts';
import { UNKNOWN } from '../../../../protocol/restoreCause.ts';
import { awaitsClone } from '../../core/activity/restore.ts';
import type { MemberView } from '../../core/interpret.ts';
import { applyUpdates, type PlannerInput, withState } from '../../core/planner.ts';
import { withoutRetry } from '../../core/state.ts';
import type { Desired, Observed, State } from '../../core/types.ts';
import { backupLeader } from '../backup/agents.ts';
import { unprotectedWarning } from './contents.ts';
import { resolveInterrupted } from './interrupted.ts';
import { confirmKeptData, expireKeptData, safetySource } from './kept.ts';
import { linkRestores } from './keptRecovery.ts';
import {
  absenceNotes,
  awaitsLostHosts,
  membersAreWorking,
  openingFailure,
  unopenedSet,
  withoutFailedMembers,
} from './members.ts';
import { wantsCheck } from './method.ts';
import {
  followsOutcome,
  includesStage,
  isPast,
  type PlannedStage,
  remainingStages,
  stagesOf,
  unsavedOplogWarning,
} from './methods.ts';
import {
  CLEANUP_LIMIT,
  endExclusion,
  finish,
  withDataProven,
  withHold,
  withRoutersStarted,
} from './outcome.ts';
import { DELETED, endBackupForRestore, queuedRestores, rejectRequests, trackPreparation } from './queue.ts';
import { keptBalancer, settingsNotes } from './settings.ts';
import { preparationFailure, preparationOf, preparationPending } from './snapshots/preparation.ts';
import { hasDataFiles } from './source.ts';
import { isCheckRunning, jobId, openTasks, reportedJob, STAGES, stageObstacle } from './stages.ts';
import { keptBy, recoveryUserOf, withActive, withRestore } from './state.ts';
import { adoptNewerData, forgetLostVolumes, switchMissedMembers } from './switch.ts';
import { trackExpiry } from './ttlExpiry.ts';
import type { ActiveRestore, RestoreFailure, RestoreOutcome, RestoreStage } from './types.ts';

export function trackRestores(input: PlannerInput): State {
  const { desired, observed } = input;
  let next = applyUpdates(input, [adoptNewerData, trackExpiry]);
  if (next.restore === undefined && observed.restores === undefined && !desired.clone) return next;
  next = markClone(forgetReported(next, observed), desired);
  next = applyUpdates(withState(input, next), [
    resolveInterrupted,
    switchMissedMembers,
    linkRestores,
    confirmKeptData,
    expireKeptData,
    trackPreparation,
    rejectRequests,
    endBackupForRestore,
  ]);
  while (next.restore?.active !== undefined) {
    const moved = proceed(withState(input, next), next.restore.active);
    if (moved === next) break;
    next = moved;
  }
  return next;
}

function forgetReported(state: State, { restores = [] }: Observed): State {
  const before = state.restore?.ended ?? [];
  const ended = before.filter(({ uid }) => restores.some((request) => request.uid === uid));
  return ended.length === before.length ? state : withRestore(state, { ended });
}

function markClone(state: State, desired: Desired): State {
  if (!desired.clone || state.restore?.initialRestore !== undefined || state.restore?.hold !== undefined)
    return state;
  // The database's own data may take the place of the source.
  if (state.searchesOwnData) return state;
  if (state.replicaSets.every((set) => set.stage === 'bootstrap'))
    return withRestore(state, { initialRestore: 'pending' });
  // The resource was applied again. If the volumes turn out to be empty, the state begins again.
  if (state.retained) return withRestore(state, { initialRestore: 'proven' });
  // The database may have been in use, so it is not overwritten.
  const message = 'there is no record that spec.dataSource was restored';
  return withRestore(state, { hold: { reason: 'LegacyRestoreUnproven', message, namespaces: [] } });
}

/** Makes one transition, or returns the same state. */
function proceed(input: PlannerInput, restore: ActiveRestore): State {
  const { state, desired, now } = input;
  if (desired.deleting !== null)
    return finish(state, restore, { state: 'Failed', message: DELETED, at: now });
  if (desired.paused)
    return restore.waitingSince === null ? state : withActive(state, { waitingSince: null });
  if (restore.stage === 'verifyBackup' && !includesStage(stagesOf(restore), restore.stage)) {
    const readsBalancer =
      desired.sharded !== null && restore.source?.snapshot !== undefined && restore.failure === undefined;
    return nextStage(input, readsBalancer ? { ...restore, balancer: keptBalancer(input, restore) } : restore);
  }
  const failure = restore.damage ?? snapshotFailure(input, restore);
  if (failure !== null) return fail(input, restore, failure);
  const moved =
    (restore.stage === 'openSnapshot' ? withoutFailedMembers(input, restore) : null) ??
    (restore.stage === 'switchData' ? forgetLostVolumes(state) : null) ??
    adoptStartedJob(input, restore) ??
    followDrop(state, restore) ??
    (STAGES[restore.stage].job ? followJob(input, restore) : null);
  if (moved !== null) return moved;
  const obstacle = stageObstacle(input, restore);
  if (obstacle !== null) return enforceLimit(input, restore, obstacle);
  return STAGES[restore.stage].job || openTasks(input, restore).length > 0
    ? state
    : nextStage(input, restore);
}

function snapshotFailure(input: PlannerInput, restore: ActiveRestore): RestoreFailure | null {
  const message = restore.stage === 'openSnapshot' ? openingFailure(input, restore) : null;
  if (message !== null) return { message };
  const preparation = preparationOf(input.state, restore.uid);
  return restore.stage === 'loadSnapshot' && preparation ? preparationFailure(preparation) : null;
}

const jobOn = ({ member }: MemberView, accepted: boolean): ActiveRestore['job'] => ({
  member: member.name,
  serviceId: member.serviceId ?? '',
  accepted,
});

/** If the store was rolled back to a copy, the job of this restore may have run already. The data must not be dropped again. */
function adoptStartedJob(input: PlannerInput, restore: ActiveRestore): State | null {
  if (
    restore.stage === 'restoreData'
      ? restore.job !== null
      : !includesStage(remainingStages(restore), 'restoreData')
  )
    return null;
  const id = jobId({ ...restore, stage: 'restoreData' });
  const member = input.all.find(({ facts }) => facts?.backup?.requests.some((request) => request.id === id));
  if (member === undefined) return null;
  return withActive(input.state, { stage: 'restoreData', touched: true, job: jobOn(member, true) });
}

/** A drop that has made progress continues at once, with a new time limit. */
function followDrop(state: State, { stage, left }: ActiveRestore): State | null {
  const retry = state.retries.find(
    ({ action, member, code, message }) =>
      action === stage && code === STILL_DROPPING && message !== left?.[member],
  );
  if (retry === undefined) return null;
  const { member, message } = retry;
  return withActive(withoutRetry(state, stage, member), {
    left: { ...left, [member]: message },
    waitingSince: null,
  });
}

function followJob(input: PlannerInput, restore: ActiveRestore): State | null {
  const { job, waitingSince } = restore;
  if (job === null) {
    const leader = backupLeader(input);
    return leader === null ? null : withActive(input.state, { job: jobOn(leader, false) });
  }
  const report = reportedJob(input, restore);
  if (report === undefined) return null;
  if (report.name !== undefined && report.name !== storedNameOf(restore) && restore.failure === undefined)
    return withActive(input.state, withStoredName(report.name));
  if (report.state !== 'running') return endJob(input, restore, report);
  return job.accepted && waitingSince === null
    ? null
    : withActive(input.state, { job: { ...job, accepted: true }, waitingSince: null });
}

function endJob(input: PlannerInput, restore: ActiveRestore, report: BackupJobReport): State {
  const { state, message, settings, cause = UNKNOWN } = report;
  if (state === 'succeeded')
    return nextStage(input, settings ? { ...restore, clusterSettings: settings } : restore);
  // The other jobs read no backup.
  return fail(
    input,
    restore,
    { message, ...(restore.stage === 'restoreData' && { cause }) },
    state === 'unknown',
  );
}

const LOST_HOSTS = 'a host that it needed was declared lost; another restore will use other hosts';
/** After this many, a check still runs to its end, but no longer resets its stage's time limit. */
const CHECK_RESTARTS = 2;

function enforceLimit(input: PlannerInput, restore: ActiveRestore, obstacle: string): State {
  const { state, now } = input;
  const { stage, waitingSince, outcome, restarts = 0 } = restore;
  const { limit = 5 * MINUTE, tasks, busy } = STAGES[stage];
  const refused = state.retries.some((r) => r.action === stage && r.refused !== undefined);
  const awaitsMembers =
    restore.touched && outcome === undefined && !refused && membersAreWorking(input, restore);
  if (isCheckRunning(input))
    return waitingSince === null || restarts >= CHECK_RESTARTS
      ? state
      : withActive(state, { waitingSince: null, restarts: restarts + 1 });
  if (busy?.(input) || awaitsMembers)
    return waitingSince === null ? state : withActive(state, { waitingSince: null });
  if (waitingSince === null) return withActive(state, { waitingSince: now });
  const lost = awaitsLostHosts(input, restore);
  const overdue = now - waitingSince >= limit || lost;
  if (outcome === undefined) {
    // A difference in the result may come from the backup, but also from the versions of the programs that restored it.
    if (refused)
      return fail(input, restore, { message: obstacle, ...(stage === 'checkResult' && { cause: UNKNOWN }) });
    if (!overdue) return state;
    // The data is back, and the ordinary repairs can deal with a missing majority.
    if (stage === 'switchBack' && (restore.failure !== undefined || unopenedSet(input) === undefined))
      return nextStage(input, restore);
    const mayHaveStarted = stage === 'restoreData' && restore.touched && restore.job !== null;
    const why = lost ? LOST_HOSTS : `${obstacle} (gave up after ${formatDuration(limit)})`;
    return fail(input, restore, { message: why }, mayHaveStarted);
  }
  // Even after a slow cleanup, pbm-agent gets its time to log out before its user is dropped.
  const mayWait = outcome.state === 'Succeeded' || stage === 'releaseRecoveryUser';
  if (!overdue && (mayWait || now - outcome.at < CLEANUP_LIMIT)) return state;
  if (STAGES[stage].optional) return fail(input, restore, { message: obstacle });
  if (tasks === undefined) return nextStage(input, restore);
  // Cleanup must not block the repair that it may be waiting for. Only a full restore makes it unnecessary.
  const superseded = queuedRestores(input).some(({ namespaces }) => namespaces.length === 0);
  return superseded ? finish(endExclusion(state), restore, outcome) : endExclusion(state);
}

const withWarning = (restore: ActiveRestore, warning: string | null): ActiveRestore =>
  warning === null ? restore : { ...restore, warnings: [...(restore.warnings ?? []), warning] };

function fail(
  input: PlannerInput,
  restore: ActiveRestore,
  { message, cause }: RestoreFailure,
  unknown = false,
): State {
  const { stage, touched, failure } = restore;
  const problem = `could not ${STAGES[stage].description}: ${message}`;
  const checking = stage === 'restoreSettings' || stage === 'dropIndexes' || stage === 'checkResult';
  if (STAGES[stage].optional || (checking && !wantsCheck(restore)))
    return nextStage(input, withWarning(restore, problem));
  // A rollback would lose the writes that applications have made since the data files were opened.
  if (checking && hasDataFiles(restore))
    return nextStage(
      input,
      { ...restore, unverified: problem },
      remainingStages(restore).filter(followsOutcome),
    );
  // A rollback reads another backup, so its own failure says nothing about the requested one.
  const firstCause = failure === undefined ? cause && { ...cause, message: problem } : failure.cause;
  const own: RestoreOutcome = {
    state: unknown ? 'Unknown' : 'Failed',
    message: unknown ? `lost track of ${STAGES[stage].job}: ${message}` : problem,
    ...(firstCause && { cause: firstCause }),
    at: input.now,
  };
  const rollingBack = touched && failure === undefined ? rollBack(input, restore, own) : null;
  if (rollingBack !== null) return rollingBack;
  const causes = failure === undefined ? own.message : `${failure.message}; the rollback ${own.message}`;
  const hasEndedJobs = stagesOf(restore).some(
    (each) => STAGES[each.stage].endsEarlierJobs && isPast(restore, each.stage),
  );
  const stillRunning = failure?.state === 'Unknown' && !hasEndedJobs;
  const outcome: RestoreOutcome = {
    ...own,
    ...(stillRunning ? { state: 'Unknown' } : {}),
    message: `${causes}; ${touched ? 'the data may be incomplete' : 'no data was changed'}`,
  };
  const state = touched || awaitsClone(input.state) ? withHold(input.state, restore, outcome) : input.state;
  const remaining = stagesOf(restore).filter(followsOutcome);
  return nextStage({ ...input, state }, { ...restore, outcome }, remaining);
}

/** Starts the stages again, with the kept data as their source. Null if there is none. */
function rollBack(input: PlannerInput, restore: ActiveRestore, failure: RestoreOutcome): State | null {
  const kept = keptBy(input.state, restore.uid);
  const source = kept?.backup === undefined ? null : safetySource(input, kept.backup);
  if (kept === undefined || (source !== null && 'unavailable' in source)) return null;
  const state = atStage(
    input.state,
    {
      ...restore,
      failure,
      source,
      time: null,
      transform: undefined,
      dropOnly: false,
      clusterSettings: undefined,
      restoredSettings: undefined,
      ...(source?.snapshot && { before: 'nothing', unfinishedIndexes: [] }),
    },
    'verifyBackup',
    input.now,
  );
  // After a switch there is no write block, so routers stay down until the next one.
  return restore.switches ? state : withRoutersStarted(state);
}

const atStage = (state: State, restore: ActiveRestore, stage: RestoreStage, now: Millis): State =>
  withActive(
    { ...state, retries: state.retries.filter(({ action }) => action !== restore.stage) },
    {
      ...restore,
      stage,
      stageSince: now,
      completed: [],
      damage: undefined,
      left: undefined,
      restarts: undefined,
      waitingSince: null,
      job: null,
    },
  );

function nextStage(
  input: PlannerInput,
  restore: ActiveRestore,
  remaining: readonly PlannedStage[] = remainingStages(restore),
): State {
  const { now, state: before } = input;
  const { outcome } = restore;
  const next = remaining.find(({ needed }) => needed(restore, input));
  if (outcome === undefined && (next === undefined || next.section === 'cleanup')) {
    const notes = [...resultNotes(input, restore), unprotectedWarning(input, restore)];
    const noted = notes.reduce(withWarning, restore);
    const proven = withDataProven(withActive(before, noted), noted, now);
    return nextStage({ ...input, state: proven }, proven.restore?.active ?? restore, remaining);
  }
  if (next === undefined)
    return outcome === undefined ? before : finish(endExclusion(before), restore, { ...outcome, at: now });
  const { stage, section } = next;
  // The prepared members may have become unreachable since the restore began.
  const unprepared =
    stage === 'openSnapshot' && preparationPending(input, preparationOf(before, restore.uid));
  if (unprepared) return fail(input, { ...restore, stage }, { message: unprepared });
  const reachesSave = includesStage(remaining.slice(0, remaining.indexOf(next) + 1), 'saveOplog');
  const warning = reachesSave ? unsavedOplogWarning(input, restore) : null;
  let state = atStage(before, withWarning(restore, warning), stage, now);
  if (STAGES[stage].impact) state = withActive(state, { outageSince: restore.outageSince ?? now });
  if (restore.stage === 'createRecoveryUser' && section === 'load')
    state = withRestore(state, { recoveryUser: recoveryUserOf(restore) });
  if (section === 'cleanup' && stage !== 'revokeAccess') state = endExclusion(state);
  return STAGES[stage].enter?.({ ...input, state }, restore) ?? state;
}

/** How the restored data differs from the backup. */
function resultNotes(input: PlannerInput, restore: ActiveRestore): readonly string[] {
  const { source, failure } = restore;
  if (failure !== undefined) return [];
  // The preparation of a snapshot has named its own.
  const absent = restore.switches && !source?.snapshot ? absenceNotes(input, restore) : [];
  return source === null ? absent : [...absent, ...settingsNotes(input, restore)];
}
