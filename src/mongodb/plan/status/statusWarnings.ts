/** Status warnings about member placement and unfinished cleanup of replaced members. */

import { belay } from '../../../base/commandLine.ts';
import { capabilitiesOf } from '../../../model/platforms.ts';
import { isOnLostHost } from '../core/damage.ts';
import { domainWarnings, labelWarnings } from '../core/failureDomains.ts';
import { groupsOf, isReplacement } from '../core/topology.ts';
import type { Desired, Observed, State } from '../core/types.ts';
import { foreignVolume, REMOVE_BY_HAND } from '../lifecycle/provisioning/ownership.ts';

interface WarningInput {
  readonly observed: Observed;
  readonly desired: Desired;
  readonly state: State;
}

function sharedHosts({ state, desired }: WarningInput): string[] {
  return groupsOf(desired).flatMap((group) => {
    const hosts = state.members.flatMap((m) =>
      m.replicaSet === group.name && m.host !== null ? [m.host] : [],
    );
    const shared = [...new Set(hosts.filter((h, i) => hosts.indexOf(h) !== i))].sort();
    const what = desired.sharded === null ? 'this replica set' : group.name;
    return shared.map((h) => `host ${h} runs more than one member of ${what}`);
  });
}

/** Warns about members that share a host or failure domain, and about unknown failure domains. */
export function placementWarnings(input: WarningInput): string[] {
  // The Kubernetes scheduler spreads pods, and the control plane does not see their nodes.
  if (capabilitiesOf(input.desired).externalRuntimes) return [];
  const members = input.state.members.filter((m) => !isReplacement(input.state, m));
  const hosts = members.flatMap((m) => (m.host === null ? [] : [m.host]));
  const labels = labelWarnings(input.state, input.desired, input.observed);
  if (hosts.length < 2) return [...labels];
  if (new Set(hosts).size === 1)
    return [`all ${hosts.length} members are on host ${hosts[0]}, a single point of failure`, ...labels];
  const warnings = [
    ...sharedHosts(input),
    ...labels,
    ...domainWarnings(input.state, input.desired, input.observed),
  ];
  const prints = [...new Set(hosts)].map(
    (h) => input.observed.hosts.find((o) => o.name === h)?.fingerprint ?? null,
  );
  if (prints.includes(null))
    warnings.push('failure domains of some hosts are unknown, so members may share one');
  else if (new Set(prints).size < prints.length) warnings.push('some hosts appear to be the same machine');
  return warnings;
}

/** Warns about replaced members that cannot be cleaned up now. */
export function cleanupWarnings({ state, observed }: WarningInput): readonly string[] {
  return (state.retired ?? []).flatMap((m) => {
    if (isOnLostHost(observed, m)) return [];
    if (!observed.hosts.some((h) => h.name === m.host && h.connected))
      return [
        `${m.name} was removed from the replica set; cleanup finishes when host ${m.host} reconnects. If the host is permanently lost: ${belay(null, 'delete', 'host', m.host ?? '')}`,
      ];
    const strange = m.serviceId === null ? foreignVolume({ state, observed }, m) : null;
    return strange === null ? [] : [`${strange}; ${REMOVE_BY_HAND.description}`];
  });
}
