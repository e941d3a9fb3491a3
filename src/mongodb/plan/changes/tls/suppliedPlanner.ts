import { manual } from '../../../../model/remedy.ts';
import type { Decision } from '../../core/decisions.ts';
import { guardNoRestart } from '../../core/guard.ts';
import { hasUnacknowledgedConfig } from '../../core/interpret.ts';
import {
  act,
  backingOff,
  blocked,
  type Planner,
  type PlannerInput,
  soon,
  verdict,
  wait,
} from '../../core/planner.ts';
import { pendingOf } from '../../core/state.ts';
import type { MemberState } from '../../core/types.ts';
import { hasExpired, nextVersion } from './certificates.ts';
import { certificateTarget, usesTls } from './supplied.ts';

function rejection(input: PlannerInput, { name, process }: MemberState): Decision | null {
  const problem = input.observed.certificates?.problems[name];
  // The kubelet updates a mounted Secret with a delay.
  if (process !== undefined && problem?.reason === 'SecretMissing')
    return wait('ObservationStale', soon(input), problem.message, name);
  const fix = `apply a Secret with a valid certificate${process ? '' : ', or remove spec.security.tls.certsSecretPrefix'}`;
  return problem === undefined ? null : blocked('InvalidCertificate', 'person', problem.message, manual(fix));
}

/** Withholds the config of a member that has no certificate to start with. */
export const missingCertificate = (input: PlannerInput, member: MemberState): Decision | null =>
  usesTls(member) || input.state.goal?.tlsMode === 'disabled' ? null : rejection(input, member);

/**
 * Adds CAs and replaces expired certificates. Unlike the rollout it does not wait for healthy peers, because a new
 * member may be unable to join, and an expired one to recover, until this is done.
 */
export const planSuppliedCertificates: Planner = (input) => {
  const { observed, desired, state, now } = input;
  if (observed.certificates === undefined || desired.deleting !== null || desired.suspend) return null;
  const next = input.all.find(
    ({ member, facts, database }) =>
      (database !== null || (facts !== null && hasExpired(member, now))) &&
      certificateTarget(state, observed, member, now)?.harmless === true &&
      !hasUnacknowledgedConfig(member) &&
      pendingOf(state, member.name) === null &&
      guardNoRestart({ member: member.name }, input) === null &&
      backingOff(input, 'rotateCertificate', member.name) === null,
  )?.member;
  // A member that already has a supplied certificate satisfies the spec with it, unless the spec names a file.
  const waiting = state.members.filter(
    (m) => usesTls(m) && (m.process !== undefined || m.activated?.certificate?.suppliedChain === undefined),
  );
  return verdict(
    [next === undefined ? null : update(input, next), ...waiting.map((m) => rejection(input, m))],
    false,
  );
};

function update({ state, now }: PlannerInput, member: MemberState): Decision {
  const expired = hasExpired(member, now);
  return act(
    expired ? 'CertificateExpiring' : 'AuthorityChanged',
    [
      {
        kind: 'rotateCertificate',
        member: member.name,
        configVersion: nextVersion(state, member),
        harmless: true,
      },
    ],
    `${member.name}: ${expired ? 'replace the expired certificate' : 'trust the new CA'} without a restart`,
  );
}
