/** Finds and validates the Secret that holds each member's supplied certificate, and reads the copy that a member has. */
import { err, type Result } from '../../../../base/result.ts';
import { Secret } from '../../../../base/secret.ts';
import type { Millis } from '../../../../base/units.ts';
import type { Secrets } from '../../../../security/types.ts';
import { requiredNames } from '../../../plan/core/certificates/publicNames.ts';
import { certificateSecret, clusterCertificateSecret } from '../../../plan/core/certificates/supplied.ts';
import type { CertificateProblem, CertificateSource } from '../../../plan/core/certificates/types.ts';
import type { Desired, MemberState } from '../../../plan/core/types.ts';
import type { MemberCertificate } from '../../core/credentials.ts';
import { memberSecrets } from '../../core/names.ts';
import { type Chain, type ClusterFiles, covers, verifyMemberChain } from './chain.ts';

/** Reads one key of a Secret in the database's namespace. */
export type ReadSecret = (name: string, key: string) => Promise<Secret<string> | null>;

type Verified = Result<Chain, CertificateProblem>;

export interface MemberChain {
  readonly member: MemberState;
  readonly secret: string;
  readonly chain: Verified;
}

export const invalidSecret = (secret: string, cause: string): Verified =>
  err({ reason: 'InvalidCertificate', message: `Secret ${secret}: ${cause}` });

const missing = (secret: string, key: string): Verified =>
  err({ reason: 'SecretMissing', message: `Secret ${secret} does not exist or has no ${key}` });

export async function readChains(
  read: ReadSecret,
  desired: Desired,
  members: readonly MemberState[],
  now: Millis,
): Promise<readonly MemberChain[]> {
  const source = desired.suppliedCertificates;
  if (source === undefined) return [];
  const verified = new Map<string, Verified>();
  const chains: MemberChain[] = [];
  for (const member of members) {
    const find = async (nameOf: typeof certificateSecret): Promise<string | undefined> => {
      for (const scope of [member.name, member.replicaSet, desired.name])
        if ((await read(nameOf(source.prefix, scope), 'tls.crt')) !== null)
          return nameOf(source.prefix, scope);
      return undefined;
    };
    const secret = (await find(certificateSecret)) ?? certificateSecret(source.prefix, desired.name);
    const cluster = desired.internalCluster === 'X509' ? await find(clusterCertificateSecret) : undefined;
    const id = `${secret} ${cluster}`;
    const chain = verified.get(id) ?? (await readChain(read, secret, cluster, source, now));
    verified.set(id, chain);
    const lacking = lackingNames(member, chain);
    const cause = `the certificate lacks the subject alternative name ${lacking.join(', ')} of ${member.name}`;
    chains.push({ member, secret, chain: lacking.length === 0 ? chain : invalidSecret(secret, cause) });
  }
  return chains;
}

async function readChain(
  read: ReadSecret,
  secret: string,
  clusterSecret: string | undefined,
  source: CertificateSource,
  now: Millis,
): Promise<Verified> {
  const caSecret = source.ca ?? secret;
  const [certificate, key] = await Promise.all([read(secret, 'tls.crt'), read(secret, 'tls.key')]);
  const ca = (await read(caSecret, 'ca-pem')) ?? (await read(caSecret, 'ca.crt'));
  if (certificate === null) return missing(secret, 'tls.crt');
  if (key === null) return invalidSecret(secret, 'tls.key is missing');
  if (ca === null)
    return caSecret === secret ? invalidSecret(secret, 'ca.crt is missing') : missing(caSecret, 'ca-pem');
  const cluster = clusterSecret === undefined ? undefined : await readClusterFiles(read, clusterSecret);
  const chain = await verifyMemberChain({ certificate, key, ca }, cluster, now);
  if (chain.ok) return chain;
  return err({
    ...chain.error,
    reason: 'InvalidCertificate',
    message: `Secret ${secret}: ${chain.error.message}`,
  });
}

const readClusterFiles = async (read: ReadSecret, name: string): Promise<ClusterFiles> => ({
  name,
  certificate: (await read(name, 'tls.crt')) ?? new Secret(''),
  key: (await read(name, 'tls.key')) ?? new Secret(''),
});

/** One secret holds a chain and its cluster certificate. */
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

export const lackingNames = (member: MemberState, chain: Result<Chain, unknown>): readonly string[] =>
  requiredNames(member).filter((name) => chain.ok && !covers(chain.value.leaf, name));
