/** spec.placement.spread and spreadLabel. */

import { err, ok, type Result } from '../../../base/result.ts';
import { formatCount } from '../../../base/units.ts';
import { editSpec } from '../../../model/remedies/remedy.ts';
import type { PlacementError } from '../../../mongodb/plan/core/decisions.ts';
import { domainOf } from '../../../mongodb/plan/core/failureDomains.ts';
import { blocked } from '../../../mongodb/plan/core/planner.ts';
import { componentOf, isRouter, wantedMember } from '../../../mongodb/plan/core/topology.ts';
import type { MemberState } from '../../../mongodb/plan/core/types.ts';
import { type Machine, machinesOf, type PlacementInput } from './machine.ts';

/** The other members of the replica set or router group, without one that is being replaced. */
type Peers = readonly { readonly name: string; readonly host: string }[];

/** Counts the peers in a host's spreadLabel domain. Hosts without the label count as one domain. */
export function peersInDomain(
  { desired, observed }: PlacementInput,
  peers: Peers,
): (host: Machine) => number {
  const domains = peers.map(({ host }) =>
    domainOf(
      desired,
      observed.hosts.find(({ name }) => name === host),
    ),
  );
  return (host) => domains.filter((domain) => domain === domainOf(desired, host)).length;
}

/** Required spreading: one member per host, and a voting majority that survives the loss of any domain. */
export function spreadHosts(
  input: PlacementInput,
  hosts: readonly Machine[],
  peers: Peers,
  member: MemberState,
): Result<readonly Machine[], PlacementError> {
  const { desired, state } = input;
  if (desired.spreadRequired !== true) return ok(hosts);
  const refuse = (cause: string, where = ''): Result<never, PlacementError> =>
    err(
      blocked(
        'NoHosts',
        `${member.name} cannot be placed with required spreading: ${cause}`,
        { action: 'AddHost', description: `add a host${where}` },
        editSpec('set spec.placement.spread to preferred', 'spec.placement.spread'),
      ),
    );
  const taken = machinesOf(input.observed).filter(({ name }) => peers.some(({ host }) => host === name));
  // A member on localhost cannot have peers on other hosts.
  const free = hosts.filter((host) =>
    taken.every((other) => other !== host && ![other.address, host.address].includes('localhost')),
  );
  if (free.length === 0) return refuse(`no other eligible host can run a member of ${member.replicaSet}`);
  const label = desired.spreadLabel;
  const votes = (m: MemberState): boolean =>
    (m.replacement?.settings ?? wantedMember(state, desired, m))?.votes === 1;
  if (label === undefined || isRouter(member) || !votes(member)) return ok(free);
  const voters = (componentOf(desired, member) ?? desired).members.filter((m) => m.votes === 1).length;
  const limit = Math.max(1, Math.floor((voters - 1) / 2));
  const count = peersInDomain(
    input,
    peers.filter(({ name }) => state.members.some((m) => m.name === name && votes(m))),
  );
  const open = free.filter((host) => domainOf(desired, host) !== undefined && count(host) < limit);
  return open.length > 0
    ? ok(open)
    : refuse(
        `every free host has no ${label}, or its ${label} already has ${formatCount(limit, 'voting member')}`,
        ` in another ${label}`,
      );
}
