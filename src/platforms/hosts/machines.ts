/** Combines Host objects, agent reports and service lists. */

import { definedFields } from '../../base/records.ts';
import type { Millis } from '../../base/units.ts';
import type { Agents, HostReport } from '../../channel/agents.ts';
import { isDedicatedHost, sharedHosts } from '../../channel/dedicatedHosts.ts';
import type { Informer } from '../../engine/informer.ts';
import type { Host } from '../../model/index.ts';
import { FIRST_PORT } from '../../mongodb/plan/core/limits.ts';
import type { HostQuery } from '../platform.ts';
import type { ServicesByHost } from '../serviceCache.ts';
import type { Machine } from './placement/machine.ts';

/** Every machine while placing; otherwise only those of the database. */
export function observeMachines(
  { agents, informer }: { readonly agents: Agents; readonly informer: Informer },
  query: HostQuery,
  services: ServicesByHost | null,
  startedAt: Millis,
): readonly Machine[] {
  const observe = (report: HostReport): Machine => reported(informer, report, query, services);
  if (query.placing === null)
    return query.hosts.flatMap((name) => {
      const report = agents.host(name);
      return report === null ? [declared(informer, name)].filter(({ lost }) => lost) : observe(report);
    });
  // Hosts that have not reconnected since startup are unreachable, not gone.
  const unreported = informer
    .all('Host')
    .filter(({ metadata }) => agents.host(metadata.name) === null && !isDedicatedHost(metadata.name));
  return [
    ...sharedHosts(agents).map(observe),
    ...unreported.map(({ metadata }) => ({
      ...declared(informer, metadata.name),
      ...(Date.parse(metadata.creationTimestamp) < startedAt ? { awaitedSince: startedAt } : {}),
    })),
  ];
}

export const firstPortOf = (informer: Informer, host: string): number =>
  declared(informer, host).firstPort ?? FIRST_PORT;

function declared(informer: Informer, name: string, defaultAddress = name): Machine {
  const host = informer.get({ kind: 'Host', namespace: 'default', name });
  const spec: Partial<Host['spec']> = host?.spec ?? {};
  return {
    name,
    address: spec.address ?? defaultAddress,
    connected: false,
    schedulable: spec.unschedulable !== true && spec.lost !== true,
    ...(spec.lost === true && { lost: true }),
    firstPort: spec.firstPort ?? null,
    failureDomains: spec.failureDomains ?? {},
    labels: host?.metadata.labels ?? {},
    fingerprint: null,
    executables: {},
    memberCount: 0,
    portsTaken: [],
  };
}

function reported(
  informer: Informer,
  { facts, connected }: HostReport,
  { clusterUid, placing }: HostQuery,
  services: ServicesByHost | null,
): Machine {
  const { name, diskTotalBytes: totalBytes, diskFreeBytes: freeBytes } = facts;
  const runtimes = (services?.get(name) ?? []).filter((service) => service.kind === 'runtime');
  const inUse = runtimes
    .filter((service) => service.port !== null && service.owner?.clusterUid !== clusterUid)
    .map((service) => ({ port: service.port as number, by: service.hostname }));
  const maintenance = placing?.maintenance(name) ?? null;
  const routeProblem = facts.warnings?.find(({ code }) => code === 'PublicRoutes');
  return {
    ...declared(informer, name, facts.address),
    // A host that failed to list its services counts as unreachable.
    connected: connected && (services?.has(name) ?? true),
    fingerprint: facts.fingerprint,
    executables: facts.executables,
    memoryBytes: facts.memoryBytes,
    ...(facts.sizedPort !== undefined && { sizedPort: facts.sizedPort }),
    ...(routeProblem && { routeProblem }),
    memberCount: runtimes.length,
    portsTaken: [...inUse, ...(placing?.reservedPorts(name) ?? [])],
    ...definedFields({ installable: facts.installable, publicAddresses: facts.publicAddresses }),
    ...(totalBytes > 0 ? { disk: { totalBytes, freeBytes } } : {}),
    ...(maintenance === null ? {} : { maintenance }),
  };
}
