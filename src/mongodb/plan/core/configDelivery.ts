/** State updates and predictions shared by the steps that send a member its config. */

import type { MemberFacts } from '../../../protocol/facts.ts';
import { modelCertificate } from './certificates/need.ts';
import type { Cluster } from './cluster.ts';
import { assignedConfig } from './configInputs.ts';
import type { StepResult } from './decisions.ts';
import type { AssignedConfig } from './inputs/state.ts';
import type { MemberView } from './interpret.ts';
import { type Model, updateFacts, withAuthMode, withRecovered } from './prediction/model.ts';
import { memberOf, withMember } from './state.ts';
import { type Attempt, memberTarget, ONLINE_STEP } from './stepDefinition.ts';
import { isReplacement } from './topology.ts';
import type { MemberState, Observed, State } from './types.ts';

interface Delivery {
  readonly member: string;
  readonly configVersion: number;
}

const otherUnanswered = (state: State, { member, configVersion }: Delivery): readonly number[] =>
  (memberOf(state, member)?.unanswered ?? []).filter((v) => v !== configVersion);

export const withConfigSent = (state: State, step: Delivery): State =>
  withMember(state, step.member, { unanswered: [...otherUnanswered(state, step), step.configVersion] });

export const withoutConfigSent = (state: State, step: Delivery): State =>
  withMember(state, step.member, { unanswered: otherUnanswered(state, step) });

/** Equal versions mean equal content, so a version that may have been delivered is never reused. */
export const withVersionUsed = (state: State, { configVersion }: Delivery): State => ({
  ...state,
  configVersion: Math.max(state.configVersion, configVersion),
});

export const withConfigAccepted = (state: State, step: Delivery, { activated }: StepResult): State =>
  withVersionUsed(withMember(state, step.member, { activated: activated ?? null, unanswered: [] }), step);

export function withConfigRejected(state: State, step: Delivery, code: string): State {
  const next = withoutConfigSent(state, step);
  const stillRuns = code === 'MemberIsPrimary' && otherUnanswered(state, step).length === 0;
  return stillRuns ? withRestartAbandoned(next, step.member) : next;
}

/** The member did not restart, so it returns to its previous stage. */
export function withRestartAbandoned(state: State, name: string): State {
  const member = memberOf(state, name);
  if (member?.stage !== 'reloading') return state;
  const stage = !isReplacement(state, member) ? 'active' : member.role === 'router' ? 'healthy' : 'syncing';
  return withMember(state, name, { stage });
}

/** The member's record of the config that its agent reports; null if that is not newer than the known one. */
export function reportedConfig(
  view: MemberView,
  observed: Observed,
): Pick<MemberState, 'activated' | 'unanswered'> | null {
  const { activated, unanswered = [] } = view.member;
  const assigned = view.facts?.assigned;
  if (assigned === undefined || assigned.configVersion <= (activated?.configVersion ?? 0)) return null;
  return {
    activated: assignedOf(view, assigned, observed),
    unanswered: unanswered.filter((sent) => sent > assigned.configVersion),
  };
}

export function assignedOf(
  { member: { activated }, facts }: MemberView,
  { configVersion, configHash, tlsMode, cacheGb, restartToken }: NonNullable<MemberFacts['assigned']>,
  { authority }: Observed,
): AssignedConfig {
  // The certificate's CA is assumed to be the known one: issuing a new certificate could cut it off from peers after a CA rotation.
  const issued = activated?.certificate ?? authority;
  const certificate =
    facts?.certificate && issued
      ? {
          ...activated?.certificate,
          notAfter: facts.certificate.notAfter,
          fingerprint: facts.certificate.fingerprint.replace(/^sha256:/, ''),
          issuer: issued.issuer,
          trust: issued.trust,
        }
      : (activated?.certificate ?? null);
  const loginToken = activated?.loginToken ?? null;
  return { configVersion, configHash, tlsMode, cacheGb, restartToken, certificate, loginToken };
}

export function predictConfigResult(
  { state, observed, desired }: Cluster,
  step: Delivery,
  { stepId, now }: Attempt,
): StepResult {
  const certificate = modelCertificate(state, observed, step.member, stepId, now);
  return { activated: assignedConfig(state, desired, step.member, step.configVersion, certificate) };
}

export function predictConfigApplied(model: Model, { member, configVersion }: Delivery): Model {
  const started = updateFacts(model, member, (facts) =>
    facts.process.kind === 'starting' ? (model.awaitingConfig?.[member] ?? facts) : facts,
  );
  const running = withAuthMode(withRecovered(started, member), member);
  return updateFacts(running, member, () => ({ configVersion, certificate: null }));
}

/** A config version that the member does not have yet. */
export const nextVersion = (state: Pick<State, 'configVersion'>, member: MemberState): number =>
  member.activated?.configVersion === state.configVersion ? state.configVersion + 1 : state.configVersion;

/** The defaults of a step that sends a member its config, and does not restart it. */
export const CONFIG_STEP = {
  ...ONLINE_STEP,
  target: memberTarget,
  onSuccess: withConfigAccepted,
  predictResult: predictConfigResult,
  predict: predictConfigApplied,
};
