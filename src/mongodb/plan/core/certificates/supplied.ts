/**
 * Orders a change to, between or from supplied certificates so that any two members can always connect: every member
 * trusts the new CAs, then certificates are replaced, then the old CAs are dropped. The phase follows from the members'
 * current certificates, so the change can be redirected at any point.
 */
import type { Millis } from '../../../../base/units.ts';
import { trustOf } from '../../../../protocol/trust.ts';
import type { AssignedCertificate, MemberState, Observed, State } from '../types.ts';
import type { CertificateOffer } from './types.ts';

/** `scope` is the name of a member, replica set, router group or database. */
export const certificateSecret = (prefix: string, scope: string): string => `${prefix}-${scope}-cert`;

export const clusterCertificateSecret = (prefix: string, scope: string): string =>
  `${prefix}-${scope}-clusterfile`;

export const usesTls = ({ activated }: MemberState): boolean =>
  activated !== null && activated.tlsMode !== 'disabled';

export const holdsSupplied = (member: MemberState): boolean =>
  usesTls(member) && member.activated?.certificate?.suppliedCa === true;

export type CertificateObservation = Pick<Observed, 'authority' | 'certificates'> &
  Partial<Pick<Observed, 'members'>>;

interface CertificateTarget {
  readonly certificate: AssignedCertificate;
  /** The member gets the offered certificate instead of its current one. */
  readonly replaces: boolean;
  /** The member's CA bundle differs, or is unknown. */
  readonly changesTrust: boolean;
  /** The change only adds CAs or replaces an expired certificate, so it cannot break a connection. */
  readonly harmless: boolean;
}

const casOf = (certificate: CertificateOffer | undefined): readonly string[] =>
  certificate?.trust.split(' ') ?? [];

const matches = (held: CertificateOffer | undefined, offer: CertificateOffer | undefined): boolean =>
  held?.suppliedChain === offer?.suppliedChain && held?.issuer === offer?.issuer;

function heldBy(member: MemberState, { authority }: CertificateObservation): AssignedCertificate | undefined {
  if (!usesTls(member)) return undefined;
  const recorded = member.activated?.certificate ?? undefined;
  if (recorded !== undefined || authority === null) return recorded;
  return { fingerprint: '', notAfter: authority.notAfter, issuer: authority.issuer, trust: authority.trust };
}

/** The reply to a delivery was lost, so the member may have another certificate or bundle than the recorded one. */
const isUnconfirmed = ({ name, activated }: MemberState, { members = [] }: CertificateObservation): boolean =>
  (members.find((m) => m.name === name)?.facts?.configVersion ?? 0) > (activated?.configVersion ?? 0);

/** The certificate and CAs that the member may have now; null if it has none and none is offered. */
export function certificateTarget(
  state: Pick<State, 'members'>,
  observed: CertificateObservation,
  member: MemberState,
  now: Millis,
): CertificateTarget | null {
  const { offers = {}, problems = {} } = observed.certificates ?? {};
  // A preview adds members that have not been observed.
  const offerFor = (m: MemberState): CertificateOffer | undefined =>
    offers[m.name] ??
    (m.activated === null && problems[m.name] === undefined ? Object.values(offers)[0] : undefined);
  const holders = state.members.flatMap((m) => {
    const has = heldBy(m, observed);
    return has === undefined
      ? []
      : [{ has, offer: offerFor(m), known: m.name === member.name || !isUnconfirmed(m, observed) }];
  });
  const needed = [
    ...new Set([...Object.values(offers).flatMap(casOf), ...holders.map(({ has }) => has.issuer)]),
  ];
  const trustsAll = ({ trust }: AssignedCertificate): boolean => needed.every((ca) => trust.includes(ca));
  const trusted = holders.every(({ has, known }) => known && trustsAll(has));
  const replaced = holders.every(({ has, offer, known }) => known && matches(has, offer));

  const [held, offer] = [heldBy(member, observed), offerFor(member)];
  const unusable = held === undefined || held.notAfter <= now;
  const replaces = offer !== undefined && !matches(held, offer) && (trusted || unusable);
  const next: AssignedCertificate | undefined = replaces ? offer : held;
  if (next === undefined) return null;
  const trust = trustOf([...new Set([...needed, ...(replaced ? [] : casOf(held))])]);
  const { suppliedCa: _, ...leaf } = next;
  return {
    certificate: { ...leaf, trust, ...(trust === observed.authority?.trust ? {} : { suppliedCa: true }) },
    replaces,
    changesTrust: trust !== held?.trust || isUnconfirmed(member, observed),
    harmless: held !== undefined && ((unusable && replaces) || !trustsAll(held)),
  };
}
