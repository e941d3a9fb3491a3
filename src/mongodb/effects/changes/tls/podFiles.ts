/** Reads and validates the certificate files that an automation config names in the pods. */
import { asBelayError } from '../../../../base/error.ts';
import { err } from '../../../../base/result.ts';
import type { Secret } from '../../../../base/secret.ts';
import type { Millis } from '../../../../base/units.ts';
import type { Agents } from '../../../../channel/agents.ts';
import { holdsSupplied } from '../../../plan/core/certificates/supplied.ts';
import { groupsOf, processOf } from '../../../plan/core/topology.ts';
import type { Desired, MemberState } from '../../../plan/core/types.ts';
import { type ClusterFiles, verifyMemberChain } from './chain.ts';
import { lackingNames, type MemberChain } from './sources.ts';

export type PodFiles = Pick<Agents, 'host' | 'certificateFile'>;
type Verified = MemberChain['chain'];

export const usesPodFiles = ({ kubernetes, tlsMode }: Desired): boolean =>
  kubernetes?.caFile !== undefined && tlsMode !== 'disabled';

/** A member that is no longer listed, or whose pod is down, is omitted and keeps its certificate. */
export async function readPodChains(
  agents: PodFiles | undefined,
  desired: Desired,
  members: readonly MemberState[],
  now: Millis,
): Promise<readonly MemberChain[]> {
  const verified = new Map<string, ReturnType<typeof verifyMemberChain>>();
  const verify = async (
    member: MemberState,
    path: string,
    pem: Secret<string>,
    ca: Secret<string>,
    cluster: ClusterFiles | undefined,
  ): Promise<Verified> => {
    const content = pem.reveal() + ca.reveal() + (cluster?.certificate.reveal() ?? '');
    const pending =
      verified.get(content) ?? verifyMemberChain({ certificate: pem, key: pem, ca }, cluster, now);
    verified.set(content, pending);
    const chain = await pending;
    const lacking = lackingNames(member, chain);
    if (chain.ok && lacking.length === 0) return chain;
    const cause = chain.ok
      ? `the certificate lacks the subject alternative name ${lacking.join(', ')}`
      : chain.error.message;
    return err({ reason: 'InvalidCertificate', message: `${path} in pod ${member.name}: ${cause}` });
  };
  const read = async (member: MemberState): Promise<readonly MemberChain[]> => {
    const group = groupsOf(desired).find(({ name }) => name === member.replicaSet);
    const { certificateKeyFile: path, clusterFile } = (group && processOf(group, member)) ?? {};
    if (path === undefined) return [];
    const host = member.host ?? '';
    let cause: string | undefined;
    try {
      const files = [path, desired.kubernetes?.caFile ?? '', ...(clusterFile ? [clusterFile] : [])];
      const [pem, ca, own] = await Promise.all(files.map((file) => agents?.certificateFile?.(host, file)));
      const cluster = own && { name: clusterFile ?? '', certificate: own, key: own };
      if (pem && ca) return [{ member, secret: path, chain: await verify(member, path, pem, ca, cluster) }];
    } catch (error) {
      if (agents?.host(host)?.connected) cause = asBelayError(error).message;
      else if (holdsSupplied(member)) return [];
    }
    const message = `waiting for the certificate files of pod ${member.name}: ${cause ?? 'its agent is not connected'}`;
    const problem = { reason: 'SecretMissing', message } as const;
    return [
      { member, secret: path, chain: err(cause === undefined ? { ...problem, unread: true } : problem) },
    ];
  };
  return (await Promise.all(members.map(read))).flat();
}
