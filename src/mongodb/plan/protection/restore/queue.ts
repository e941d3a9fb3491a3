/** Restores that have not begun: what they wait for, and when they are rejected. */

import { formatDuration, MINUTE, type Millis } from '../../../../base/units.ts';
import { meet } from '../../../../protocol/concurrency.ts';
import { planRollout } from '../../changes/rollout/rollout.ts';
import { asObstacle } from '../../core/activity/activity.ts';
import { awaitsClone, restoresUnderWay } from '../../core/activity/restore.ts';
import { meetingOf } from '../../core/activity/underWay.ts';
import { isOnLostHost } from '../../core/damage.ts';
import type { Decision } from '../../core/decisions.ts';
import { isHealthy, type MemberView, majority } from '../../core/interpret.ts';
import { workOf } from '../../core/memberWork.ts';
import { endWaitText, type Obstacle, reasonOf, stoppedObstacle, withCommand } from '../../core/obstacle.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { cancelRestoreText } from '../../core/remedyScope.ts';
import { isHandingOver } from '../../core/replicaSetState.ts';
import { stepText } from '../../core/stepNames.ts';
import { isRouter, memberHost } from '../../core/topology.ts';
import type { State } from '../../core/types.ts';
import { workingRouter } from '../../lifecycle/sharding/routers.ts';
import { restorableRanges } from '../backup/catalog/ranges.ts';
import { endBackup } from '../backup/jobs.ts';
import { isContinuous, withBackup } from '../backup/state.ts';
import { withYielding, yieldingTo } from '../backup/yielding.ts';
import { acceptRestore } from './accept.ts';
import { preparedSource, withChosenSource } from './fallback.ts';
import { hasPrimaries, isUnreachable } from './members.ts';
import { withEnded, withHold } from './outcome.ts';
import { membersWithRoom } from './snapshots/method.ts';
import {
  canPrepare,
  endPreparation,
  followPreparation,
  measuredReplay,
  preparationFailure,
  preparationOf,
  preparationPending,
  startPreparation,
} from './snapshots/preparation.ts';
import { expansionPending } from './snapshots/volumeSize.ts';
import { sourceStatusOf } from './source.ts';
import type { AcceptedRestore, Preparation, RestoreFailure, RestoreRequest } from './types.ts';

export const DELETED = 'the database is being deleted';

/** How long a restore lets an operation or a rollout finish. Either may be stuck on the damage that it repairs. */
const YIELD_LIMIT: Millis = 2 * MINUTE;
/** Above the time after which a silent agent is disconnected. */
const DISCONNECT_LIMIT: Millis = MINUTE;

/** The requests that have neither begun nor ended, oldest first. */
export const queuedRestores = ({
  observed,
  state,
}: Pick<PlannerInput, 'observed' | 'state'>): readonly RestoreRequest[] =>
  (observed.restores ?? [])
    .filter(
      ({ uid }) => uid !== state.restore?.active?.uid && !state.restore?.ended?.some((e) => e.uid === uid),
    )
    .map((request) => withChosenSource(request, preparedSource(state, request)));

/** Starts the preparation for the first restore in the queue, follows it, and ends one that is no longer needed. */
export function trackPreparation(input: PlannerInput): State {
  const { state, desired } = input;
  const { active, preparation } = state.restore ?? {};
  const queue = queuedRestores(input);
  if (preparation !== undefined) {
    const { uid } = preparation.request;
    const running =
      active?.uid === uid &&
      active.outcome === undefined &&
      (active.failure === undefined || active.stage === 'loadSnapshot');
    if (!running && !queue.some((request) => request.uid === uid)) return endPreparation(state);
    if (desired.paused) return state;
    const followed = { ...input, state: followPreparation(input, preparation) };
    return turnToOtherStorage(followed, preparation) ?? checkInstead(followed);
  }
  return prepare(input, queue[0]);
}

function prepare(input: PlannerInput, request: RestoreRequest | undefined): State {
  const { state, desired } = input;
  const accepted = request && acceptRestore(input, request);
  if (!accepted?.ok || desired.deleting !== null || databaseObstacle(input) !== null) return state;
  const { source, time, before = 'nothing' } = accepted.value;
  if (source === null || before === 'nothing') return state;
  const members =
    before === 'check' ? input.all.filter(canPrepare) : membersWithRoom(input, { source, time });
  return startPreparation(input, accepted.value, members, before === 'check');
}

/** Begins the preparation again if the request now has another source. Null if it has not, or if that cannot be prepared. */
function turnToOtherStorage(input: PlannerInput, { request: earlier }: Preparation): State | null {
  const [request] = queuedRestores(input);
  if (request?.uid !== earlier.uid) return null;
  const idle = { ...input, state: endPreparation(input.state) };
  // An undo has a source only once it is accepted.
  const accepted = acceptRestore(idle, request);
  if (!accepted.ok || accepted.value.source?.storage === earlier.source?.storage) return null;
  const state = prepare(idle, request);
  return state.restore?.preparation === undefined ? null : state;
}

/** The oplog does not fit beside the current data, and the request allows deleting that data first. */
function checkInstead(input: PlannerInput): State {
  const [request] = queuedRestores(input);
  const preparation = request && preparationOf(input.state, request.uid);
  if (request === undefined || preparation?.checkOnly || measuredReplay(preparation) === 0)
    return input.state;
  const accepted = acceptRestore(input, request);
  return accepted.ok && accepted.value.before === 'check'
    ? startPreparation(input, accepted.value, input.all.filter(canPrepare), true)
    : input.state;
}

/** The time that a preparation takes does not count as waiting. */
function waitingSince({ state, now }: PlannerInput, { uid, createdAt = now }: RestoreRequest): Millis {
  const preparation = preparationOf(state, uid);
  return preparation === undefined ? createdAt : (preparation.readyAt ?? now);
}

export function rejectRequests(input: PlannerInput): State {
  return queuedRestores(input).reduce((state, request) => {
    const failure = rejection(input, request);
    if (failure === null) return state;
    const message = `${failure.message}; no data was changed`;
    const cause = failure.cause && { cause: { ...failure.cause, message: failure.message } };
    const outcome = { ...cause, state: 'Failed', message, at: input.now } as const;
    const held =
      awaitsClone(state) && state.restore?.hold === undefined ? withHold(state, request, outcome) : state;
    return withEnded(held, {
      uid: request.uid,
      ...sourceStatusOf(preparationOf(state, request.uid)?.request ?? request),
      ...outcome,
    });
  }, input.state);
}

function rejection(input: PlannerInput, request: RestoreRequest): RestoreFailure | null {
  const { desired, state, now } = input;
  if (desired.deleting !== null) return { message: DELETED };
  if (expansionPending(input) !== null) return null;
  const preparation = preparationOf(state, request.uid);
  const failure = preparation && preparationFailure(preparation);
  const accepted = acceptRestore(input, request);
  // A refusal for lack of space names more remedies than the agents know.
  if (failure && (accepted.ok || measuredReplay(preparation) === 0))
    return {
      ...failure,
      message: `could not ${preparation.checkOnly ? 'read the snapshot' : 'prepare the data'} on ${failure.message}`,
    };
  const { startWithinMillis = Number.POSITIVE_INFINITY } = request;
  // A clone has no data that a late restore could replace.
  if (now - waitingSince(input, request) > startWithinMillis && !awaitsClone(state)) {
    const reason = waitReason(input, request);
    return {
      message: `expired: it could not start within ${formatDuration(startWithinMillis)}${reason === null ? '' : ` (${reason})`}`,
    };
  }
  const [problem] = accepted.ok || state.restore?.active?.exclusive ? [] : accepted.error;
  return problem ? { message: problem.message } : null;
}

export function waitReason(input: PlannerInput, request: RestoreRequest): string | null {
  const accepted = acceptRestore(input, request);
  if (accepted.ok) return withCommand(obstacleOf(input, accepted.value));
  return expansionPending(input) ?? accepted.error[0]?.message ?? null;
}

/** Whether the restore keeps the current data for an undo, or the archive has it without the running snapshot. */
const losesNoData = (input: PlannerInput, { keeps }: AcceptedRestore): boolean =>
  keeps !== 'nothing' ||
  (isContinuous(input) && restorableRanges(input).some(({ endReason }) => endReason === undefined));

/**
 * Ends the backup job that is the last obstacle to a restore. An automatic backup is cancelled. Any job is given up without a primary
 * or without its agent, because it then cannot finish, and takes minutes to time out.
 */
export function endBackupForRestore(input: PlannerInput): State {
  const { state, now } = input;
  const [request] = queuedRestores(input);
  const job = state.backup?.job;
  if (job == null || request === undefined) return state;
  const idle = withBackup(state, { job: null, applied: null });
  const accepted = acceptRestore(input, request);
  if (!accepted.ok || restoreObstacle({ ...input, state: idle }, accepted.value) !== null) return state;
  const silent = now - (job.silentSince ?? now) >= DISCONNECT_LIMIT;
  if (hasPrimaries(input) && !silent)
    return meet('Backup', [{ kind: 'ExclusiveRestore' }]).stoppedBy && losesNoData(input, accepted.value)
      ? withYielding(state, yieldingTo(input, `restore ${request.name}`))
      : state;
  if (job.task.kind !== 'backup') return idle;
  const cause = silent ? `the agent of ${job.via} does not report it` : 'the database has no primary';
  const message = `${cause}, and restore ${request.name} replaces its data`;
  return endBackup(idle, job, job.task, { state: 'failed', message }, now);
}

/** The members could not prepare the data yet. A long recovery extends the wait, but a member that cannot start does not. */
const isResuming = ({ state, all }: PlannerInput): boolean =>
  state.resumingSince !== undefined ||
  (state.operation?.work.kind === 'Suspension' && all.some((view) => workOf(view)?.phase === 'starting'));

function databaseObstacle(input: PlannerInput): Obstacle | null {
  const { state, desired } = input;
  const stopped = stoppedObstacle(desired);
  if (stopped !== null) return stopped;
  if (isResuming(input)) return 'the database is being resumed';
  const other = meet('Restore', restoresUnderWay(state)).waitsFor;
  if (other !== undefined) return other.text;
  if (state.replicaSets.some(({ role, stage }) => role !== 'shardServer' && stage !== 'ready'))
    return 'the database is being created';
  return expansionPending(input);
}

/** Why the restore cannot begin now, apart from maintenance locks. */
function obstacleOf(input: PlannerInput, request: AcceptedRestore): Obstacle | null {
  const prepares = request.before === 'prepare' || request.before === 'check';
  return (
    databaseObstacle(input) ??
    (prepares ? preparationPending(input, preparationOf(input.state, request.uid)) : null) ??
    otherObstacle(input, request)
  );
}

export const restoreObstacle = (input: PlannerInput, request: AcceptedRestore): string | null =>
  reasonOf(obstacleOf(input, request));

/** Why the restore could not begin after its own preparation, with the command that ends the wait. */
export const externalObstacle = (input: PlannerInput, request: AcceptedRestore): string | null =>
  withCommand(databaseObstacle(input) ?? otherObstacle(input, request));

function otherObstacle(input: PlannerInput, request: AcceptedRestore): Obstacle | null {
  const { state, now } = input;
  // The election after a planned step-down is no damage, and the rest of the oplog can be saved only after it.
  const electing = !hasPrimaries(input) && state.replicaSets.some((set) => isHandingOver(set, now));
  if (electing) return 'a new primary is being elected';
  const yields = now - waitingSince(input, request) < YIELD_LIMIT && hasPrimaries(input);
  const work = request.switches ? 'Restore' : 'InPlaceRestore';
  return (
    (yields ? workInProgress(input, work) : null) ??
    (now - waitingSince(input, request) < DISCONNECT_LIMIT ? lingeringHost(input) : null) ??
    (request.switches ? switchObstacle(input) : inPlaceObstacle(input, request)) ??
    // Last, because a backup is ended only once nothing else is in the way, and would hide a lost host for minutes.
    asObstacle(meetingOf(input, work).waitsFor)
  );
}

/** A dead host counts as connected until its connection times out, and a restore that began on it would fail. */
function lingeringHost({ all, observed }: PlannerInput): string | null {
  const member = all.find((view) => view.observed?.connected && isOnLostHost(observed, view.member))?.member;
  return member === undefined ? null : `host ${member.host} is declared lost, but still appears connected`;
}

/** A step of the platform, and a rollout between two restarts, count as a rollout. */
function workInProgress(input: PlannerInput, work: 'Restore' | 'InPlaceRestore'): Obstacle | null {
  const { state } = input;
  const { defersTo } = meetingOf(input, work);
  if (defersTo !== undefined && defersTo.kind !== 'Rollout') return asObstacle(defersTo);
  if (meet(work, [{ kind: 'Rollout' }]).defersTo === undefined) return null;
  const pending = state.pending.find((p) => state.members.some(({ name }) => name === p.member));
  if (pending !== undefined) return `${stepText(pending.action, pending.member)} is running`;
  return defersTo || planRollout(input)?.decisions.some(isMoving) ? 'a rolling restart is in progress' : null;
}

/** A rollout that waits for a maintenance window or for a user does not hold up a restore. */
const isMoving = (decision: Decision): boolean =>
  decision.kind === 'act' || (decision.kind === 'wait' && decision.on === 'ClientsLookAgain');

function inPlaceObstacle(input: PlannerInput, { source }: AcceptedRestore): string | null {
  const { state, desired, all } = input;
  if (!hasPrimaries(input) || state.restore?.reopening !== undefined)
    return 'a replica set has no primary; repair it, or restore all data';
  const shard = state.replicaSets.find(({ role, registered }) => role === 'shardServer' && !registered);
  if (shard !== undefined) return `shard ${shard.name} has not been added yet`;
  if (desired.sharded !== null && workingRouter(all) === null) return 'no router is available';
  const unhealthy = source?.physical ? all.find((view) => !isHealthy(view, all)) : undefined;
  return unhealthy === undefined ? null : `${unhealthy.member.name} is not healthy`;
}

function switchObstacle(input: PlannerInput): string | null {
  const staying = input.all.filter(({ member }) => member.stage !== 'removing');
  for (const [name, members] of Map.groupBy(staying, ({ member }) => member.replicaSet)) {
    const absent = members.filter((view) => isUnreachable(input, view));
    const hosts = [...new Set(absent.map(({ member }) => member.host ?? ''))];
    if (absent.length === members.length && !absent.some(({ member }) => member.lost))
      return input.observed.capabilities.externalRuntimes
        ? `no pod of ${name} is running; follow status.remedies of the MongoDB`
        : `no member of ${name} is reachable; start the agent on ${hosts.join(' or ')}, or declare a host lost`;
    if (runsWithoutAgents(members, absent))
      return `a majority of ${name} is running without its agents and would keep serving the old data; start the agents on ${hosts.join(', ')}`;
  }
  return null;
}

function runsWithoutAgents(members: readonly MemberView[], absent: readonly MemberView[]): boolean {
  const hosts = absent.filter(({ member }) => !isRouter(member)).map(({ member }) => memberHost(member));
  return members.some(({ database }) => {
    const voters = database?.config?.members.filter(({ votes }) => votes === 1) ?? [];
    const running = voters.filter(
      ({ host }) =>
        hosts.includes(host) && database?.peers.some((peer) => peer.host === host && peer.healthy),
    );
    return running.length >= majority(voters.length);
  });
}

export const queuedBehind = ({ desired }: PlannerInput, restore: string): string =>
  `restore ${restore} is ahead in the queue; ${endWaitText(cancelRestoreText(desired, restore))}`;
