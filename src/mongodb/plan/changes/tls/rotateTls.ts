import type { OperationRule } from '../../core/operations/rule.ts';
import type { MemberState } from '../../core/types.ts';

/** Without TLS the certificate is unused. It is renewed, if due, when TLS is enabled again. */
const needsNone = ({ activated }: MemberState): boolean => activated?.tlsMode === 'disabled';

/**
 * RotateTLS: the rollout replaces one certificate at a time. A member is done once its fingerprint differs from the one
 * at the start, for any reason. It can be cancelled, because all members trust both the old and the new certificates.
 */
export const ROTATE_TLS: OperationRule = {
  refuse: ({ state, desired }) =>
    desired.tlsMode === 'disabled' && state.members.every((m) => m.activated?.tlsMode === 'disabled')
      ? 'TLS is disabled: there is no certificate to rotate'
      : desired.suppliedCertificates === undefined
        ? null
        : 'the certificates are supplied; update their Secret instead',
  begin: ({ state }) => {
    const before = state.members.map((m) => [m.name, m.activated?.certificate?.fingerprint ?? null] as const);
    return {
      begun: {
        members: before.map(([name]) => name),
        work: { kind: 'RotateTLS', before: Object.fromEntries(before) },
      },
      state,
    };
  },
  progress: ({ state }, operation) => {
    const { work } = operation;
    const before = work.kind === 'RotateTLS' ? work.before : {};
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
    return { completed, ended: over ? { state: 'Succeeded', message: text } : null };
  },
};
