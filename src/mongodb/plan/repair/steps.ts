import { modelCertificate } from '../core/certificates/need.ts';
import { findView } from '../core/cluster.ts';
import { predictConfigResult, withConfigAccepted, withVersionUsed } from '../core/configDelivery.ts';
import type { StepOf } from '../core/decisions.ts';
import { type GuardInput, type Refusal, refuse } from '../core/guard.ts';
import type { MemberView } from '../core/interpret.ts';
import { hasHangingDisk, views } from '../core/interpret.ts';
import type { PlannerInput } from '../core/planner.ts';
import { predictElection } from '../core/prediction/election.ts';
import { type Model, updateFacts, withFacts, withStarted } from '../core/prediction/model.ts';
import { recovered } from '../core/prediction/recovery.ts';
import { mayLead, successorsOf } from '../core/sickMember.ts';
import { memberOf, withMember } from '../core/state.ts';
import {
  BACKGROUND_STEP,
  ELECTION,
  memberTarget,
  NO_CONFLICTS,
  NO_IMPACT,
  ONLINE_STEP,
  type StepTable,
} from '../core/stepDefinition.ts';
import type { MemberState, State } from '../core/types.ts';
import { predictSwitch } from '../seeding/steps.ts';
import { mayRestart, needsRenewal } from './certificates.ts';
import { killableProcess, withDamage } from './damage.ts';
import { mayResetData, withDataReset } from './resync.ts';
import { withForkFound } from './superseded.ts';
import type { RepairStep } from './types.ts';

const COMMON = { ...ONLINE_STEP, target: memberTarget };
const ALREADY_DOWN = 'no additional downtime: the member is already down';

/** A guard that repeats the planner's check. */
const onlyIf =
  <S extends RepairStep>(holds: (input: PlannerInput, view: MemberView, step: S) => boolean) =>
  (step: S, input: GuardInput): Refusal | null => {
    const view = findView(input, step.member);
    return view !== undefined && holds(input, view, step)
      ? null
      : refuse('Stale', `the state of ${step.member} has changed`);
  };

const updateMember =
  (change: (state: State, member: MemberState) => State) =>
  (state: State, step: RepairStep): State => {
    const member = memberOf(state, step.member);
    return member === null ? state : change(state, member);
  };

function predictRunning(model: Model, { member }: RepairStep): Model {
  if (findView(model, member)?.database) return model;
  const facts = recovered(model.observed, model.state)?.members.find(({ name }) => name === member)?.facts;
  return facts?.database?.kind === 'reachable' ? withFacts(model, member, facts) : withStarted(model, member);
}

function withoutMark(model: Model, member: string): Model {
  const facts = findView(model, member)?.facts;
  if (!facts?.withheld) return model;
  const { withheld: _, ...others } = facts;
  return withFacts(model, member, others);
}

function predictSickKilled(model: Model, { member, sick }: StepOf<'killProcess'>): Model {
  const view = findView(model, member);
  if (view === undefined) return model;
  const [successor] = successorsOf({ ...model, all: views(model.state, model.observed) }, view);
  const elected =
    sick === 'primary'
      ? predictElection(model, view.member.replicaSet, member, successor?.member.name)
      : model;
  return hasHangingDisk(view) ? updateFacts(elected, member, () => ({ database: null })) : elected;
}

export const REPAIR_STEPS: StepTable<RepairStep> = {
  killProcess: {
    ...COMMON,
    guard: onlyIf(
      (input, view, { pid, sick }) =>
        killableProcess(input, view) === pid && (sick !== 'secondary' || !mayLead(input, view)),
    ),
    conflicts: { ...NO_CONFLICTS, interruptsBackup: () => true },
    // The secondaries of a sick primary lag, so only `force` fits. `killObstacle` has counted their votes.
    disruptions: ({ member, sick }) =>
      sick === 'primary' ? [{ member, why: 'kill of a primary that cannot step down', mode: 'force' }] : [],
    onSuccess: (state, step, _, { now }) => {
      const member = memberOf(state, step.member);
      if (member === null) return state;
      const unfrozen = withDamage(
        withDamage(state, member, 'stuckSince', undefined),
        member,
        'unresponsiveSince',
        undefined,
      );
      return withDamage(withDamage(unfrozen, member, 'failure', undefined), member, 'killRequestedAt', now);
    },
    predict: (model, step) => (step.sick ? predictSickKilled(model, step) : predictRunning(model, step)),
    describe: ({ sick }) =>
      sick === 'primary'
        ? ELECTION
        : { impact: sick ? 'the member is down until its disk responds' : ALREADY_DOWN },
  },
  renewCertificate: {
    ...COMMON,
    guard: onlyIf(
      (input, view, { restart }) =>
        needsRenewal(input, view) && (!restart || mayRestart(view.member, input.now)),
    ),
    onSuccess: (state, { member }, { activated }) =>
      activated ? withMember(state, member, { activated }) : state,
    predictResult: ({ state, observed }, { member }, { stepId, now }) => {
      const activated = memberOf(state, member)?.activated;
      const certificate = modelCertificate(state, observed, member, stepId, now);
      return activated ? { activated: { ...activated, certificate } } : {};
    },
    predict: (model, step) =>
      updateFacts(predictRunning(model, step), step.member, () => ({ certificate: null })),
    describe: ({ restart }) => (restart ? { impact: ALREADY_DOWN } : NO_IMPACT),
  },
  // The agent checks the epoch. No backup delays the step, because a backup of such data is of no use.
  withholdData: {
    ...BACKGROUND_STEP,
    target: memberTarget,
    predict: (model, { member, code, message }) =>
      updateFacts(model, member, () => ({ withheld: { code, message }, database: null })),
    describe: () => ({ impact: 'the member stops, and keeps its data' }),
  },
  serveData: {
    ...BACKGROUND_STEP,
    target: memberTarget,
    predict: (model, step) => predictRunning(withoutMark(model, step.member), step),
  },
  findFork: {
    ...BACKGROUND_STEP,
    target: memberTarget,
    onSuccess: (state, step, { ends = [] }) => withForkFound(state, step, ends),
  },
  resetData: {
    ...COMMON,
    guard: onlyIf((input, { member }) => mayResetData(input, member)),
    onIntent: withVersionUsed,
    // Any config makes the agent switch to `member.data`, so it is recorded only after the guard has passed.
    onSuccess: (state, step, result) =>
      updateMember(withDataReset)(
        withMember(withConfigAccepted(state, step, result), step.member, { data: step.data }),
        step,
      ),
    predictResult: predictConfigResult,
    predict: (model, step) => predictSwitch(withoutMark(model, step.member), step),
    describe: () => ({ impact: 'the member is unavailable until its initial sync ends' }),
  },
};
