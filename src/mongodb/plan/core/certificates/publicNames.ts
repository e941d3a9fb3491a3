/** The external names that a member's certificate must cover. */

import type { MemberState } from '../types.ts';

const externalNames = ({ publicNames = [], publicIps = [] }: MemberState): readonly string[] => [
  ...publicNames,
  ...publicIps,
];

/** Recorded with the certificate that the member gets next. */
export function certifiedNames(member: MemberState): { readonly publicNames?: readonly string[] } {
  const publicNames = externalNames(member);
  return publicNames.length === 0 ? {} : { publicNames };
}

export const isCertifiedFor = ({ activated }: MemberState, name: string): boolean =>
  activated?.tlsMode !== 'disabled' && activated?.certificate?.publicNames?.includes(name) === true;

export const lacksPublicName = (member: MemberState): boolean =>
  externalNames(member).some((name) => !isCertifiedFor(member, name));

/** The names by which peers and clients reach a member. Its certificate, issued or supplied, must cover all of them. */
export const requiredNames = ({ address, nextAddress, publicNames = [] }: MemberState): readonly string[] => [
  ...new Set([address ?? [], nextAddress ?? []].flat()),
  ...publicNames,
];
