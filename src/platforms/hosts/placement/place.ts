import { hostPort, LAST_PORT, type ReservedPort } from '../../../base/address.ts';
import { err, ok, type Result } from '../../../base/result.ts';
import { type Millis, SECOND } from '../../../base/units.ts';
import { editSpec, manual, type Remedy } from '../../../model/remedies/remedy.ts';
import {
  adoptionObstacle,
  isAdopting,
  isAdoptionAt,
  replacesStandalone,
} from '../../../mongodb/plan/core/activity/adoption.ts';
import { isTooShortForTls, SHORT_NAME } from '../../../mongodb/plan/core/certificates/missing.ts';
import type { PlacementError } from '../../../mongodb/plan/core/decisions.ts';
import {
  byDomainLoad,
  isAllowedTarget,
  matchesPlacement,
  sameKindOfDomain,
} from '../../../mongodb/plan/core/failureDomains.ts';
import { FIRST_PORT } from '../../../mongodb/plan/core/limits.ts';
import {
  LOCALHOST,
  localHostOf,
  routableAddress,
  staysOnLocalhost,
} from '../../../mongodb/plan/core/localhost.ts';
import { taskText } from '../../../mongodb/plan/core/maintenanceLocks.ts';
import { blocked, wait } from '../../../mongodb/plan/core/planner.ts';
import { retryOf } from '../../../mongodb/plan/core/state.ts';
import { isBeforeInitiate, isRouter } from '../../../mongodb/plan/core/topology.ts';
import type { MemberState, Replacement } from '../../../mongodb/plan/core/types.ts';
import { firstVersion } from '../../../mongodb/plan/core/versions.ts';
import { isOwned } from '../../../mongodb/plan/lifecycle/provisioning/ownership.ts';
import type { Placement } from '../../../mongodb/plan/lifecycle/provisioning/types.ts';
import { awaitProbes, canProvide, noBinaries } from './binaries.ts';
import { type Machine, machinesOf, type PlacementInput } from './machine.ts';
import { hostsInSite, siteOrder } from './sites.ts';
import { peersInDomain, spreadHosts } from './spreading.ts';

/** After a start of the control plane, how long placement waits for agents. They retry every 5 s. */
const RECONNECT_WAIT: Millis = 20 * SECOND;
/** An agent takes the next free port if the chosen one is in use. This many ports above a chosen one belong to no external member. */
const EXTERNAL_PORT_DISTANCE = 50;

/**
 * Chooses a host and port for each member, deterministically. A member that was placed before keeps its host, which
 * has its volume. It keeps its port too, unless the port was taken and is in no replica set configuration.
 */
export function placeAll(
  input: PlacementInput,
  members: readonly MemberState[],
): Result<ReadonlyMap<string, Placement>, PlacementError> {
  const placed = new Map<string, Placement>();
  const used: Place[] = [
    ...placesOf(input.state.members, false),
    ...placesOf(input.state.retired ?? [], true),
  ];
  for (const member of members) {
    const keeps = !needsNewPort(input, member);
    if (member.host !== null && member.address !== null && member.port !== null && keeps) {
      placed.set(member.name, {
        host: member.host,
        address: member.address,
        port: member.port,
        portFixed: true,
      });
      continue;
    }
    const own = used.filter((u) => u.group === member.replicaSet && !u.retired);
    const replaced = replacesStandalone(input.state) ? input.state.adoption?.standalone?.place : undefined;
    const before = replaced?.host ?? member.host ?? volumeHost(input, member);
    const host = before === null ? chooseHost(input, used, own, member) : connectedHost(input, before);
    if (!host.ok) return host;
    const port = replaced ? ok(replaced.port) : choosePort(input, host.value, used, member);
    if (!port.ok) return port;
    const { name, replicaSet: group } = member;
    used.push({ name, host: host.value.name, port: port.value, group, retired: false });
    placed.set(member.name, {
      host: host.value.name,
      address: host.value.name === localHostOf(input.state) ? LOCALHOST : host.value.address,
      port: port.value,
      portFixed: input.desired.port !== null || replaced !== undefined,
    });
  }
  return ok(placed);
}

/** The host of a volume left by an interrupted creation. */
const volumeHost = (input: PlacementInput, member: MemberState): string | null =>
  input.observed.services?.find((s) => s.kind === 'volume' && isOwned(input, member, s.owner))?.host ?? null;

/** The port is taken and no replica set configuration refers to it. */
function needsNewPort({ state, desired }: PlacementInput, { name, replicaSet }: MemberState): boolean {
  if (desired.port !== null || retryOf(state, 'import', name)?.code !== 'PortTaken') return false;
  const set = state.replicaSets.find((r) => r.name === replicaSet);
  return set === undefined || isBeforeInitiate(set);
}

function connectedHost(input: PlacementInput, name: string): Result<Machine, PlacementError> {
  const host = machinesOf(input.observed).find((h) => h.name === name && h.connected);
  return host === undefined ? err(wait('NoHostAvailable', `host ${name} is not connected`)) : ok(host);
}

interface Place {
  readonly name: string;
  readonly host: string;
  readonly port: number | null;
  readonly group: string;
  /** A retired member occupies its port but does not count for spreading. */
  readonly retired: boolean;
}
type Used = readonly Place[];

const placesOf = (members: readonly MemberState[], retired: boolean): readonly Place[] =>
  members.flatMap(({ name, host, port, replicaSet }) =>
    host === null ? [] : [{ name, host, port, group: replicaSet, retired }],
  );

const productOf = (member: MemberState): 'mongos' | 'mongod' => (isRouter(member) ? 'mongos' : 'mongod');

/** `used` covers the whole database, `own` the member's replica set. */
function chooseHost(
  input: PlacementInput,
  used: Used,
  own: Used,
  member: MemberState,
): Result<Machine, PlacementError> {
  const hosts = machinesOf(input.observed);
  const replacement = member.replacement ?? null;
  if (hosts.length === 0) {
    return err(blocked('NoHosts', 'no host has joined', ADD_HOST, manual('use this machine with belay up')));
  }
  const localOn = localHostOf(input.state);
  const address = staysOnLocalhost(member) ? null : routableAddress(input);
  // A database that stays on localhost has only one host.
  const onlyOn = address === null ? localOn : null;
  const usable = hosts.filter((h) => isEligible(input, h, replacement, localOn));
  const eligible = usable.filter((h) => onlyOn === null || h.name === onlyOn);
  const free = usable.find((h) => h.connected && !isLocal(h) && h.name !== localOn);
  const wouldShare =
    own.length > 0 && replacement === null && input.state.phase === 'running' && !isAdopting(input.state);
  if (onlyOn !== null && free !== undefined && (eligible.length === 0 || wouldShare))
    return err(confinedToLocalhost(input, member, onlyOn, free.name));
  if (eligible.length === 0) return err(blocked('NoHosts', ...explainNoHost(input, replacement)));
  const peers = own.filter((u) => u.name !== replacement?.of);
  const inSite = hostsInSite(input, eligible, member);
  if (!inSite.ok) return inSite;
  const apart = spreadHosts(input, inSite.value, peers, member);
  if (!apart.ok) return apart;
  const allowed = apart.value;
  // A host under maintenance is expected back, so it remains a candidate.
  const connected = allowed.filter((h) => h.connected || h.maintenance !== undefined);
  if (connected.length === 0) {
    return err(wait('NoHostAvailable', `no agent is connected (${allowed.map((h) => h.name).join(', ')})`));
  }
  // Waits for hosts that have yet to reconnect. Otherwise the first agent to reconnect would get every member.
  const awaited = allowed.find(
    (h) => h.awaitedSince !== undefined && input.now < h.awaitedSince + RECONNECT_WAIT,
  );
  if (awaited !== undefined)
    return err(
      wait(
        'NoHostAvailable',
        `the control plane has just started, and host ${awaited.name} has not reconnected yet`,
      ),
    );
  const product = productOf(member);
  const first = firstVersion(input.desired, input.state, member);
  const needed = [...new Set([first, input.desired.version])];
  const candidates = connected.filter((h) => needed.every((version) => canProvide(h, product, version)));
  const probing = awaitProbes(connected.filter((h) => !candidates.includes(h)));
  if (probing !== null) return err(probing);
  if (candidates.length === 0) {
    const unreachable = allowed.filter((h) => !h.connected).map((h) => h.name);
    if (replacement !== null && unreachable.length > 0)
      return err(wait('NoHostAvailable', `no eligible host is connected (${unreachable.join(', ')})`));
    return err(noBinaries(input, connected, product, needed));
  }
  const inDomain = peersInDomain(input, peers);
  const bySite = siteOrder(input, peers);
  const exposed = input.desired.allowlist !== undefined && servesClients(member);
  const isUnknown = (h: Machine): number =>
    Number(servesClients(member) && earlierPorts(input, h).length === 0);
  const noRoute = (h: Machine): number =>
    Number(exposed && (h.publicAddresses === undefined || h.routeProblem !== undefined));
  // Sharing a host for its public address could cost the majority, so separate hosts come first.
  const best = spread(
    candidates,
    used,
    own,
    replacement,
    hosts,
    (a, b) =>
      bySite(a, b) || inDomain(a) - inDomain(b) || noRoute(a) - noRoute(b) || isUnknown(a) - isUnknown(b),
  );
  // Another host could spread the replica set less well.
  if (isTooShortForTls(input.desired, best.address)) {
    const fix = `restart the agent of ${best.name} with a longer name: belay agent --address NAME`;
    return err(
      blocked('NoHosts', `host ${best.name} has the address ${best.address}, and ${SHORT_NAME}`, manual(fix)),
    );
  }
  if (address !== null)
    return err(
      wait('NoHostAvailable', `${member.name} will be scheduled when the members advertise ${address}`),
    );
  return best.maintenance === undefined ? ok(best) : err(inMaintenance(best.name, best.maintenance, member));
}

/** Waits for the best host, because any other would spread the replica set less well. */
function inMaintenance(
  host: string,
  held: NonNullable<Machine['maintenance']>,
  { name }: MemberState,
): PlacementError {
  const detail = `${name} will be scheduled when maintenance of host ${host} ends: ${taskText(held)}`;
  return wait('MaintenanceGrant', detail, name);
}

/** Applies spec.placement and the constraints of a Replace or Move operation. */
function isEligible(
  input: PlacementInput,
  host: Machine,
  replacement: Replacement | null,
  localOn: string | null,
): boolean {
  if (!host.schedulable || !matchesPlacement(input.desired, host)) return false;
  if (replacement === null) return true;
  if (!isAllowedTarget(replacement, host)) return false;
  // A replacement must use the same kind of address as the rest of its replica set.
  return !isLocal(host) || host.name === localOn;
}

/** Host `free` could run the member, but cannot reach the others. */
function confinedToLocalhost(
  input: PlacementInput,
  member: MemberState,
  localOn: string,
  free: string,
): PlacementError {
  const cause = `${member.name} cannot run on host ${free}: the members on ${localOn} advertise localhost, which other hosts cannot reach`;
  const stay = editSpec(
    `to keep all members on one host, set spec.placement.hosts to [${localOn}]`,
    'spec.placement.hosts',
  );
  const fix = staysOnLocalhost(member)
    ? 'use belay move, which first gives the members the address of their host'
    : (adoptionObstacle(input.state, input.desired) ??
      `give host ${localOn} a routable address: restart belay up with --public-url https://NAME:7718, or its agent with --address NAME`);
  return blocked('NoHosts', cause, manual(fix), ...(member.replacement ? [] : [stay]));
}

const ADD_HOST: Remedy = { action: 'AddHost', description: 'add a host' };

/** The message and remedies when no host is eligible. */
function explainNoHost(
  input: PlacementInput,
  replacement: Replacement | null,
): readonly [string, Remedy, ...Remedy[]] {
  const join = editSpec('specify hosts that have joined: belay get hosts', 'spec.placement.hosts');
  const labels = Object.entries(input.desired.hostLabels ?? {}).map((label) => label.join('='));
  const wanted = [...(input.desired.hosts ?? []), ...labels].join(', ') || 'any';
  const hosts = machinesOf(input.observed);
  const unschedulable = hosts.filter((h) => !h.schedulable && !h.lost && matchesPlacement(input.desired, h));
  if (replacement === null && unschedulable.length > 0) {
    const who = unschedulable.map((h) => h.name).join(', ');
    const fix = `set spec.unschedulable of ${who} to false`;
    return [`scheduling is disabled on ${who}`, manual(fix), ADD_HOST];
  }
  if (replacement === null)
    return [
      `no host matches spec.placement (${wanted})`,
      labels.length === 0 ? join : manual('set these metadata.labels on a Host, or change the selector'),
    ];
  const target = machinesOf(input.observed).find((h) => h.name === replacement.host);
  if (replacement.host !== null && target === undefined)
    return [`host ${replacement.host} does not exist`, join];
  if (target !== undefined && !target.schedulable)
    return [`host ${target.name} is unschedulable`, manual('set spec.unschedulable of the host to false')];
  if (target !== undefined && isLocal(target))
    return [
      `host ${target.name} advertises localhost, which other hosts cannot reach`,
      manual('restart its agent with --address NAME'),
    ];
  const { avoidHosts, avoidDomains = [] } = replacement;
  const excluded = [...avoidHosts, ...avoidDomains];
  const avoided = excluded.length === 0 ? '' : `, excluding ${excluded.join(', ')}`;
  const unknown = avoidDomains.flatMap((domain) =>
    (target === undefined ? hosts : [target])
      .filter((h) => h.schedulable && sameKindOfDomain(h, domain) === null)
      .map((h) => `set spec.failureDomains.${domain.split('=')[0]} of host ${h.name}`),
  );
  const locate = unknown.slice(0, 1).map((fix) => manual(fix));
  if (target !== undefined && !isAllowedTarget(replacement, target))
    return [`host ${target.name} is not eligible${avoided}`, manual('choose another host'), ...locate];
  return [
    `no eligible host (spec.placement: ${wanted}${avoided})`,
    ADD_HOST,
    ...locate,
    editSpec('list more hosts in spec.placement.hosts', 'spec.placement.hosts'),
  ];
}

// MongoDB requires that all members of a replica set use localhost, or none.
const isLocal = (h: Machine): boolean => h.address === LOCALHOST;

function spread(
  candidates: readonly Machine[],
  used: Used,
  set: Used,
  replacement: Replacement | null,
  hosts: readonly Machine[],
  bySpec: (a: Machine, b: Machine) => number,
): Machine {
  const byDomains = byDomainLoad(
    hosts,
    set.filter((u) => u.name !== replacement?.of).map((u) => u.host),
  );
  // The replaced member does not count, but its host loses a tie.
  const own = (h: Machine): number =>
    set.filter((u) => u.host === h.name && u.name !== replacement?.of).length;
  const old = (h: Machine): number =>
    set.some((u) => u.host === h.name && u.name === replacement?.of) ? 1 : 0;
  const held = (h: Machine): number => (h.maintenance === undefined ? 0 : 1);
  const all = (h: Machine): number => used.filter((u) => u.host === h.name).length;
  const started = used.length > 0 ? candidates.filter((h) => used.some((u) => u.host === h.name)) : [];
  const mustBeLocal = started.length > 0 && started.every(isLocal);
  const pool = mustBeLocal
    ? started
    : candidates.some((h) => !isLocal(h))
      ? candidates.filter((h) => !isLocal(h))
      : candidates.slice(0, 1);
  const best = [...pool].sort(
    (a, b) =>
      own(a) - own(b) ||
      bySpec(a, b) ||
      byDomains(a, b) ||
      held(a) - held(b) ||
      old(a) - old(b) ||
      all(a) - all(b) ||
      a.memberCount - b.memberCount ||
      a.name.localeCompare(b.name),
  )[0];
  return best ?? (candidates[0] as Machine);
}

const portOf = (address: string): number => Number(address.split(':').at(-1));

/** The ports that a trial leaves free. They count on every host, because another name may lead to it. */
const avoidedPorts = ({ state }: PlacementInput): readonly ReservedPort[] =>
  (state.clients?.recovered?.avoided ?? []).map((by) => ({ port: portOf(by), by, external: true }));

/** The ports of this host on which the clients of a recovered database expect it. */
const earlierPorts = ({ state }: PlacementInput, { address }: Machine): readonly number[] =>
  (state.clients?.recovered?.addresses ?? []).flatMap((earlier) => {
    const port = portOf(earlier);
    return hostPort(address, port) === earlier ? port : [];
  });

/** The ports of the members that this database adopts. A host lists them only once the database is stored. */
const adoptedPorts = ({ state, desired }: PlacementInput, { address }: Machine): readonly ReservedPort[] =>
  (isAdoptionAt(state, 'Checking') ? (state.adoption?.original ?? []) : []).flatMap(({ host }) => {
    const port = portOf(host);
    const by = `${desired.namespace}/${desired.name}`;
    return hostPort(address, port) === host ? { port, by, external: true } : [];
  });

const servesClients = (member: MemberState): boolean => isRouter(member) || member.role === 'replicaSet';

function choosePort(
  input: PlacementInput,
  host: Machine,
  used: Used,
  member: MemberState,
): Result<number, PlacementError> {
  const routes = input.state.members.filter((m) => m.host === host.name).map((m) => m.route?.port ?? null);
  const lost = member.lostPorts ?? [];
  const own = [...lost, ...routes, ...used.filter((u) => u.host === host.name).map((u) => u.port)];
  const taken = new Map(host.portsTaken.map((p) => [p.port, p]));
  for (const external of adoptedPorts(input, host)) taken.set(external.port, external);
  if (input.desired.port === null) {
    const from = host.firstPort ?? FIRST_PORT;
    for (const avoided of avoidedPorts(input)) taken.set(avoided.port, avoided);
    const earlier = earlierPorts(input, host).filter((port) => !taken.has(port) && !own.includes(port));
    const free =
      (servesClients(member) ? earlier[0] : null) ?? firstClearOfExternal(from, taken, [...own, ...earlier]);
    const fix = manual(`lower spec.firstPort of host ${host.name}, or add hosts`);
    return free === null ? err(noPortLeft(host, from, fix)) : ok(free);
  }
  // Reuses the ports of removed members.
  const port = firstFree(input.desired.port, new Map(), own);
  if (port === null)
    return err(
      noPortLeft(host, input.desired.port, editSpec('lower or remove spec.port, or add hosts', 'spec.port')),
    );
  const { by, external } = taken.get(port) ?? {};
  if (by === undefined) return ok(port);
  const free = firstFree(input.desired.port, taken, own);
  const holder = by.startsWith(`${input.desired.namespace}/`) ? by : 'another database';
  const example = free === null ? '' : ` such as ${free}`;
  return err(
    blocked(
      'PortTaken',
      `port ${port} on host ${host.name} ${external ? 'is reserved for an external member of' : 'is in use by'} ${holder}`,
      editSpec(`set spec.port to a free port${example}, or remove it`, 'spec.port'),
    ),
  );
}

const noPortLeft = (host: Machine, from: number, fix: Remedy): PlacementError =>
  blocked('PortTaken', `no free port from ${from} to ${LAST_PORT} on host ${host.name}`, fix);

function firstFree(
  from: number,
  taken: ReadonlyMap<number, ReservedPort>,
  own: readonly (number | null)[],
): number | null {
  let port = from;
  while (taken.has(port) || own.includes(port)) port++;
  return port <= LAST_PORT ? port : null;
}

/** The first free port from which the agent's own search does not run into the port of an external member that is down. */
function firstClearOfExternal(
  from: number,
  taken: ReadonlyMap<number, ReservedPort>,
  own: readonly (number | null)[],
): number | null {
  const free = firstFree(from, taken, own);
  if (free === null) return null;
  const near = [...taken.values()].find(
    ({ port, external }) => external && port > free && port <= free + EXTERNAL_PORT_DISTANCE,
  );
  return near === undefined ? free : firstClearOfExternal(near.port, taken, own);
}
