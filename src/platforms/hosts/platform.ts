import type { Clock } from '../../base/clock.ts';
import { BelayError } from '../../base/error.ts';
import type { Log } from '../../base/log.ts';
import type { Bytes } from '../../base/units.ts';
import type { Agents, HostOperation, Precondition } from '../../channel/agents.ts';
import type { Informer } from '../../engine/informer.ts';
import type { Fence } from '../../engine/store.ts';
import type {
  Capabilities,
  MemberSpec,
  ObservedHost,
  OperationFacts,
  Placement,
  ServiceSpec,
} from '../../mongodb/plan/index.ts';
import type {
  Attempt,
  HostQuery,
  Listing,
  Platform,
  ResourceRef,
  RuntimeRef,
  ServiceQuery,
  Started,
} from '../platform.ts';
import { observeMachines } from './machines.ts';
import { placeAll } from './placement/place.ts';
import { ServiceCache, type ServicesByHost } from './serviceCache.ts';

interface Deps {
  readonly agents: Agents;
  readonly informer: Informer;
  readonly clock: Clock;
  readonly log: Log;
}

interface HostsListing extends Listing {
  readonly byHost: ServicesByHost;
}

/** Machines that run an agent. The agent journals, deduplicates and fences operations; their ids are `host/stepId`. */
export class HostsPlatform implements Platform<HostsListing> {
  readonly capabilities: Capabilities = { diskGrowth: true, volumesOnHostDisk: true };
  readonly place = placeAll;
  readonly #deps: Deps;
  readonly #services: ServiceCache;

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#services = new ServiceCache(deps.agents, deps.clock, deps.log);
  }

  async createMember(spec: MemberSpec, placement: Placement | null, { stepId, fence }: Attempt): Started {
    if (placement === null) throw noHost(spec.hostname);
    return this.#start(
      placement.host,
      { kind: 'import', id: stepId, spec: serviceSpec(spec, placement) },
      fence,
    );
  }

  deploy(
    { id, host, address, port }: RuntimeRef,
    member: MemberSpec,
    { stepId, fence }: Attempt,
    precondition: Precondition,
  ): Started {
    const spec = serviceSpec(member, { host, address, port, portFixed: true });
    return this.#start(host, { kind: 'deploy', id: stepId, serviceId: id, spec, ...precondition }, fence);
  }

  deleteRuntime({ id, host, clusterUid }: ResourceRef, { stepId, fence }: Attempt): Started {
    return this.#start(host, { kind: 'deleteRuntime', id: stepId, serviceId: id, clusterUid }, fence);
  }

  deleteVolume({ id, host, ...owner }: ResourceRef, { stepId, fence }: Attempt): Started {
    return this.#start(host, { kind: 'deleteVolume', id: stepId, volumeId: id, ...owner }, fence);
  }

  growVolume({ id, host, ...owner }: ResourceRef, sizeBytes: Bytes, { stepId, fence }: Attempt): Started {
    return this.#start(host, { kind: 'growVolume', id: stepId, volumeId: id, ...owner, sizeBytes }, fence);
  }

  operation(operationId: string): Promise<OperationFacts> {
    const slash = operationId.indexOf('/');
    return this.#deps.agents.operation(operationId.slice(0, slash), operationId.slice(slash + 1));
  }

  async findOperation(host: string | null, { stepId, fence }: Attempt): Promise<OperationFacts> {
    if (host === null) throw noHost(stepId);
    return this.#deps.agents.operation(host, stepId, fence);
  }

  async listServices({ desired, hosts: placed, refresh }: ServiceQuery): Promise<HostsListing> {
    const removing = desired.deleting !== null || desired.suspend;
    // An interrupted creation may have left a service on any host that the spec allows.
    const hosts = this.#deps.agents
      .hosts()
      .filter((host) => host.connected)
      .map((host) => host.facts.name)
      .filter((name) => !removing || placed.includes(name) || (desired.hosts?.includes(name) ?? true));
    const byHost = await this.#services.list(hosts, refresh);
    const covers = (host: string): boolean => byHost.has(host);
    // Removal needs every response, or a runtime could be left running. Placement can use the hosts that responded.
    const usable = hosts.every(covers) || (!removing && byHost.size > 0);
    return { items: [...byHost.values()].flat(), usable, covers, byHost };
  }

  hosts(query: HostQuery, listing: HostsListing | null): readonly ObservedHost[] {
    return observeMachines(this.#deps, query, listing?.byHost ?? null);
  }

  /** Agent events already requeue databases, so this only invalidates the cache. */
  watch(): () => void {
    return this.#deps.agents.onChange((change) => {
      if (change.kind !== 'member') this.#services.invalidate(change.host);
    });
  }

  async #start(host: string, operation: HostOperation, fence: Fence): Started {
    await this.#deps.agents.startOperation(host, operation, fence);
    return { operationId: `${host}/${operation.id}` };
  }
}

function serviceSpec(spec: MemberSpec, placement: Placement): ServiceSpec {
  // Agents of Belay 0.1.0 require these fields and `host`, but do not use them.
  const legacy = {
    artifact: {},
    prepare: [],
    readiness: [],
    volume: { ...spec.volume, name: 'data', mountPath: '/data' },
  };
  return { ...spec, ...placement, ...legacy };
}

const noHost = (subject: string): BelayError =>
  new BelayError('NoHost', `${subject} is not scheduled on a host`, {
    retry: 'never',
    fix: 'list hosts in spec.placement.hosts, or join an agent',
  });
