/** With X.509 between members, checks that they would recognize each other by the certificates that are offered. */
import { X509Certificate } from 'node:crypto';
import { err } from '../../../../base/result.ts';
import type { Millis } from '../../../../base/units.ts';
import {
  attributeProblem,
  issuedAttributes,
  subjectAttributes,
} from '../../../../model/mongodb/clusterAuth.ts';
import type { Secrets } from '../../../../security/types.ts';
import { hasExpired } from '../../../plan/core/certificates/need.ts';
import { usesTls } from '../../../plan/core/certificates/supplied.ts';
import type { Configured } from '../../../plan/core/cluster.ts';
import { assignedAuthMode } from '../../../plan/core/clusterAuth.ts';
import type { MemberState, State } from '../../../plan/core/types.ts';
import { allows, type Chain } from './chain.ts';
import { heldChain, type MemberChain } from './sources.ts';

const VIA_KEYFILE =
  'To change them, remove spec.security.authentication.internalCluster, wait until the members use the keyfile, change the certificates, and set it again';

export const involvesX509 = ({ desired, state }: Configured): boolean =>
  desired.internalCluster === 'X509' || state.clusterAuth !== undefined;

async function heldLeaf(
  secrets: Secrets,
  { uid }: State,
  member: MemberState,
): Promise<X509Certificate | null> {
  const held = await heldChain(secrets, uid, member);
  return held && new X509Certificate(held.pem.reveal());
}

/** The attributes by which running members recognize each other; null if none does. */
async function attributesInUse(secrets: Secrets, state: State, now: Millis): Promise<string | null> {
  const holder = state.clusterAuth && state.members.find((m) => usesTls(m) && !hasExpired(m, now));
  if (holder === undefined) return null;
  const leaf = await heldLeaf(secrets, state, holder);
  return leaf === null ? issuedAttributes(state.uid) : subjectAttributes(leaf.subject);
}

/** Why the members cannot return to certificates that Belay issues; null if they can. */
export async function issuedProblem(secrets: Secrets, state: State, now: Millis): Promise<string | null> {
  const inUse = await attributesInUse(secrets, state, now);
  return inUse === null || inUse === issuedAttributes(state.uid)
    ? null
    : `the members recognize each other by ${inUse}, and the certificates that Belay issues have other attributes. ${VIA_KEYFILE}`;
}

/** A process that was started without a cluster certificate presents its server certificate until it restarts. */
async function lacksClientUsage(
  secrets: Secrets,
  state: State,
  member: MemberState,
  { leaf }: Chain,
): Promise<boolean> {
  if (allows(leaf, 'clientAuth') || !usesTls(member) || assignedAuthMode(member) !== 'keyFile') return false;
  const held = await heldLeaf(secrets, state, member);
  return held === null || allows(held, 'clientAuth');
}

/** Replaces the chains that the members cannot use with their problems. */
export async function checkMemberIdentity(
  secrets: Secrets,
  database: Configured,
  found: readonly MemberChain[],
  now: Millis,
): Promise<readonly MemberChain[]> {
  if (!involvesX509(database)) return found;
  const { state, desired } = database;
  const inUse = await attributesInUse(secrets, state, now);
  const [first] = found.flatMap(({ secret, chain }) =>
    chain.ok ? { secret, attributes: subjectAttributes(chain.value.leaf.subject) } : [],
  );
  const check = async (one: MemberChain): Promise<MemberChain> => {
    const { member, secret, chain } = one;
    if (!chain.ok || first === undefined) return one;
    const reject = (cause: string, mismatch = false): MemberChain => {
      const message = `${desired.kubernetes ? `${secret} in pod ${member.name}` : `Secret ${secret}`}: ${cause}`;
      return { ...one, chain: err({ reason: 'InvalidCertificate', message, ...(mismatch && { mismatch }) }) };
    };
    const own = subjectAttributes(chain.value.leaf.subject);
    const changed = inUse && attributeProblem(own, inUse, 'the certificate in use');
    if (changed) return reject(`${changed}. ${VIA_KEYFILE}`);
    const problem = inUse ? null : attributeProblem(own, first.attributes || own, first.secret);
    if (problem !== null) return reject(problem, own !== '');
    return (await lacksClientUsage(secrets, state, member, chain.value))
      ? reject('the certificate needs the extended key usage clientAuth until the members use X.509')
      : one;
  };
  return Promise.all(found.map(check));
}
