/** Applies options that the server can set at run time, one member at a time. Needs no lock and no maintenance window. */

import { MINUTE, type Millis } from '../../../../base/units.ts';
import { RESTART_REQUIRED, SETTING_REFUSED } from '../../../../protocol/settings.ts';
import { findView } from '../../core/cluster.ts';
import {
  CONFIG_STEP,
  nextVersion,
  withConfigSent,
  withoutConfigSent,
  withVersionUsed,
} from '../../core/configDelivery.ts';
import { goalHash } from '../../core/configInputs.ts';
import type { Decision, StepOf, StepResult } from '../../core/decisions.ts';
import { guardMemberIdle, refuse } from '../../core/guard.ts';
import { isStopping, type MemberView, runsAssignedConfig, stateOf } from '../../core/interpret.ts';
import {
  actOn,
  backingOff,
  blockedAt,
  type Planner,
  type PlannerInput,
  verdict,
  wait,
} from '../../core/planner.ts';
import { updateFacts } from '../../core/prediction/model.ts';
import { memberOf } from '../../core/state.ts';
import type { StepDefinition } from '../../core/stepDefinition.ts';
import { groupsOf, isBeingReplaced } from '../../core/topology.ts';
import type { RetryState, State } from '../../core/types.ts';
import { awaitCheckpoints, awaitUnlock, guardUnlocked } from './fsyncLock.ts';
import { CORRECT_OPTION, preflightHold } from './preflight.ts';
import { needsSettings, optionsChange, settingsRetry } from './settingsNeed.ts';

type ApplySettings = StepOf<'applySettings'>;

const isReady = (view: MemberView): boolean => runsAssignedConfig(view) && !isStopping(view);

const isRecent = (retry: RetryState | null, now: Millis): boolean =>
  retry !== null && retry.failures < 3 && now < retry.nextTryAt + MINUTE;

const isBeingChecked = ({ observed: { preflights = [] } }: PlannerInput, view: MemberView): boolean =>
  preflights.some(
    ({ member, facts }) =>
      member === view.member.name && facts.kind !== 'succeeded' && facts.kind !== 'failed',
  );

/** Goes in the order of a rolling restart. A member that does not respond holds up no other. */
export const planSettings: Planner = (input) => {
  const { desired, state, all } = input;
  const due = all.filter((view) => needsSettings(input, view) && !isBeingReplaced(state, view.member));
  if (due.length === 0) return null;
  const groups = groupsOf(desired).map(({ name }) => name);
  const ready = due
    .filter(isReady)
    .sort(
      (a, b) =>
        groups.indexOf(a.member.replicaSet) - groups.indexOf(b.member.replicaSet) ||
        Number(stateOf(a) === 'PRIMARY') - Number(stateOf(b) === 'PRIMARY') ||
        b.member.index - a.member.index,
    );
  const refusing = due.find(({ member }) => settingsRetry(state, member)?.code === SETTING_REFUSED);
  if (refusing !== undefined) {
    const retry = isReady(refusing) ? apply(input, refusing) : null;
    return verdict([refusal(input, refusing), retry?.kind === 'act' ? retry : null]);
  }
  // The change may have crashed a member, so that member is asked again before any other is touched.
  const failed = due.filter(({ member }) => isRecent(settingsRetry(state, member), input.now));
  const candidates = ready.filter((view) => failed.length === 0 || failed.includes(view));
  // Configuration checks finish in any order, and must not change the order of the plan.
  const checking = candidates.findIndex((view) => isBeingChecked(input, view));
  const decisions = (checking < 0 ? candidates : candidates.slice(0, checking + 1)).map((view) =>
    apply(input, view),
  );
  const next = decisions.find(({ kind }) => kind === 'act');
  const absent = due.filter((view) => !isReady(view)).map((view) => awaitMember(view));
  return verdict([...(next === undefined ? decisions : [next]), ...absent]);
};

function apply(input: PlannerInput, view: MemberView): Decision {
  const { member } = view;
  const { state, observed } = input;
  // The next start must accept the values too.
  const preflights = (observed.preflights ?? []).filter((check) => check.member === member.name);
  const held =
    awaitUnlock(input, view, 'the new settings') ??
    awaitCheckpoints(input, view, optionsChange(state, member)?.options ?? []) ??
    preflightHold({ ...input, observed: { ...observed, preflights } }) ??
    backingOff(input, 'applySettings', member.name);
  const step: ApplySettings = {
    kind: 'applySettings',
    member: member.name,
    configVersion: nextVersion(state, member),
  };
  const options = optionsChange(state, member)?.options.join(', ') || 'the settings';
  return held ?? actOn(member.name, 'ConfigurationChanged', step, `change ${options} without a restart`);
}

function refusal({ state }: PlannerInput, { member }: MemberView): Decision {
  const setting = settingsRetry(state, member)?.message;
  return blockedAt(
    { members: [member.name], cause: `MongoDB rejects ${setting}` },
    'SnapshotRejected',
    `${member.name} rejects ${setting}`,
    CORRECT_OPTION,
  );
}

function awaitMember({ member: { name }, facts }: MemberView): Decision {
  return facts === null
    ? wait('AgentNotConnected', `${name} will be updated when its agent reports it`, name)
    : wait('WaitingForMembers', `${name} will get the new settings when it responds`, name);
}

/** Only the options change; the member keeps its certificate and passwords. */
export function settingsResult(state: State, { member: name, configVersion }: ApplySettings): StepResult {
  const member = memberOf(state, name);
  if (member?.activated == null || state.goal === null) return {};
  return { activated: { ...member.activated, configVersion, configHash: goalHash(state.goal, member) } };
}

export const APPLY_SETTINGS: StepDefinition<ApplySettings> = {
  ...CONFIG_STEP,
  guard: (step, input) => {
    const view = findView(input, step.member);
    if (view === undefined || !isReady(view))
      return refuse('MemberNotReady', `${step.member} is not running`);
    if (!needsSettings(input, view) || step.configVersion < input.state.configVersion)
      return refuse('Stale', `the configuration of ${step.member} has changed`);
    return guardUnlocked(step, input) ?? guardMemberIdle(step, input);
  },
  // Unanswered until the agent says what it has, so that reverting the spec after a lost reply reaches it too.
  onIntent: (state, step) => withVersionUsed(withConfigSent(state, step), step),
  onFailure: (state, step, code) => {
    const isUnchanged = code === SETTING_REFUSED || code === RESTART_REQUIRED;
    return withVersionTried(isUnchanged ? withoutConfigSent(state, step) : state, step);
  },
  predictResult: ({ state }, step) => settingsResult(state, step),
  predict: (model, { member, configVersion }) => updateFacts(model, member, () => ({ configVersion })),
  neverResumed: true,
};

/** Records in the step's retry which config has failed. */
export const withVersionTried = (state: State, step: StepOf<'applySettings' | 'reload'>): State => ({
  ...state,
  retries: state.retries.map((r) =>
    r.action === step.kind && r.member === step.member ? { ...r, tried: step.configVersion } : r,
  ),
});
