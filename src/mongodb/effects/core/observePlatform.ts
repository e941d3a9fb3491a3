/** The platform's part of an observation: operations, services and hosts. */
import type { ReservedPort } from '../../../base/address.ts';
import type { Clock } from '../../../base/clock.ts';
import { asBelayError } from '../../../base/error.ts';
import type { Log } from '../../../base/log.ts';
import type { Agents } from '../../../channel/agents.ts';
import type { Subject } from '../../../engine/provider.ts';
import type { Fence } from '../../../engine/store.ts';
import type { TaskView } from '../../../maintenance/service/ports.ts';
import { type HostQuery, type Listing, type Platforms, platformOf } from '../../../platforms/platform.ts';
import type { OperationFacts, ServiceFacts } from '../../../protocol/facts.ts';
import { everyMember, memberOf } from '../../plan/core/state.ts';
import { serviceHostname } from '../../plan/core/topology.ts';
import type { Desired, Observed, ObservedHost, PendingOperation, State } from '../../plan/core/types.ts';
import type { Credentials } from './credentials.ts';
import { type ExternalPortDeps, externalPorts } from './externalPorts.ts';
import { OBSERVATION_LIMIT, within } from './within.ts';

export interface PlatformDeps extends ExternalPortDeps {
  readonly agents: Agents;
  readonly platforms: Platforms;
  readonly clock: Clock;
  readonly log: Log;
  readonly credentials: Credentials;
  /** Null if another control plane holds the object's lease. */
  readonly fenceOf: (uid: string) => Fence | null;
  readonly gate?: TaskView;
  /** Ports of other databases' members on a host, including suspended ones. */
  readonly portsKept: (host: string, uid: string) => readonly ReservedPort[];
}

type Cluster = Subject<Desired, State>;

/** Services are listed only while members are created or removed. */
export const needsServices = ({ desired, state }: Cluster): boolean =>
  desired.deleting !== null || desired.suspend || hasUnplaced(state);

const hasUnplaced = (state: State): boolean =>
  everyMember(state).some((member) => member.stage === 'planned' || member.stage === 'removing');

/** `mayPlace`: a preview or an operation may place a member that is not in the state yet. */
export async function observePlatform(
  deps: PlatformDeps,
  cluster: Cluster,
  { fresh, mayPlace }: { readonly fresh: boolean; readonly mayPlace: boolean },
): Promise<Pick<Observed, 'operations' | 'services' | 'servicesError' | 'hosts' | 'capabilities' | 'place'>> {
  const { desired, state } = cluster;
  const platform = platformOf(deps.platforms, desired);
  const { pending } = state;
  const unreported = state.members.filter(
    ({ host, serviceId }) =>
      host !== null &&
      serviceId !== null &&
      deps.agents.host(host)?.connected === true &&
      deps.agents.member({ host, serviceId }) === null,
  );
  const isSilent = ({ host }: { readonly host: string | null }): boolean =>
    host !== null && !deps.agents.host(host)?.connected;
  // A member that its connected agent does not report may have lost its runtime.
  const listed =
    needsServices(cluster) ||
    mayPlace ||
    unreported.length > 0 ||
    (platform.capabilities.dedicatedRuntimes === true && state.members.some(isSilent));
  const [operations, first] = await Promise.all([
    readOperations(deps, cluster),
    listed ? listServices(deps, cluster, fresh ? [...everyMember(state), ...pending] : unreported) : null,
  ]);
  // An import that the platform does not know may still have run. Only a later listing can tell, and without one it
  // stays pending: placing the member again could create it twice.
  const unknown = pending.filter(
    (p) => listed && p.action === 'import' && operations[p.stepId]?.kind === 'unknown',
  );
  const listing = unknown.length === 0 ? first : await listServices(deps, cluster, unknown);
  const services = listing?.usable ? await relevantServices(deps, cluster, listing.items) : null;
  const hosts = platform.hosts(await hostQuery(deps, cluster, mayPlace), listing);
  for (const lost of unknown) {
    const conclusive = lost.host === undefined ? services !== null : listing?.covers(lost.host);
    if (conclusive) operations[lost.stepId] = recoverImport(lost, state.uid, services ?? [], hosts);
    else delete operations[lost.stepId];
  }
  return {
    operations,
    services,
    ...(listing?.error && { servicesError: listing.error }),
    hosts,
    capabilities: platform.capabilities,
    place: platform.place,
  };
}

/** Operations that cannot be read are omitted, and so stay pending. */
async function readOperations(
  deps: PlatformDeps,
  { object, desired, state }: Cluster,
): Promise<Record<string, OperationFacts>> {
  const platform = platformOf(deps.platforms, desired);
  const read = async ({
    stepId,
    operationId,
    host,
    member,
  }: PendingOperation): Promise<OperationFacts | null> => {
    if (operationId !== null) return platform.operation(operationId);
    // This lookup advances the platform's epoch, so only the lease holder makes it.
    const fence = deps.fenceOf(object.metadata.uid);
    return fence && platform.findOperation(host ?? memberOf(state, member)?.host ?? null, { stepId, fence });
  };
  const operations: Record<string, OperationFacts> = {};
  await Promise.all(
    state.pending.map(async (pending) => {
      const facts = await within(deps.clock, OBSERVATION_LIMIT, 'operation', read(pending)).catch(() => null);
      if (facts !== null) operations[pending.stepId] = facts;
    }),
  );
  return operations;
}

function listServices(
  { platforms, clock, log }: PlatformDeps,
  { desired, state }: Cluster,
  uncached: readonly { readonly host?: string | null }[],
): Promise<Listing | null> {
  const refresh = new Set(uncached.map(({ host }) => host ?? null));
  const hostnames = everyMember(state).map(({ name }) => serviceHostname(desired, name));
  const listing = platformOf(platforms, desired).listServices({
    desired,
    hosts: hostsOf(state),
    hostnames,
    refresh,
  });
  // Leaves the platform time to return a partial listing after its own timeouts.
  return within(clock, 2 * OBSERVATION_LIMIT, 'services', listing).catch((failure: unknown) => {
    log.warn('failed to list services', { cluster: state.uid, error: asBelayError(failure).message });
    return null;
  });
}

/** The database's services and those that clash with them. An owner marker with an invalid proof is dropped. */
async function relevantServices(
  { credentials }: PlatformDeps,
  { desired, state }: Cluster,
  items: readonly ServiceFacts[],
): Promise<readonly ServiceFacts[]> {
  const members = everyMember(state);
  const names = new Set(members.map((member) => serviceHostname(desired, member.name)));
  const ids = new Set(members.flatMap((member) => [member.serviceId, member.volumeId]));
  const relevant: ServiceFacts[] = [];
  for (const item of items) {
    if (item.owner?.clusterUid === state.uid)
      relevant.push((await credentials.isGenuine(state.uid, item.owner)) ? item : { ...item, owner: null });
    else if (names.has(item.hostname) || ids.has(item.id)) relevant.push(item);
  }
  return relevant;
}

/** Reconstructs an import's result from the services that it created. */
function recoverImport(
  lost: PendingOperation,
  clusterUid: string,
  services: readonly ServiceFacts[],
  hosts: readonly ObservedHost[],
): OperationFacts {
  const own = services.filter(
    ({ owner, host }) =>
      owner?.clusterUid === clusterUid && owner.member === lost.member && host === (lost.host ?? host),
  );
  const runtime = own.find((item) => item.kind === 'runtime' && item.port !== null);
  const host = hosts.find(({ name }) => name === runtime?.host);
  if (runtime === undefined || host === undefined) return { kind: 'unknown' };
  const volume = own.find((item) => item.kind === 'volume');
  const result = {
    serviceId: runtime.id,
    host: host.name,
    address: host.address,
    port: runtime.port as number,
  };
  return { kind: 'succeeded', result: volume === undefined ? result : { ...result, volumeId: volume.id } };
}

const hostsOf = (state: State): readonly string[] => [
  ...new Set(everyMember(state).flatMap(({ host }) => host ?? [])),
];

async function hostQuery(
  deps: PlatformDeps,
  { object, state }: Cluster,
  mayPlace: boolean,
): Promise<HostQuery> {
  const query = { clusterUid: state.uid, hosts: hostsOf(state) };
  if (!mayPlace && !hasUnplaced(state)) return { ...query, placing: null };
  const { uid } = object.metadata;
  const external = await externalPorts(deps, uid);
  return {
    ...query,
    placing: {
      reservedPorts: (host) => [...deps.portsKept(host, uid), ...(external.get(host) ?? [])],
      maintenance: (host) => deps.gate?.hostHolderOf(host) ?? null,
    },
  };
}
