/** Updates `state.restore` from an observation: moves the active restore through its stages, and records results. */
import { formatDuration, MINUTE, type Millis } from '../../../base/units.ts';
import type { PbmRequest } from '../../../protocol/pbm.ts';
import { pbmLeader } from '../backup/goals.ts';
import { type MemberView, views } from '../interpret.ts';
import { pbmRestoreRefusal } from '../pbmVersions.ts';
import type { PlannerInput } from '../planner.ts';
import { isRouter } from '../topology.ts';
import type { Desired, MemberState, Observed, State } from '../types.ts';
import { describeSource, restoreProblems, selects } from './checks.ts';
import { jobId, openTasks, reportedJob, STAGE_ORDER, STAGES, stageObstacle } from './stages.ts';
import { awaitsClone, recoveryUserOf, withActive, withRestore } from './state.ts';
import type {
  ActiveRestore,
  EndedRestore,
  RestoreHold,
  RestoreOutcome,
  RestoreRequest,
  RestoreStage,
} from './types.ts';

/** After a failure, cleanup may hold the locks and delay the result for this long. Then it continues in the background. */
export const CLEANUP_LIMIT: Millis = MINUTE;

export function trackRestores(state: State, desired: Desired, observed: Observed, now: Millis): State {
  if (state.restore === undefined && observed.restores === undefined && !desired.clone) return state;
  const sceneOf = (current: State): PlannerInput => ({
    state: current,
    desired,
    observed,
    now,
    all: views(current, observed),
  });
  let next = rejectRequests(sceneOf(markClone(forgetReported(state, observed), desired)));
  while (next.restore?.active !== undefined) {
    const moved = proceed(sceneOf(next), next.restore.active);
    if (moved === next) break;
    next = moved;
  }
  return next;
}

/** The requests that have neither begun nor ended, oldest first. */
export const queuedRestores = ({
  observed,
  state: { restore },
}: Pick<PlannerInput, 'observed' | 'state'>): readonly RestoreRequest[] =>
  (observed.restores ?? []).filter(
    ({ uid }) => uid !== restore?.active?.uid && !restore?.ended?.some((e) => e.uid === uid),
  );

function forgetReported(state: State, { restores = [] }: Observed): State {
  const before = state.restore?.ended ?? [];
  const ended = before.filter(({ uid }) => restores.some((request) => request.uid === uid));
  return ended.length === before.length ? state : withRestore(state, { ended });
}

function markClone(state: State, desired: Desired): State {
  if (!desired.clone || state.restore?.initialRestore !== undefined || state.restore?.hold !== undefined)
    return state;
  if (state.replicaSets.every((set) => set.stage === 'bootstrap'))
    return withRestore(state, { initialRestore: 'pending' });
  // It may have been in use, so it is not overwritten.
  const message = 'there is no record that spec.dataSource was restored';
  return withRestore(state, { hold: { reason: 'LegacyRestoreUnproven', message, namespaces: [] } });
}

const withEnded = (state: State, ended: EndedRestore): State =>
  withRestore(state, { ended: [...(state.restore?.ended ?? []), ended] });

const DELETED = 'the database is being deleted';

function rejectRequests(input: PlannerInput): State {
  const { desired, now } = input;
  return queuedRestores(input).reduce((state, request) => {
    const problem =
      desired.deleting === null
        ? (pbmRestoreRefusal(input, request) ?? restoreProblems(request, desired, state)[0]?.message)
        : DELETED;
    if (problem === undefined) return state;
    const outcome = { state: 'Failed', message: `${problem}; no data was changed`, at: now } as const;
    const held =
      awaitsClone(state) && state.restore?.hold === undefined ? withHold(state, request, outcome) : state;
    return withEnded(held, { uid: request.uid, ...outcome });
  }, input.state);
}

function withHold(
  state: State,
  restore: RestoreRequest & Partial<Pick<ActiveRestore, 'balancer'>>,
  outcome: RestoreOutcome,
): State {
  const unknown = outcome.state === 'Unknown';
  const affected = [restore.namespaces, state.restore?.hold?.namespaces ?? restore.namespaces];
  const balancer = restore.balancer ?? state.restore?.hold?.balancer;
  const hold: RestoreHold = {
    reason: unknown ? 'RestoreOutcomeUnknown' : 'RestoreFailed',
    message: `restore ${restore.name} ${unknown ? 'has an unknown outcome' : 'failed'}: ${outcome.message}`,
    namespaces: affected.some((names) => names.length === 0) ? [] : [...new Set(affected.flat())],
    ...(balancer === undefined ? {} : { balancer }),
    ...(unknown && state.restore?.active?.source.physical ? { physical: true } : {}),
  };
  return withRestore(state, { hold });
}

/** Makes one transition, or returns the same state. */
function proceed(input: PlannerInput, restore: ActiveRestore): State {
  const { state, desired, now } = input;
  if (desired.deleting !== null)
    return finish(state, restore, { state: 'Failed', message: DELETED, at: now });
  if (desired.paused)
    return restore.waitingSince === null ? state : withActive(state, { waitingSince: null });
  const moved =
    adoptStartedJob(input, restore) ?? (STAGES[restore.stage].job ? followJob(input, restore) : null);
  if (moved !== null) return moved;
  const obstacle = stageObstacle(input, restore);
  if (obstacle !== null) return enforceLimit(input, restore, obstacle);
  return STAGES[restore.stage].job || openTasks(input, restore).length > 0
    ? state
    : nextStage(input, restore, restore.stage);
}

const jobOn = ({ member }: MemberView, accepted: boolean): ActiveRestore['job'] => ({
  member: member.name,
  serviceId: member.serviceId ?? '',
  accepted,
});

/** If the store was rolled back to a copy, PBM may have run this restore already. The data must not be dropped again. */
function adoptStartedJob(input: PlannerInput, restore: ActiveRestore): State | null {
  if (restore.outcome !== undefined || (restore.stage === 'restoreData' && restore.job !== null)) return null;
  const id = jobId({ uid: restore.uid, stage: 'restoreData' });
  const member = input.all.find(({ facts }) => facts?.pbm?.requests.some((request) => request.id === id));
  if (member === undefined) return null;
  return withActive(input.state, { stage: 'restoreData', touched: true, job: jobOn(member, true) });
}

function followJob(input: PlannerInput, restore: ActiveRestore): State | null {
  const { job, waitingSince, pbmName } = restore;
  if (job === null) {
    const leader = pbmLeader(input);
    return leader === null ? null : withActive(input.state, { job: jobOn(leader, false) });
  }
  const report = reportedJob(input, restore);
  if (report === undefined) return null;
  if (report.name !== undefined && report.name !== pbmName)
    return withActive(input.state, { pbmName: report.name });
  if (report.state !== 'running') return endJob(input, restore, report);
  return job.accepted && waitingSince === null
    ? null
    : withActive(input.state, { job: { ...job, accepted: true }, waitingSince: null });
}

function endJob(input: PlannerInput, restore: ActiveRestore, report: PbmRequest): State {
  if (report.state !== 'succeeded') return fail(input, restore, report.message, report.state === 'unknown');
  if (restore.stage !== 'restoreData') return nextStage(input, restore, restore.stage);
  const message = `restored ${restore.namespaces.join(', ') || 'all data'} from ${describeSource(restore.source, restore.time)}`;
  return nextStage(
    input,
    { ...restore, outcome: { state: 'Succeeded', message, at: input.now } },
    'restoreData',
  );
}

function enforceLimit(input: PlannerInput, restore: ActiveRestore, obstacle: string): State {
  const { state, now } = input;
  const { stage, waitingSince, outcome } = restore;
  if (waitingSince === null) return withActive(state, { waitingSince: now });
  const { limit, tasks } = STAGES[stage];
  const overdue = now - waitingSince >= limit;
  if (outcome === undefined) {
    if (state.retries.some((r) => r.action === stage && r.refused !== undefined))
      return fail(input, restore, obstacle, false);
    const mayHaveStarted = stage === 'restoreData' && restore.touched && restore.job !== null;
    return overdue
      ? fail(input, restore, `${obstacle} (gave up after ${formatDuration(limit)})`, mayHaveStarted)
      : state;
  }
  if (!overdue && (outcome.state === 'Succeeded' || now - outcome.at < CLEANUP_LIMIT)) return state;
  // Cleanup steps are never skipped, but they must not block the repair that they may be waiting for.
  return tasks === undefined ? nextStage(input, restore, stage) : endExclusion(state);
}

function fail(input: PlannerInput, restore: ActiveRestore, cause: string, unknown: boolean): State {
  const effect = restore.touched ? 'the data may be incomplete' : 'no data was changed';
  const outcome: RestoreOutcome = {
    state: unknown ? 'Unknown' : 'Failed',
    message: `${unknown ? 'lost track of PBM' : `could not ${STAGES[restore.stage].description}`}: ${cause}; ${effect}`,
    at: input.now,
  };
  const state =
    restore.touched || awaitsClone(input.state) ? withHold(input.state, restore, outcome) : input.state;
  return nextStage({ ...input, state }, { ...restore, outcome }, 'restoreData');
}

function nextStage(input: PlannerInput, restore: ActiveRestore, after: RestoreStage): State {
  const stage = STAGE_ORDER.slice(STAGE_ORDER.indexOf(after) + 1).find((name) =>
    STAGES[name].needed(restore, input),
  );
  const { outcome } = restore;
  let state = withActive(
    { ...input.state, retries: input.state.retries.filter(({ action }) => action !== restore.stage) },
    { ...restore, stage: stage ?? restore.stage, completed: [], waitingSince: null, job: null },
  );
  if (after === 'createRecoveryUser') state = withRestore(state, { recoveryUser: recoveryUserOf(restore) });
  if (stage === 'releaseRecoveryUser') state = withRestore(state, { recoveryUser: undefined });
  if (stage === 'stopRouters')
    state = withActive({ ...state, configVersion: state.configVersion + 1 }, { routersStopped: true });
  if (outcome === undefined || stage === 'resetUsers') return state;
  state = endExclusion(state);
  return stage === undefined ? finish(state, restore, { ...outcome, at: input.now }) : state;
}

/** Releases the locks. The provisioning planner starts the routers, with a newer config than the one that stopped them. */
function endExclusion(state: State): State {
  const restore = state.restore?.active;
  if (restore?.exclusive !== true) return state;
  const released = withActive(state, { exclusive: false });
  if (!restore.routersStopped) return released;
  const restarted = (member: MemberState): MemberState =>
    isRouter(member) && member.stage === 'active'
      ? { ...member, stage: 'deployed', activated: null, unanswered: [] }
      : member;
  return { ...released, configVersion: state.configVersion + 1, members: state.members.map(restarted) };
}

function finish(state: State, restore: ActiveRestore, outcome: RestoreOutcome): State {
  const { uid, startedAt, pbmName, namespaces } = restore;
  const result = { uid, startedAt, ...outcome, ...(pbmName === undefined ? {} : { pbmName }) };
  const ended = withEnded(withRestore(state, { active: undefined }), result);
  if (outcome.state !== 'Succeeded') return ended;
  const hold = state.restore?.hold;
  const damaged = hold?.namespaces ?? [];
  const repaired =
    namespaces.length === 0 || (damaged.length > 0 && damaged.every((name) => selects(namespaces, name)));
  const proves = repaired && (awaitsClone(state) || hold?.reason === 'LegacyRestoreUnproven');
  return withRestore(ended, {
    restoredAt: outcome.at,
    hold: repaired ? undefined : hold,
    ...(proves ? { initialRestore: 'proven' } : {}),
  });
}
