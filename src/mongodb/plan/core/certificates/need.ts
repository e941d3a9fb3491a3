/** Decides which members need a new certificate, and whether they can load it without a restart. */
import { DAY, type Millis } from '../../../../base/units.ts';
import { timingOf } from '../../../../model/kinds/timing.ts';
import type { MemberView } from '../interpret.ts';
import { retryOf } from '../state.ts';
import type { AssignedCertificate, MemberState, State } from '../types.ts';
import { certifiedNames, lacksPublicName } from './publicNames.ts';
import { type CertificateObservation, certificateTarget } from './supplied.ts';

/** `rotation`: requested, or a public name is missing. `issuer`: the CA changed. `trust`: the CA bundle changed. `renewal`: it expires soon. */
export type CertificateNeed = 'rotation' | 'issuer' | 'trust' | 'renewal';

/** The least lifetime that a renewal must add. A certificate cannot outlive its CA. */
const WORTH_RENEWING: Millis = DAY;

/** Null if the certificate is current or TLS is disabled. */
export function certificateNeed(
  state: Pick<State, 'operation' | 'goal' | 'members' | 'timing'>,
  observed: CertificateObservation,
  member: MemberState,
  now: Millis,
): CertificateNeed | null {
  const { activated } = member;
  if (activated === null || activated.tlsMode === 'disabled') return null;
  const given = activated.certificate ?? null;
  if (observed.certificates !== undefined) {
    const target = certificateTarget(state, observed, member, now);
    if (target?.replaces) return target.certificate.issuer === given?.issuer ? 'rotation' : 'issuer';
    return target?.changesTrust ? 'trust' : null;
  }
  if (isAskedFor(state, member) || lacksPublicName(member)) return 'rotation';
  const { authority } = observed;
  if (authority === null) return null;
  // An unrecorded certificate counts as current unless the CA is being rotated.
  if (given === null) return authority.rotating ? 'trust' : null;
  if (given.issuer !== authority.issuer) return 'issuer';
  if (given.trust !== authority.trust) return 'trust';
  const ends = given.notAfter - now <= timingOf(state).certificateRenewBefore;
  return ends && authority.notAfter - given.notAfter > WORTH_RENEWING ? 'renewal' : null;
}

/** The running RotateTLS operation has yet to replace this member's certificate. */
export function isAskedFor({ operation }: Pick<State, 'operation'>, member: MemberState): boolean {
  if (operation?.work.kind !== 'RotateTLS') return false;
  const before = operation.work.before[member.name];
  return before !== undefined && (member.activated?.certificate?.fingerprint ?? null) === before;
}

/** Failures after which only a restart loads the certificate. */
const NOT_ONLINE: ReadonlySet<string> = new Set(['CertificateNotTaken', 'ProtocolError']);

/** The server supports `rotateCertificates` (5.0 and later) and has not rejected it. */
export function supportsOnlineRotation(state: State, view: MemberView): boolean {
  const { member, database } = view;
  const major = Number(database?.binaryVersion.split('.')[0] ?? 0);
  const refused = retryOf(state, 'rotateCertificate', member.name)?.code;
  return (
    view.facts?.process.kind === 'running' &&
    major >= 5 &&
    (refused === undefined || !NOT_ONLINE.has(refused))
  );
}

/** False if the agent reports a certificate other than the assigned one. */
export function presentsItsCertificate({ member, facts }: MemberView): boolean {
  const given = member.activated?.certificate ?? null;
  const shown = facts?.certificate ?? null;
  if (given === null || shown === null || member.activated?.tlsMode === 'disabled') return true;
  return shown.fingerprint.replace(/^sha256:/, '') === given.fingerprint;
}

export const hasExpired = (member: MemberState, now: Millis): boolean =>
  (member.activated?.certificate?.notAfter ?? Number.POSITIVE_INFINITY) <= now;

/** For previews: the member's certificate after its next config. */
export function modelCertificate(
  state: State,
  observed: CertificateObservation,
  name: string,
  fingerprint: string,
  now: Millis,
): AssignedCertificate | null {
  const member = state.members.find((m) => m.name === name);
  const has = member?.activated?.certificate ?? null;
  if (member === undefined) return null;
  if (observed.certificates !== undefined)
    return certificateTarget(state, observed, member, now)?.certificate ?? null;
  if (member.activated !== null && certificateNeed(state, observed, member, now) === null) return has;
  const { issuer = '', trust = '', notAfter = Number.POSITIVE_INFINITY } = observed.authority ?? {};
  return {
    fingerprint,
    notAfter: Math.min(notAfter, now + MODEL_LIFE),
    issuer,
    trust,
    ...certifiedNames(member),
  };
}
const MODEL_LIFE: Millis = 365 * DAY;
