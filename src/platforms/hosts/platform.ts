import type { Millis } from '../../base/units.ts';
import { sharedHosts } from '../../channel/dedicatedHosts.ts';
import type { Informer } from '../../engine/informer.ts';
import { CAPABILITIES, type Capabilities } from '../../model/kinds/platforms.ts';
import type { ObservedHost } from '../../mongodb/plan/core/types.ts';
import { AgentPlatform, type AgentPlatformDeps } from '../agentPlatform.ts';
import type { HostQuery, Listing, Platform, PublicRoutes, ServiceQuery } from '../platform.ts';
import type { ServicesByHost } from '../serviceCache.ts';
import { firstPortOf, observeMachines } from './machines.ts';
import { placeAll } from './placement/place.ts';

interface Deps extends AgentPlatformDeps {
  readonly informer: Informer;
}

interface HostsListing extends Listing {
  readonly byHost: ServicesByHost;
}

/** Machines that run an agent and are shared by databases. */
export class HostsPlatform extends AgentPlatform implements Platform<HostsListing> {
  readonly capabilities: Capabilities = CAPABILITIES.hosts;
  readonly place = placeAll;
  readonly routes: PublicRoutes = {
    open: ({ id: serviceId, host, clusterUid }, request, { stepId: id, fence }) => {
      const firstPort = firstPortOf(this.#deps.informer, host);
      return this.start(host, { kind: 'openRoute', id, serviceId, clusterUid, ...request, firstPort }, fence);
    },
    close: ({ id: serviceId, host, clusterUid }, { stepId: id, fence }) =>
      this.start(host, { kind: 'closeRoute', id, serviceId, clusterUid }, fence),
  };
  readonly #deps: Deps;
  readonly #startedAt: Millis;

  constructor(deps: Deps) {
    super(deps);
    this.#deps = deps;
    this.#startedAt = deps.clock.now();
  }

  async listServices({ desired, hosts: placed, refresh }: ServiceQuery): Promise<HostsListing> {
    const removing = desired.deleting !== null || desired.suspend;
    // An interrupted creation may have left a service on any host that the spec allows.
    const hosts = sharedHosts(this.agents)
      .filter((host) => host.connected)
      .map((host) => host.facts.name)
      .filter((name) => !removing || placed.includes(name) || (desired.hosts?.includes(name) ?? true));
    const byHost = await this.services.list(hosts, refresh);
    const covers = (host: string): boolean => byHost.has(host);
    // Removal needs every response, or a runtime could be left running. Placement can use the hosts that responded.
    const usable = hosts.every(covers) || (!removing && byHost.size > 0);
    return { items: [...byHost.values()].flat(), usable, covers, byHost };
  }

  hosts(query: HostQuery, listing: HostsListing | null): readonly ObservedHost[] {
    return observeMachines(this.#deps, query, listing?.byHost ?? null, this.#startedAt);
  }
}
