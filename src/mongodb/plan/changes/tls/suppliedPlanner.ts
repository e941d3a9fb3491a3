import { certificateRejection } from '../../core/certificates/missing.ts';
import { hasExpired } from '../../core/certificates/need.ts';
import { certificateTarget, usesTls } from '../../core/certificates/supplied.ts';
import { nextVersion } from '../../core/configDelivery.ts';
import type { Decision } from '../../core/decisions.ts';
import { guardNoRestart } from '../../core/guard.ts';
import { hasUnacknowledgedConfig } from '../../core/interpret.ts';
import { actOn, backingOff, type Planner, type PlannerInput, verdict } from '../../core/planner.ts';
import { pendingOf } from '../../core/state.ts';
import type { MemberState } from '../../core/types.ts';
import { nextBatch, together } from '../../core/waves.ts';

/**
 * Adds CAs and replaces expired certificates. Unlike the rollout it does not wait for healthy peers, because a new
 * member may be unable to join, and an expired one to recover, until this is done.
 */
export const planSuppliedCertificates: Planner = (input) => {
  const { observed, state, now } = input;
  if (observed.certificates === undefined) return null;
  const due = input.all.filter(
    ({ member, facts, database }) =>
      (database !== null || (facts !== null && hasExpired(member, now))) &&
      certificateTarget(state, observed, member, now)?.harmless === true &&
      !hasUnacknowledgedConfig(member) &&
      pendingOf(state, member.name) === null &&
      guardNoRestart({ member: member.name }, input) === null &&
      backingOff(input, 'rotateCertificate', member.name) === null,
  );
  const updates = nextBatch(input, due, ({ member }) => member.shardIndex).map(({ member }) =>
    update(input, member),
  );
  // A member that already has a supplied certificate satisfies the spec with it, unless the spec names a file.
  const waiting = state.members.filter(
    (m) => usesTls(m) && (m.process !== undefined || m.activated?.certificate?.suppliedChain === undefined),
  );
  return verdict([...together(updates), ...waiting.map((m) => certificateRejection(input, m))]);
};

function update({ state, now }: PlannerInput, member: MemberState): Decision {
  const expired = hasExpired(member, now);
  return actOn(
    member.name,
    expired ? 'CertificateExpiring' : 'AuthorityChanged',
    {
      kind: 'rotateCertificate',
      member: member.name,
      configVersion: nextVersion(state, member),
      harmless: true,
    },
    `${expired ? 'replace the expired certificate' : 'trust the new CA'} without a restart`,
  );
}
