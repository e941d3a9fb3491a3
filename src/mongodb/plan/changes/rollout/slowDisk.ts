/** Moves the primary away from a disk that stays slow, and gives the agents `spec.timing.diskTimeout`. */

import type { Millis } from '../../../../base/units.ts';
import { formatMoment } from '../../../../base/units.ts';
import { timingOf } from '../../../../model/kinds/timing.ts';
import { meetingOf } from '../../core/activity/underWay.ts';
import { isVoter } from '../../core/availability/check.ts';
import type { Decision, StepOf } from '../../core/decisions.ts';
import {
  hasHangingDisk,
  isHealthy,
  type MemberView,
  majority,
  primaryOf,
  replicaSetOf,
} from '../../core/interpret.ts';
import { membersIn } from '../../core/memberIndex.ts';
import { isUnderWay } from '../../core/pendingChange.ts';
import { act, actOn, backingOff, type Planner, type PlannerInput, verdict } from '../../core/planner.ts';
import { updateFacts } from '../../core/prediction/model.ts';
import type { SlowDiskHistory } from '../../core/replicaSetState.ts';
import { avoidancePeriod, hasSlowDisk, isAvoided } from '../../core/sickMember.ts';
import { withReplicaSet } from '../../core/state.ts';
import { BACKGROUND_STEP, memberTarget, type StepDefinition } from '../../core/stepDefinition.ts';
import type { State } from '../../core/types.ts';
import { successorObstacle } from './successor.ts';

/** The secondary that should take over from a primary with a slow disk, or why the primary stays. */
export function slowDiskSuccessor(input: PlannerInput, primary: MemberView): MemberView | string {
  const members = membersIn(input.all, primary.member.replicaSet);
  return (
    reasonToStay(input, primary, members) ??
    fastSecondary(input, primary, members) ??
    'no electable secondary has caught up and has a fast disk'
  );
}

function reasonToStay(
  input: PlannerInput,
  primary: MemberView,
  members: readonly MemberView[],
): string | null {
  const { state, desired, now } = input;
  if (timingOf(desired).diskTimeout === 0) return 'spec.timing.diskTimeout is 0s';
  const history = historyOf(state, primary.member.replicaSet);
  if (history?.followsPrimary)
    return 'the slowness followed the primary when it last moved, so the load is the cause';
  const voters = replicaSetOf(primary, members).members.filter(isVoter);
  const isWell = (view: MemberView): boolean => isHealthy(view, members) && !hasSlowDisk(view);
  const well = voters.filter(({ name }) => members.some((view) => view.member.name === name && isWell(view)));
  if (well.length < majority(voters.length)) return 'majority writes would still wait for a slow disk';
  if (primary.database?.indexBuilds?.length) return 'an index build may be the cause';
  const dueAt = history ? history.at + avoidancePeriod(history.stepDowns) : now;
  if (history && history.at <= now && now < dueAt)
    return `the next step-down is not tried before ${formatMoment(dueAt)}`;
  const isChanging = members.some(({ member }) => isUnderWay(input, member));
  return isChanging || meetingOf(input, 'SlowDiskStepDown').waitsFor ? 'another change is in progress' : null;
}

const fastSecondary = (
  input: PlannerInput,
  primary: MemberView,
  members: readonly MemberView[],
): MemberView | undefined =>
  members.find(
    (view) =>
      view !== primary &&
      view.facts?.disk?.state === 'fast' &&
      !isAvoided(view.member) &&
      !view.database?.replication?.frozen &&
      successorObstacle(input, view, members) === null,
  );

/** The switchover away from a slow disk. Null unless the replica set's primary should step down now. */
export function slowDiskSwitchover(input: PlannerInput, replicaSet: string): StepOf<'switchover'> | null {
  const primary = primaryOf(membersIn(input.all, replicaSet));
  if (!primary?.facts?.disk?.lasting) return null;
  const successor = slowDiskSuccessor(input, primary);
  if (typeof successor === 'string') return null;
  return {
    kind: 'switchover',
    replicaSet,
    member: successor.member.name,
    from: primary.member.name,
    automatic: true,
  };
}

/** Steps down the primaries with slow disks. Clients are already affected, so this ignores maintenance windows. */
export const planSlowPrimaries: Planner = (input) =>
  verdict(
    input.state.replicaSets.map(({ name, stage }): Decision | null => {
      const step = stage === 'ready' ? slowDiskSwitchover(input, name) : null;
      return (
        step &&
        actOn(step.member, 'SlowDisk', step, `take over as primary from ${step.from}, whose disk stays slow`)
      );
    }),
  );

const historyOf = ({ replicaSets }: State, replicaSet: string): SlowDiskHistory | undefined =>
  replicaSets.find(({ name }) => name === replicaSet)?.slowDisks;

/** Records an automatic step-down before it is sent. */
export function withSlowDiskLeft(state: State, step: StepOf<'switchover'>, now: Millis): State {
  if (!step.automatic) return state;
  const stepDowns = (historyOf(state, step.replicaSet)?.stepDowns ?? 0) + 1;
  return withReplicaSet(state, step.replicaSet, { slowDisks: { left: step.from, at: now, stepDowns } });
}

/** Withdraws the record of an automatic step-down that was not sent after all. */
export function withSlowDiskKept(state: State, { replicaSet }: StepOf<'switchover'>): State {
  const history = historyOf(state, replicaSet);
  const slowDisks =
    history && history.stepDowns > 1 ? { ...history, stepDowns: history.stepDowns - 1 } : undefined;
  return withReplicaSet(state, replicaSet, { slowDisks });
}

export const planDiskTimeout: Planner = (input) => {
  const timeoutMillis = timingOf(input.desired).diskTimeout;
  const due = input.all.filter(
    (view) => (view.facts?.disk?.timeoutMillis ?? timeoutMillis) !== timeoutMillis && !hasHangingDisk(view),
  );
  const waits = due.map(({ member }) => backingOff(input, 'setDiskTimeout', member.name));
  const steps = due
    .filter((_, i) => waits[i] === null)
    .map(({ member }) => ({ kind: 'setDiskTimeout', member: member.name, timeoutMillis }) as const);
  const change = act('ConfigurationChanged', steps, 'change spec.timing.diskTimeout without a restart');
  return verdict([steps.length > 0 ? change : null, ...waits]);
};

export const SET_DISK_TIMEOUT: StepDefinition<StepOf<'setDiskTimeout'>> = {
  ...BACKGROUND_STEP,
  target: memberTarget,
  predict: (model, { member, timeoutMillis }) =>
    updateFacts(model, member, ({ disk }) => (disk ? { disk: { ...disk, timeoutMillis } } : {})),
  neverResumed: true,
};
