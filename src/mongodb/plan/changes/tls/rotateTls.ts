/** Replaces the certificates of running members: on request, or at once if a supplied one has expired or has a new CA. */

import { certificateRejection } from '../../core/certificates/missing.ts';
import { hasExpired } from '../../core/certificates/need.ts';
import { certificateTarget, usesTls } from '../../core/certificates/supplied.ts';
import { nextVersion } from '../../core/configDelivery.ts';
import type { Decision } from '../../core/decisions.ts';
import { guardNoRestart } from '../../core/guard.ts';
import { hasUnacknowledgedConfig } from '../../core/interpret.ts';
import { ended, type OperationRule } from '../../core/operations/rule.ts';
import { actOn, backingOff, type Planner, type PlannerInput, verdict } from '../../core/planner.ts';
import { pendingOf } from '../../core/state.ts';
import type { MemberState } from '../../core/types.ts';
import { nextBatch, together } from '../../core/waves.ts';

/** Without TLS the certificate is unused. It is renewed, if due, when TLS is enabled again. */
const needsNone = ({ activated }: MemberState): boolean => activated?.tlsMode === 'disabled';

/**
 * RotateTLS: the rollout replaces one certificate at a time. A member is done once its fingerprint differs from the one
 * at the start, for any reason. It can be cancelled, because all members trust both the old and the new certificates.
 */
export const ROTATE_TLS: OperationRule<'RotateTLS', 'RotateTLS'> = {
  refuse: ({ state, desired }) =>
    desired.tlsMode === 'disabled' && state.members.every((m) => m.activated?.tlsMode === 'disabled')
      ? 'TLS is disabled: there is no certificate to rotate'
      : desired.suppliedCertificates === undefined
        ? null
        : 'the certificates are supplied; update their Secret instead',
  begin: ({ state }) => {
    const before = state.members.map((m) => [m.name, m.activated?.certificate?.fingerprint ?? null] as const);
    return {
      members: before.map(([name]) => name),
      work: { kind: 'RotateTLS', before: Object.fromEntries(before) },
    };
  },
  progress: ({ state }, operation) => {
    const { before } = operation.work;
    const completed = operation.members.filter((name) => {
      const member = state.members.find((m) => m.name === name);
      // A removed or excluded member needs no certificate.
      if (member === undefined || member.excluded) return true;
      const has = member.activated?.certificate?.fingerprint ?? null;
      // TLS may have been disabled during the rotation.
      return member.stage === 'active' && (has !== before[name] || needsNone(member));
    });
    const off = state.members.every(needsNone);
    const count = completed.length;
    const many = count === 1 ? '1 member has a new certificate' : `${count} members have new certificates`;
    const text = off ? 'TLS was disabled during the rotation, so no certificates are in use' : many;
    const over = count === operation.members.length;
    return { completed, ...(over && ended('Succeeded', text)) };
  },
};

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
