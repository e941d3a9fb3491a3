/** Observes the replica set of an adoption, and the locks on its members. An agent inspects it, because the control plane may have no route to it. */

import { hostPort } from '../../../../base/address.ts';
import type { Clock } from '../../../../base/clock.ts';
import { asBelayError } from '../../../../base/error.ts';
import { type Millis, SECOND } from '../../../../base/units.ts';
import type { Agents } from '../../../../channel/agents.ts';
import { sharedHosts } from '../../../../channel/dedicatedHosts.ts';
import type { Informer } from '../../../../engine/informer.ts';
import { memberKey } from '../../../../maintenance/availability/index.ts';
import type { TaskView } from '../../../../maintenance/service/ports.ts';
import { isWatched } from '../../../../model/kinds/watch.ts';
import type { ExternalAccess, ExternalMemberFacts, InspectRequest } from '../../../../protocol/external.ts';
import type { DatabaseFacts } from '../../../../protocol/facts.ts';
import { lacks, upgradeAdvice } from '../../../../protocol/features.ts';
import {
  isAdoptionAt,
  isBackupsOnly,
  isTakingOver,
  sharesKey,
  staysWithOwner,
} from '../../../plan/core/activity/adoption.ts';
import type { Configured } from '../../../plan/core/cluster.ts';
import { configOf, view } from '../../../plan/core/interpret.ts';
import { memberHost } from '../../../plan/core/topology.ts';
import type { InMaintenance, Observed } from '../../../plan/core/types.ts';
import { minOplogWindow } from '../../../plan/external/adoption/oplogWindow.ts';
import { sharesReplicaSet } from '../../../plan/external/adoption/state.ts';
import { externalHosts } from '../../../plan/external/adoption/status.ts';
import type { AdoptionState, ObservedAdoption } from '../../../plan/external/adoption/types.ts';
import { knownStatus } from '../../../plan/status/status.ts';
import type { Credentials } from '../../core/credentials.ts';
import { externalAccess, podOf, type ReadNamed } from './access.ts';

interface Deps {
  readonly agents: Agents;
  readonly clock: Clock;
  readonly credentials: Credentials;
}

interface Cluster extends Configured {
  /** The agents' last reports. */
  readonly members: Observed['members'];
}

/** How many hosts try to find the primary. */
const MOST_HOSTS = 3;
/** How long the list of clients is cached, so that a seed that does not respond delays few reconciles. */
const CLIENTS_KEPT: Millis = 5 * SECOND;
/** How long an inspection is cached, so that progress reports do not each cause a round of commands on every member. */
const INSPECTION_KEPT: Millis = 3 * SECOND;

/** `complete`: for admission and previews, which may have to plan an abort, and for the checks before a finish. */
export async function observeAdoption(
  deps: Deps,
  cluster: Cluster,
  read: ReadNamed,
  complete: boolean,
): Promise<Pick<Observed, 'adoption'>> {
  const { state, desired } = cluster;
  if (state.adoption === undefined || isAdoptionAt(state, 'Finished', 'Aborted')) return {};
  const host = desired.adoption?.standalone?.host;
  if (host !== undefined && !isAdoptionAt(state, 'Checking')) return {};
  const { agents, credentials, clock } = deps;
  const access = await externalAccess({ ...cluster, agents, credentials }, read, clock.now());
  if (!access.ok) return { adoption: { via: null, members: [], failure: access.error } };
  if (host !== undefined) return { adoption: await inspectStandalone(deps, cluster, host, access.value) };
  const { adoption } = state;
  const compared = async (others: Promise<ObservedAdoption>): Promise<ObservedAdoption> => {
    const [found, settings] = await Promise.all([others, readSettings(deps, cluster, access.value)]);
    return { ...found, ...settings };
  };
  if (isBackupsOnly(state) && desired.deleting === null)
    return { adoption: await inspectOwners(deps, cluster, access.value, complete) };
  if (complete || desired.deleting !== null)
    return { adoption: await compared(inspect(deps, cluster, access.value)) };
  if (isAdoptionAt(state, 'AwaitingFinish'))
    return {
      adoption: await recent(deps, adoption, CLIENTS_KEPT, () =>
        compared(listClients(deps, cluster, access.value)),
      ),
    };
  const kept = awaitsInitialSync(cluster, observations.get(adoption)?.found) ? INSPECTION_KEPT : 0;
  return { adoption: await recent(deps, adoption, kept, () => inspect(deps, cluster, access.value)) };
}

async function inspectStandalone(
  deps: Deps,
  { desired }: Cluster,
  via: string,
  access: ExternalAccess,
): Promise<ObservedAdoption> {
  if (lacks(deps.agents.host(via)?.facts, 'standalones'))
    return { via, members: [], failure: { cause: 'agent', message: upgradeAdvice(via, 'standalones') } };
  const hosts = desired.adoption?.seeds ?? [];
  return inspectFrom(deps, via, { ...access, hosts, depth: 'details', standalone: true });
}

/** A new key, and the checks before a takeover, need an inspection of their own. */
async function inspectOwners(
  deps: Deps,
  cluster: Cluster,
  access: ExternalAccess,
  complete: boolean,
): Promise<ObservedAdoption> {
  const { state, desired } = cluster;
  const stored = sharesKey(state) ? await deps.credentials.importedKey(state.uid) : access.login.password;
  const keyChanged = stored.reveal() !== access.login.password.reveal();
  const kept = complete || keyChanged || !desired.adoption?.backupsOnly ? 0 : INSPECTION_KEPT;
  const found = await recent(deps, state.adoption as AdoptionState, kept, () =>
    inspect(deps, cluster, access),
  );
  return { ...found, keyChanged };
}

/** A reconfiguration or another stage replaces the key, which discards the observation. */
const observations = new WeakMap<AdoptionState, { readonly at: Millis; readonly found: ObservedAdoption }>();

async function recent(
  { clock }: Deps,
  adoption: AdoptionState,
  maxAge: Millis,
  observe: () => Promise<ObservedAdoption>,
): Promise<ObservedAdoption> {
  const known = observations.get(adoption);
  if (known !== undefined && Math.abs(clock.now() - known.at) < maxAge) return known.found;
  const found = await observe();
  observations.set(adoption, { at: clock.now(), found });
  return found;
}

/** No vote has moved, and none can while a new member is in initial sync. Its agent reports when that ends. */
function awaitsInitialSync({ state, members }: Cluster, last: ObservedAdoption | undefined): boolean {
  const managed = state.members.map(memberHost);
  const syncs = (database?: DatabaseFacts | null): boolean =>
    database?.kind === 'reachable' && database.state === 'STARTUP2';
  const voting = last?.members.some(
    ({ database }) =>
      database.kind === 'reachable' &&
      database.config?.members.some(({ host, votes }) => votes > 0 && managed.includes(host)),
  );
  return (
    isAdoptionAt(state, 'Moving') &&
    voting === false &&
    state.members.some(
      (member, i) =>
        syncs(view(member, members[i] ?? null).database) &&
        syncs(last?.members.find(({ host }) => host === managed[i])?.database),
    )
  );
}

/** The hosts of members come first: their view of the network is the one that matters. */
function inspectingHosts({ agents }: Deps, { state, desired }: Cluster): readonly string[] {
  // The request contains the key, which the pods of other databases must not get.
  const others =
    desired.kubernetes === undefined
      ? (desired.hosts ?? sharedHosts(agents).map(({ facts }) => facts.name))
      : state.members.map((member) => podOf(desired, member));
  const all = new Set([...state.members.flatMap(({ host }) => host ?? []), ...others.toSorted()]);
  return [...all].filter((host) => agents.host(host)?.connected).slice(0, MOST_HOSTS);
}

const ask = async (
  { agents }: Deps,
  via: string,
  request: InspectRequest,
): Promise<readonly ExternalMemberFacts[]> => (await agents.inspectExternal?.(via, request)) ?? [];

async function inspect(deps: Deps, cluster: Cluster, access: ExternalAccess): Promise<ObservedAdoption> {
  const { state, desired } = cluster;
  const checking = isAdoptionAt(state, 'Checking');
  const managed = checking ? [] : state.members.flatMap((member) => memberHost(member) ?? []);
  const original = (state.adoption?.original ?? []).map(({ host }) => host);
  const known = [...(checking ? [] : original), ...managed];
  const hosts = [...new Set([...(desired.adoption?.seeds ?? []), ...known])];
  const takingOver = isTakingOver(state) && desired.deleting === null && !staysWithOwner(cluster);
  const checksAgain = isBackupsOnly(state) && !desired.adoption?.backupsOnly;
  const request: InspectRequest = {
    ...access,
    hosts,
    depth: checking || checksAgain ? 'details' : 'status',
    ...(takingOver && { directClients: true, oplog: minOplogWindow(desired) > 0 }),
  };
  let first: ObservedAdoption | undefined;
  // The owner may have removed the seeds long ago, and a host that is gone delays every inspection.
  const requests =
    isBackupsOnly(state) && hosts.length > known.length ? [{ ...request, hosts: known }, request] : [request];
  const attempts = inspectingHosts(deps, cluster).flatMap((via) =>
    requests.map((each) => [via, each] as const),
  );
  for (const [via, each] of attempts) {
    const found = await inspectFrom(deps, via, each);
    if (found.members.some(({ database }) => database.kind === 'reachable' && database.writablePrimary))
      return { ...found, unreachable: await unreachableFromNewMembers(deps, cluster, access, found) };
    if (first === undefined || first.failure !== undefined) first = found;
  }
  const message = `no ${desired.kubernetes ? 'pod' : 'host'} is connected that could inspect the replica set`;
  return first ?? { via: null, members: [], failure: { cause: 'agent', message } };
}

async function inspectFrom(deps: Deps, via: string, request: InspectRequest): Promise<ObservedAdoption> {
  try {
    return { via, members: await ask(deps, via, request) };
  } catch (failure) {
    const message = `host ${via} did not inspect the replica set: ${asBelayError(failure).message}`;
    return { via, members: [], failure: { cause: 'agent', message } };
  }
}

async function unreachableFromNewMembers(
  deps: Deps,
  { state }: Cluster,
  access: ExternalAccess,
  { via, members }: ObservedAdoption,
): Promise<NonNullable<ObservedAdoption['unreachable']>> {
  if (!isTakingOver(state)) return {};
  const hosts = members
    .filter(({ database }) => database.kind === 'reachable' && database.config !== null)
    .map(({ host }) => host);
  const waiting = state.members.filter((m) => m.stage === 'healthy' && !hosts.includes(memberHost(m) ?? ''));
  const entries = waiting.map(async ({ name, host }) => {
    if (host === null || host === via) return [name, []] as const;
    // Heartbeats show the same problem once the member has joined, only less clearly.
    return [name, await ask(deps, host, { ...access, hosts, depth: 'connection' }).catch(() => [])] as const;
  });
  return Object.fromEntries(await Promise.all(entries));
}

async function listClients(deps: Deps, cluster: Cluster, access: ExternalAccess): Promise<ObservedAdoption> {
  const [via = null] = inspectingHosts(deps, cluster);
  const { state, members } = cluster;
  const config = configOf(state.members.map((member, i) => view(member, members[i] ?? null)));
  const request = { ...access, hosts: externalHosts(state, config), depth: 'clients' } as const;
  const seeds = via === null ? [] : await ask(deps, via, request).catch(() => []);
  const lists = seeds.flatMap(({ clients }) => (clients === undefined ? [] : [clients]));
  return { via, members: [], ...(lists.length > 0 && { clients: lists.flat() }) };
}

/** Reads the settings of the managed members, for the comparison with the adoption's record. */
async function readSettings(
  deps: Deps,
  cluster: Cluster,
  access: ExternalAccess,
): Promise<Pick<ObservedAdoption, 'settings'>> {
  const { state } = cluster;
  if (state.adoption?.record === undefined || !isAdoptionAt(state, 'AwaitingFinish')) return {};
  const [via] = inspectingHosts(deps, cluster);
  const hosts = state.members.flatMap((member) => memberHost(member) ?? []);
  const request = { ...access, hosts, depth: 'connection', settings: true } as const;
  const found = via === undefined ? [] : await ask(deps, via, request).catch(() => []);
  const entries = state.members.flatMap((member) => {
    const settings = found.find(({ host }) => host === memberHost(member))?.settings;
    return settings === undefined ? [] : [[member.name, settings] as const];
  });
  return { settings: Object.fromEntries(entries) };
}

/** A lock is on the member itself, or on the same process in a database that watches the replica set. */
export function externalLocks(
  gate: TaskView,
  informer: Informer,
  { desired, state }: Configured,
): readonly InMaintenance[] {
  if (!sharesReplicaSet(state)) return [];
  const watched = [...informer.all('MongoDB')].filter(isWatched).flatMap(({ metadata, status }) =>
    (knownStatus(status)?.members ?? []).map(({ name, host = '', port = 0 }) => ({
      host: hostPort(host, port),
      key: memberKey(metadata.namespace, name),
    })),
  );
  return (state.adoption?.original ?? []).flatMap(({ host }) => {
    const keys = [
      memberKey(desired.namespace, host),
      ...watched.filter((w) => w.host === host).map((w) => w.key),
    ];
    return keys
      .flatMap((key) => gate.holderOf(key) ?? [])
      .slice(0, 1)
      .map((holder) => ({ member: host, ...holder }));
  });
}
