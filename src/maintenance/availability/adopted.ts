/** While an adoption moves the votes, the external members can be locked like the managed ones. */
import { splitHostPort } from '../../base/address.ts';
import type { MemberStatus, MongoDBStatus } from '../../model/index.ts';

/** Lists them as members named `host:port`. One that shares its address with a managed member shares its host. */
export function withExternalMembers(status: Partial<MongoDBStatus> | null): Partial<MongoDBStatus> | null {
  const [set] = status?.replicaSets ?? [];
  const stage = status?.adoption?.stage;
  if (status === null || set === undefined || (stage !== 'Moving' && stage !== 'Aborting')) return status;
  const { members = [] } = status;
  const { unmanagedMembers = [], ...rest } = set;
  const external = unmanagedMembers.map((member): MemberStatus => {
    const { address, port } = splitHostPort(member.host);
    return {
      name: member.host,
      role: 'replica',
      replicaSet: set.name,
      external: true,
      host: address,
      port,
      hostName: members.find(({ host }) => host === address)?.hostName ?? address,
      health: member.healthy ? 'healthy' : 'unhealthy',
      votes: member.votes,
      priority: member.priority,
      tags: member.tags,
      ...(member.arbiter && { state: 'ARBITER' }),
      ...(member.delayed && { secondaryDelaySecs: 1 }),
    };
  });
  return { ...status, members: [...members, ...external], replicaSets: [rest] };
}
