/** A plan's warning about new members that share a host although another host has no member of their replica set. */

import type { Warning } from '../../../model/schema/problems.ts';
import type { Cluster } from '../core/cluster.ts';
import { matchesPlacement } from '../core/failureDomains.ts';
import { LOCALHOST } from '../core/localhost.ts';
import { memberOf } from '../core/state.ts';
import type { MemberState, ObservedHost, State } from '../core/types.ts';

/** `planned` is the state at the end of the plan. */
export function sharedHostWarnings(
  { state, desired, observed }: Cluster,
  planned: State,
): readonly Warning[] {
  return planned.members.flatMap((member, i) => {
    const peers = planned.members.filter(({ replicaSet }) => replicaSet === member.replicaSet);
    const neighbour = peers.find(({ host }) => host === member.host);
    if (member.host === null || memberOf(state, member.name)?.host || neighbour === planned.members[i])
      return [];
    const free = observed.hosts.find(
      (host) => !host.lost && matchesPlacement(desired, host) && peers.every((m) => m.host !== host.name),
    );
    if (free === undefined) return [];
    const message = `${member.name} will share host ${member.host} with ${neighbour?.name}, although host ${free.name} is free: ${obstacle(member, free)}`;
    return { path: 'spec.placement', message };
  });
}

function obstacle(member: MemberState, free: ObservedHost): string {
  if (member.address === LOCALHOST) return 'the members advertise localhost, which other hosts cannot reach';
  if (free.address === LOCALHOST) return 'it advertises localhost; restart it with belay up --public-url';
  if (!free.connected) return 'its agent is not connected';
  return 'it is unschedulable, in another site, excluded by the request, or cannot run this version';
}
