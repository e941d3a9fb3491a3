/** Converts a Topology and its health reports to a part of the fleet. */
import { definedFields } from '../../base/records.ts';
import { formatMoment, type Millis } from '../../base/units.ts';
import { parseDuration, type Topology } from '../../model/index.ts';
import { nodeKeyOf } from './documents.ts';
import type {
  FleetSpec,
  GroupSpec,
  LimitSetSpec,
  NodeLimit,
  NodeSpec,
  NodeState,
  StateStorageSpec,
} from './fleetSpec.ts';

type Spec = Topology['spec'];
type Status = Partial<Topology['status']>;
type NodeDocument = Spec['nodes'][number];

const STATES: Readonly<Record<'Up' | 'Down' | 'Unknown', NodeState>> = {
  Up: 'up',
  Down: 'down',
  Unknown: 'unknown',
};

/** The expiry of health reports. Each node, disk and VDisk expires separately. */
interface Ageing {
  /** Without `observedAt`, the time of the last report applies. */
  isOld(observedAt: string | undefined): boolean;
  /** Formats the time of the report. */
  text(observedAt: string | undefined): string;
  /** The node states in the spec have expired: the first node report is older than `healthMaxAge`. */
  readonly documentIsOld: boolean;
}

function ageing({ healthMaxAge }: Spec, status: Status | null, now: Millis): Ageing {
  const last = status?.health?.observedAt;
  const age = maxAge(healthMaxAge);
  const isOld = (at: string | undefined): boolean => at !== undefined && Date.parse(at) + age <= now;
  return {
    isOld: (at) => isOld(at ?? last),
    text: (at) => formatMoment(Date.parse(at ?? last ?? '')),
    documentIsOld: isOld(nodesSince(status)),
  };
}

/** Infinite if reports never expire. */
function maxAge(text: string): Millis {
  const age = parseDuration(text);
  return age.ok && age.value > 0 ? age.value : Number.POSITIVE_INFINITY;
}

/** The time of the first node report. Older statuses have only that of the last. */
const nodesSince = (status: Status | null): string | undefined => {
  const health = status?.health;
  return (
    health?.nodesSince ?? (health?.nodes.some((n) => n.state !== undefined) ? health.observedAt : undefined)
  );
};

/** When the next state expires; null if none will. */
export function healthUntil(spec: Spec, status: Status | null, now: Millis): Millis | null {
  const { health } = status ?? {};
  if (health === undefined) return null;
  const age = maxAge(spec.healthMaxAge);
  const times = new Set([nodesSince(status)]);
  for (const reports of [health.nodes, health.disks, health.vdisks])
    for (const { observedAt } of reports) times.add(observedAt ?? health.observedAt);
  let next = Number.POSITIVE_INFINITY;
  for (const at of times) {
    const until = at === undefined ? now : Date.parse(at) + age;
    if (until > now) next = Math.min(next, until);
  }
  return Number.isFinite(next) ? next : null;
}

/** The components whose state has expired, and the earliest expiry. */
export interface OldHealth {
  /** The names of the nodes that are now unknown. */
  readonly nodes: readonly string[];
  readonly disks: number;
  readonly since: Millis;
}

/** Null if no state has expired. */
export function oldHealth(name: string, spec: Spec, status: Status | null, now: Millis): OldHealth | null {
  const { health } = status ?? {};
  if (health === undefined) return null;
  const ages = ageing(spec, status, now);
  const reports = new Map(health.nodes.map((n) => [n.id, n]));
  const old = spec.nodes.filter((node) => stateOf(node, reports.get(node.id), ages, spec).note !== undefined);
  const nodeTimes = old.map(({ id }) =>
    reports.get(id)?.state === undefined ? nodesSince(status) : reports.get(id)?.observedAt,
  );
  const diskTimes = [...health.disks, ...health.vdisks]
    .map((d) => d.observedAt)
    .filter((at) => ages.isOld(at));
  if (old.length + diskTimes.length === 0) return null;
  const ends = [...nodeTimes, ...diskTimes].map(
    (at) => Date.parse(at ?? health.observedAt ?? '') + maxAge(spec.healthMaxAge),
  );
  const since = ends.reduce((a, b) => Math.min(a, b));
  return { nodes: old.map(({ id }) => `node ${id} of ${name}`), disks: diskTimes.length, since };
}

/** An expired state is unknown, which counts as unavailable. */
export function topologyFleet(name: string, spec: Spec, status: Status | null, now: Millis): FleetSpec {
  const ages = ageing(spec, status, now);
  const reports = new Map(status?.health?.nodes.map((n) => [n.id, n]));
  const disks = new Map(status?.health?.disks.map((d) => [`${d.node}/${d.disk}`, d]));
  const vdisks = new Map(status?.health?.vdisks.map((v) => [`${v.group}/${v.node}/${v.disk ?? ''}`, v]));
  const vdiskOf = (group: number, node: number, disk: number) =>
    vdisks.get(`${group}/${node}/${disk}`) ?? vdisks.get(`${group}/${node}/`);
  const key = (id: number): string => nodeKeyOf(String(id), name);
  const nodes = spec.nodes.map((node): NodeSpec => {
    const report = reports.get(node.id);
    const { state, note } = stateOf(node, report, ages, spec);
    const startedAt = report?.startedAt ?? node.startedAt;
    const version = report?.version ?? node.version;
    return {
      key: key(node.id),
      name: `node ${node.id} of ${name}`,
      id: node.id,
      host: node.host,
      kind: node.tenant === undefined ? 'storage' : 'dynamic',
      state: STATES[state],
      ...(note === undefined ? {} : { note }),
      startedAt: startedAt === undefined ? null : Date.parse(startedAt),
      cluster: name,
      location: node.location,
      disks: node.disks.map((d) => ({
        id: d.id,
        ...(d.path === undefined ? {} : { path: d.path }),
        ok: isHealthy(disks.get(`${node.id}/${d.id}`), d.state, 'Normal', ages),
      })),
      ...definedFields({ tenant: node.tenant, port: node.port, version }),
    };
  });
  const groups = spec.storageGroups.map(
    (group): GroupSpec => ({
      id: group.id,
      cluster: name,
      erasure: group.erasure,
      vdisks: group.vdisks.map((v) => ({
        node: key(v.node),
        disk: v.disk,
        realm: v.realm ?? 0,
        ok: isHealthy(vdiskOf(group.id, v.node, v.disk), v.state ?? 'Ok', 'Ok', ages),
      })),
    }),
  );
  return { nodes, groups, stateStorages: storagesOf(name, spec, key), limits: limitsOf(name, spec, key) };
}

type NodeReport = NonNullable<NonNullable<Status>['health']>['nodes'][number];

/** The node's effective state, with a note if it has expired. */
function stateOf(
  node: NodeDocument,
  report: NodeReport | undefined,
  ages: Ageing,
  { healthMaxAge }: Spec,
): { readonly state: 'Up' | 'Down' | 'Unknown'; readonly note?: string } {
  const old = (reports: string): { readonly state: 'Unknown'; readonly note: string } => ({
    state: 'Unknown',
    note: `${reports}, and healthMaxAge is ${healthMaxAge}`,
  });
  if (report?.state !== undefined)
    return ages.isOld(report.observedAt)
      ? old(`it was last reported ${report.state} at ${ages.text(report.observedAt)}`)
      : { state: report.state };
  if (node.state !== undefined && ages.documentIsOld) return old('no health report has included its state');
  return { state: node.state ?? 'Unknown' };
}

/** A disk has its reported state until that expires, or the spec's state if it was never reported. */
function isHealthy<S extends string>(
  report: { readonly state: S; readonly observedAt?: string | undefined } | undefined,
  written: S,
  healthyState: S,
  ages: Ageing,
): boolean {
  if (report === undefined) return written === healthyState;
  return report.state === healthyState && !ages.isOld(report.observedAt);
}

/** Each pile of a bridged cluster has rings and limits of its own. */
const piles = (nodes: readonly NodeDocument[]): readonly (readonly [string, readonly NodeDocument[]])[] => [
  ...Map.groupBy(nodes, (node) => node.pile ?? ''),
];

function storagesOf(name: string, spec: Spec, key: (id: number) => string): readonly StateStorageSpec[] {
  const { stateStorage } = spec;
  if (stateStorage === undefined) return [];
  const pileOf = new Map(spec.nodes.map((node) => [node.id, node.pile ?? '']));
  return piles(spec.nodes).flatMap(([pile]) => {
    const mine = stateStorage.rings
      .map((ring, r) => ({ ring, r }))
      .filter(({ ring }) => (pileOf.get(ring[0] ?? 0) ?? '') === pile);
    if (mine.length === 0) return [];
    return [
      {
        cluster: name,
        nToSelect: stateStorage.nToSelect,
        rings: mine.map(({ ring }) => ring.map(key)),
        disabled: mine.flatMap(({ r }, i) => (stateStorage.disabledRings.includes(r) ? [i] : [])),
      },
    ];
  });
}

function limitsOf(name: string, spec: Spec, key: (id: number) => string): readonly LimitSetSpec[] {
  const limit = (
    kind: LimitSetSpec['kind'],
    of: string,
    nodes: readonly number[],
    numbers: NodeLimit,
  ): LimitSetSpec => ({
    kind,
    name: of,
    nodes: nodes.map(key),
    nodesLimit: numbers.nodes,
    percentLimit: numbers.percent,
  });
  const { cluster, tenant } = spec.limits;
  const tenants = [...new Set(spec.nodes.flatMap((node) => node.tenant ?? []))];
  const none = { nodes: 0, percent: 0 };
  const idsOf = (nodes: readonly NodeDocument[]): readonly number[] => nodes.map((node) => node.id);
  return [
    ...piles(spec.nodes).map(([pile, nodes]) =>
      limit('cluster', pile === '' ? name : `${name} pile ${pile}`, idsOf(nodes), cluster),
    ),
    ...tenants.map((t) => limit('tenant', t, idsOf(spec.nodes.filter((node) => node.tenant === t)), tenant)),
    ...(spec.systemTabletNodes.length === 0 ? [] : [limit('tablets', name, spec.systemTabletNodes, none)]),
  ];
}

/** Combines parts. Hosts with the same name are the same host. */
export function joinFleets(parts: readonly FleetSpec[]): FleetSpec {
  return {
    nodes: parts.flatMap((p) => p.nodes),
    groups: parts.flatMap((p) => p.groups ?? []),
    stateStorages: parts.flatMap((p) => p.stateStorages ?? []),
    limits: parts.flatMap((p) => p.limits ?? []),
    replicaSets: parts.flatMap((p) => p.replicaSets ?? []),
    hosts: parts.flatMap((p) => p.hosts ?? []),
  };
}
