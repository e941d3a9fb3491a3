/** Changes a replica set's primary on request: to a chosen member in a Switchover, or to any other for a maintenance task. */

import { type Millis, SECOND } from '../../../../base/units.ts';
import { electableSecondary } from '../../core/availability/peers.ts';
import { type Cluster, findView, viewsOfSet } from '../../core/cluster.ts';
import type { Decision, StepOf } from '../../core/decisions.ts';
import { refuse } from '../../core/guard.ts';
import { configRowOf, isAboutToRestart, type MemberView, primaryOf, quorumOf } from '../../core/interpret.ts';
import { membersIn } from '../../core/memberIndex.ts';
import { ended, type OperationRule, type Progress, RUNNING } from '../../core/operations/rule.ts';
import { runningWork } from '../../core/operations/running.ts';
import type { Running } from '../../core/operations/types.ts';
import { isUnderWay } from '../../core/pendingChange.ts';
import { actOn, backingOff, type Planner, type PlannerInput, verdict, wait } from '../../core/planner.ts';
import { predictElection } from '../../core/prediction/election.ts';
import { killObstacle, stuckPrimary, successorsOf, withFailedStepDown } from '../../core/sickMember.ts';
import { retryOf, withoutRetry, withReplicaSet } from '../../core/state.ts';
import {
  ELECTION,
  memberTarget,
  ONLINE_STEP,
  type StepDefinition,
  withWork,
} from '../../core/stepDefinition.ts';
import { isRouter, memberHost } from '../../core/topology.ts';
import type { StepDownRequest } from '../../core/types.ts';
import { stepDownAction } from '../../lifecycle/membership/membership.ts';
import { slowDiskSwitchover, withSlowDiskKept, withSlowDiskLeft } from './slowDisk.ts';
import { successorObstacle } from './successor.ts';

/** Each attempt may pause writes. */
const MAX_ATTEMPTS = 2;
/** How long the reports may take to show the result of an election. */
const REPORT_DELAY: Millis = 20 * SECOND;
/** How long an election after a kill may take: two election timeouts, and the secondaries' catching up. */
const ELECTION_AFTER_KILL: Millis = 60 * SECOND;

/** Why the member cannot become primary and stay it; null if it can, or is the primary. */
function obstacle(cluster: PlannerInput, name: string): string | null {
  const view = findView(cluster, name);
  if (view === undefined) return `member ${name} does not exist`;
  if (isRouter(view.member)) return `${name} is a router; choose a member of a replica set`;
  const members = viewsOfSet(cluster, view.member.replicaSet);
  const primary = primaryOf(members);
  if (primary === view) return null;
  const stuck = stuckPrimary(cluster, view.member);
  if (stuck !== undefined) return stuckObstacle(cluster, view, stuck);
  if (primary === null) return `${view.member.replicaSet} has no primary to step down`;
  const reason = successorObstacle(cluster, view, members);
  return reason === null ? null : `${name} cannot become primary: ${reason}`;
}

/**
 * Why a switchover from a stuck primary is refused. A primary that cannot step down is killed, and the
 * member takes over from whichever is elected then.
 */
function stuckObstacle(input: PlannerInput, view: MemberView, stuck: MemberView): string | null {
  const obstacle = killObstacle(input, stuck);
  if (obstacle !== null) return `${stuck.member.name} cannot step down, and is not killed: ${obstacle}`;
  return successorsOf(input, stuck).includes(view)
    ? null
    : `${view.member.name} is not an electable secondary that works`;
}

/** Whether the replica set is electing a successor of the primary that was killed. */
const isRecovering = ({ all, now }: PlannerInput, view: MemberView | undefined): boolean =>
  membersIn(all, view?.member.replicaSet ?? '').some(
    ({ member: { killRequestedAt } }) =>
      killRequestedAt !== undefined && Math.abs(now - killRequestedAt) < ELECTION_AFTER_KILL,
  );

export const SWITCHOVER: OperationRule<'Switchover', 'Switchover'> = {
  refuse: (input, { spec }) => obstacle(input, spec.member),
  // A switchover must not wait for another member that is down or still joining.
  begin: (_, { spec }) => ({
    members: [spec.member],
    work: { kind: 'Switchover', sentAt: null, attempts: 0 },
  }),
  progress: (input, operation) => {
    const [name = ''] = operation.members;
    return { ...resultOf(input, name, operation), left: withoutRetry(input.state, 'switchover', name) };
  },
  cancel: ({ state }, { members: [name = ''] }) => withoutRetry(state, 'switchover', name),
};

const isSettling = ({ work }: Running<'Switchover'>, now: Millis): boolean =>
  work.sentAt !== null && Math.abs(now - work.sentAt) < REPORT_DELAY;

function resultOf(input: PlannerInput, name: string, operation: Running<'Switchover'>): Progress {
  const view = findView(input, name);
  const members = viewsOfSet(input, view?.member.replicaSet);
  if (primaryOf(members)?.member.name === name)
    return { completed: [name], ...ended('Succeeded', `${name} is primary`) };
  if (isSettling(operation, input.now) || isRecovering(input, view)) return RUNNING;
  const failure = retryOf(input.state, 'switchover', name)?.message ?? 'another member was elected';
  const spent = operation.work.attempts >= MAX_ATTEMPTS && !(view && stuckPrimary(input, view.member));
  const message = spent ? `${name} did not become primary: ${failure}` : obstacle(input, name);
  return message === null ? RUNNING : ended('Failed', message);
}

/** A user asked for this election now, so it ignores maintenance windows. */
export const planSwitchover: Planner = (input) => {
  const operation = runningWork(input.state, 'Switchover');
  const view = findView(input, operation?.members[0] ?? '');
  if (operation === undefined || view === undefined || input.desired.suspend) return null;
  return verdict([decide(input, view, operation)]);
};

function decide(input: PlannerInput, { member }: MemberView, operation: Running<'Switchover'>): Decision {
  const { name, replicaSet } = member;
  const members = viewsOfSet(input, replicaSet);
  const primary = primaryOf(members);
  const canAttempt =
    operation.work.attempts < MAX_ATTEMPTS && !stuckPrimary(input, member) && obstacle(input, name) === null;
  if (primary === null || isSettling(operation, input.now) || !canAttempt)
    return wait('WaitingForPrimary', `waiting for the election of ${name}`, name);
  const busy = restarting(input, replicaSet);
  if (busy !== null) return wait('DisruptionInProgress', busy, name);
  const from = primary.member.name;
  return (
    backingOff(input, 'switchover', name) ??
    actOn(
      name,
      'SwitchoverRequested',
      { kind: 'switchover', replicaSet, member: name, from },
      `take over as primary from ${from}`,
    )
  );
}

function restarting(cluster: Cluster, replicaSet: string): string | null {
  const view = viewsOfSet(cluster, replicaSet).find((v) => isAboutToRestart(v, cluster.state));
  return view === undefined ? null : `the switchover is waiting for ${view.member.name} to restart`;
}

/** The hosts of the other members that could win the election. One that a user has frozen is left alone. */
export function rivalsOf(
  cluster: Cluster,
  { replicaSet, member, from }: StepOf<'switchover'>,
): readonly string[] {
  const members = viewsOfSet(cluster, replicaSet);
  return members
    .filter((v) => ![member, from].includes(v.member.name) && (configRowOf(v, members)?.priority ?? 0) > 0)
    .filter((v) => (v.facts === null || v.database !== null) && !v.database?.replication?.frozen)
    .flatMap((v) => memberHost(v.member) ?? []);
}

export const SWITCHOVER_STEP: StepDefinition<StepOf<'switchover'>> = {
  ...ONLINE_STEP,
  target: memberTarget,
  guard: ({ member, from, replicaSet, automatic }, input) => {
    if (automatic) {
      // The step's own intent is already in the history, where it would postpone the step.
      const state = withReplicaSet(input.state, replicaSet, { slowDisks: undefined });
      const due = slowDiskSwitchover({ ...input, state }, replicaSet);
      return due?.member === member && due.from === from
        ? null
        : refuse('Stale', `the state of ${from} or ${member} has changed`);
    }
    if (runningWork(input.state, 'Switchover') === undefined)
      return refuse('Stale', 'no operation requires this step any longer');
    if (primaryOf(viewsOfSet(input, replicaSet))?.member.name !== from)
      return refuse('NotPrimary', `${from} is no longer primary`);
    const reason = obstacle(input, member) ?? restarting(input, replicaSet);
    return reason === null ? null : refuse('NoHeir', reason);
  },
  // A lock counts its member as down, but the former primary keeps voting. So with another voter down, only `force` fits.
  disruptions: ({ member, from, replicaSet, automatic }, cluster) => {
    const { healthyVoters, voters } = quorumOf(viewsOfSet(cluster, replicaSet));
    const mode = healthyVoters === voters ? 'strong' : automatic ? 'weak' : 'force';
    return [{ member: from, why: `switchover to ${member} (writes pause for an election)`, mode }];
  },
  onIntent: (state, step, { now }) => {
    const sent = withReplicaSet(withSlowDiskLeft(state, step, now), step.replicaSet, { handedOverAt: now });
    return step.automatic
      ? sent
      : withWork(sent, 'Switchover', ({ attempts }) => ({ sentAt: now, attempts: attempts + 1 }));
  },
  onCancel: (state, step) =>
    step.automatic
      ? withSlowDiskKept(state, step)
      : withWork(state, 'Switchover', ({ attempts }) => ({ sentAt: null, attempts: attempts - 1 })),
  // The history of slow disks limits the automatic attempts.
  onFailure: (state, { member, from, automatic }, code) =>
    automatic ? withoutRetry(state, 'switchover', member) : withFailedStepDown(state, from, code),
  predict: (model, { replicaSet, from, member }) => predictElection(model, replicaSet, from, member),
  describe: () => ELECTION,
  neverResumed: true,
};

/** Steps down primaries for maintenance tasks with `--step-down`, regardless of maintenance windows. */
export const planStepDown: Planner = (input) => {
  const decisions = (input.observed.handOvers ?? []).flatMap((asked) => stepDown(input, asked) ?? []);
  return verdict(decisions);
};

function stepDown(input: PlannerInput, { member, task, owner }: StepDownRequest): Decision | null {
  const view = input.all.find((v) => v.member.name === member);
  if (view === undefined) return null;
  const members = membersIn(input.all, view.member.replicaSet);
  if (primaryOf(members) !== view) return null;
  const { replicaSet } = view.member;
  const busy = members.find((v) => isUnderWay(input, v.member));
  if (busy !== undefined) {
    const detail = `${member} will step down for task ${task} (owner ${owner}) when ${busy.member.name} is available`;
    return wait('DisruptionInProgress', detail, member);
  }
  if (electableSecondary(view, members) === null) {
    const detail = `task ${task} (owner ${owner}) is waiting for ${member} to step down, but no electable secondary is caught up`;
    return wait('NoElectableSecondary', detail, member);
  }
  const purpose = ` for task ${task} (owner ${owner})`;
  return backingOff(input, 'stepDown', replicaSet) ?? stepDownAction(view.member, 'HostMaintenance', purpose);
}
