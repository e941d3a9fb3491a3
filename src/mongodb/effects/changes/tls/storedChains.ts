/** The copies of the supplied certificates that members have. One secret holds a chain and its cluster certificate. */
import { Secret } from '../../../../base/secret.ts';
import type { Secrets } from '../../../../security/types.ts';
import type { MemberState } from '../../../plan/core/types.ts';
import type { MemberCertificate } from '../../core/credentials.ts';
import { memberSecrets } from '../../core/names.ts';
import type { Chain } from './chain.ts';

export type StoredChain = Pick<MemberCertificate, 'pem' | 'clusterPem'>;

export const chainSecrets = (uid: string, member: string): string => `${memberSecrets(uid, member)}supplied/`;

export const joinChain = ({ pem, cluster }: Chain): string => pem.reveal() + (cluster?.pem.reveal() ?? '');

export function splitChain(stored: Secret<string>): StoredChain {
  const [pem = '', cluster] = stored.reveal().split(/(?=-----BEGIN PRIVATE KEY-----)/);
  return { pem: new Secret(pem), ...(cluster !== undefined && { clusterPem: new Secret(cluster) }) };
}

/** Null unless the member has a supplied certificate. */
export async function heldChain(
  secrets: Secrets,
  uid: string,
  member: MemberState,
): Promise<StoredChain | null> {
  const digest = member.activated?.certificate?.suppliedChain;
  const stored = digest === undefined ? null : await secrets.get(chainSecrets(uid, member.name) + digest);
  return stored && splitChain(stored);
}
