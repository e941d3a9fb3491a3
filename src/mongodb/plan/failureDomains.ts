/** Host.spec.failureDomains: spreading new members over domains, and reporting a majority that shares one. */
import { wantedMember } from './topology.ts';
import type { Desired, Observed, ObservedHost, State } from './types.ts';

const domainsOf = (host: ObservedHost | undefined): readonly string[] =>
  Object.entries(host?.failureDomains ?? {}).map(([key, value]) => `${key}=${value}`);

/** Counts members by domain. `placed` has one host name per member. */
function countByDomain(
  hosts: readonly ObservedHost[],
  placed: readonly string[],
): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (const domain of placed.flatMap((name) => domainsOf(hosts.find((host) => host.name === name))))
    counts.set(domain, (counts.get(domain) ?? 0) + 1);
  return counts;
}

/** Orders hosts by how crowded their domains are. Squaring makes one crowded domain worse than two lightly used ones. */
export function byDomainLoad(
  hosts: readonly ObservedHost[],
  placed: readonly string[],
): (a: ObservedHost, b: ObservedHost) => number {
  const counts = countByDomain(hosts, placed);
  const load = (host: ObservedHost): number =>
    domainsOf(host).reduce((sum, domain) => sum + (counts.get(domain) ?? 0) ** 2, 0);
  return (a, b) => load(a) - load(b);
}

/** Domains whose loss would leave a replica set without a majority. */
export function domainWarnings(state: State, desired: Desired, { hosts }: Observed): readonly string[] {
  return state.replicaSets.flatMap(({ name }) => {
    const voters = state.members
      .filter(
        (m) =>
          m.replicaSet === name &&
          m.replacement === undefined &&
          wantedMember(state, desired, m)?.votes === 1,
      )
      .map((m) => m.host ?? '');
    return [...countByDomain(hosts, voters)]
      .filter(([, count]) => count > 1 && count * 2 >= voters.length)
      .map(
        ([domain, count]) =>
          `${count} of ${voters.length} voting members of ${name} are in failure domain ${domain}: losing it stops writes`,
      );
  });
}
