/** Finds and validates the Secret that holds each member's supplied certificate. */
import { err, type Result } from '../../../../base/result.ts';
import type { Secret } from '../../../../base/secret.ts';
import type { Millis } from '../../../../base/units.ts';
import { requiredNames } from '../../../plan/changes/tls/names.ts';
import { certificateSecret } from '../../../plan/core/certificates/supplied.ts';
import type { CertificateProblem, CertificateSource } from '../../../plan/core/certificates/types.ts';
import type { Desired, MemberState } from '../../../plan/index.ts';
import { type Chain, covers, verifyChain } from './chain.ts';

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
    let secret = '';
    for (const scope of [member.name, member.replicaSet, desired.name]) {
      secret = certificateSecret(source.prefix, scope);
      if ((await read(secret, 'tls.crt')) !== null) break;
    }
    const chain = verified.get(secret) ?? (await readChain(read, secret, source, now));
    verified.set(secret, chain);
    const lacking = requiredNames(desired, member).filter(
      (name) => chain.ok && !covers(chain.value.leaf, name),
    );
    const cause = `the certificate lacks the subject alternative name ${lacking.join(', ')} of ${member.name}`;
    chains.push({ member, secret, chain: lacking.length === 0 ? chain : invalidSecret(secret, cause) });
  }
  return chains;
}

async function readChain(
  read: ReadSecret,
  secret: string,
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
  const chain = await verifyChain({ certificate, key, ca }, now);
  return chain.ok ? chain : invalidSecret(secret, chain.error);
}
