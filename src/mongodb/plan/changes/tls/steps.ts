import { unhealthyPeers } from '../../core/availability/peers.ts';
import { hasExpired } from '../../core/certificates/need.ts';
import { certificateTarget } from '../../core/certificates/supplied.ts';
import { findView, viewsOfSet } from '../../core/cluster.ts';
import { CONFIG_STEP, withRestartAbandoned, withVersionUsed } from '../../core/configDelivery.ts';
import type { StepOf } from '../../core/decisions.ts';
import {
  type GuardInput,
  guardMemberIdle,
  guardNoOtherDisruption,
  guardNoRestart,
  type Refusal,
  refuse,
} from '../../core/guard.ts';
import { withMember } from '../../core/state.ts';
import { NO_CONFLICTS, type StepTable } from '../../core/stepDefinition.ts';
import type { TlsStep } from './types.ts';

export const TLS_STEPS: StepTable<TlsStep> = {
  rotateCertificate: {
    ...CONFIG_STEP,
    guard: (step, input) =>
      guardMemberIdle(step, input) ?? guardNoRestart(step, input) ?? guardRotation(step, input),
    // A new CA or client certificate restarts the process that runs backup jobs, which would lose its job.
    conflicts: { ...NO_CONFLICTS, backupJobs: 'all' },
    onIntent: (state, step) =>
      withVersionUsed(step.harmless ? state : withMember(state, step.member, { stage: 'reloading' }), step),
    onFailure: (state, { member, harmless }) => {
      const restored = harmless ? state : withRestartAbandoned(state, member);
      return restored === state ? state : withMember(restored, member, { unanswered: [] });
    },
  },
};

/** The peers must be healthy, unless the certificate has expired and they already reject the member. */
function guardRotation(step: StepOf<'rotateCertificate'>, input: GuardInput): Refusal | null {
  const view = findView(input, step.member);
  if (step.harmless) {
    const target = view && certificateTarget(input.state, input.observed, view.member, input.now);
    return target?.harmless ? null : refuse('Stale', 'the supplied certificates have changed');
  }
  if (view?.facts?.process.kind !== 'running')
    return refuse('MemberNotReady', `${step.member} is not running`);
  const other = guardNoOtherDisruption(step, input);
  if (other !== null || hasExpired(view.member, input.now)) return other;
  const members = viewsOfSet(input, view.member.replicaSet);
  const unhealthy = unhealthyPeers(view, members).find((v) => v.member.name !== step.member);
  return unhealthy === undefined
    ? null
    : refuse('WouldLoseMajority', `${unhealthy.member.name} is not healthy`);
}
