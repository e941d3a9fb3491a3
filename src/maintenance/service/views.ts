/** Views of nodes and hosts for display: state, lock holders, waiting tasks and warnings. */

import { DAY, formatDuration, type Millis } from '../../base/units.ts';
import type { TaskReply } from '../availability/index.ts';
import {
  canStepDown,
  type Entry,
  entryName,
  itemsOf,
  type LockManager,
  type NodeSpec,
  resolve,
} from '../availability/index.ts';
import type { LiveFleet } from './fleet.ts';

/** A task not refreshed for this long is probably abandoned. */
const STALE: Millis = DAY;

export interface Holder {
  readonly task: string;
  readonly owner: string;
  readonly permission: string;
  readonly until: Millis | null;
}

export interface NodeView {
  readonly node: NodeSpec;
  /** `Maintenance`: locked and not up. An `Up` node may be locked too. */
  readonly state: 'Up' | 'Down' | 'Unknown' | 'Maintenance';
  readonly holders: readonly Holder[];
  /** The node is primary, and another member is electable. */
  readonly canStepDown: boolean;
}

export interface TopologyHolder extends Holder {
  readonly nodes: readonly NodeSpec[];
}

export interface HostView {
  readonly host: string;
  readonly nodes: readonly NodeView[];
  readonly state: 'Up' | 'Down' | 'Partly' | 'Maintenance' | 'Empty';
  readonly holders: readonly Holder[];
  /** Tasks that wait for this host, or for its nodes or disks. */
  readonly waiting: readonly {
    /** The task name, or a description of the control plane's own work. */
    readonly task: string;
    readonly owner: string;
    readonly priority: number;
    /** Not refreshed in time, so it does not block other tasks. */
    readonly stale: boolean;
  }[];
  readonly warnings: readonly string[];
}

const STATES = { up: 'Up', down: 'Down', unknown: 'Unknown' } as const;

export function nodeViews(
  manager: LockManager,
  nodes: Iterable<NodeSpec>,
  cluster?: string,
): readonly NodeView[] {
  const views: NodeView[] = [];
  for (const node of nodes) {
    if (node.host === '' || (cluster !== undefined && node.cluster !== cluster)) continue;
    views.push(nodeView(manager, node));
  }
  return views;
}

function nodeView(manager: LockManager, node: NodeSpec): NodeView {
  const n = manager.fleet.node(node.key);
  const holders = n === undefined ? [] : holdersOf(manager, { kind: 'node', index: n });
  const state = holders.length > 0 && node.state !== 'up' ? 'Maintenance' : STATES[node.state];
  return { node, state, holders, canStepDown: n !== undefined && canStepDown(manager.fleet, n) };
}

function holdersOf(
  manager: LockManager,
  item: Parameters<LockManager['fleet']['refs']>[0],
): readonly Holder[] {
  return manager.fleet.refs(item).flatMap((ref): readonly Holder[] => {
    if (ref.kind !== 'held') return [];
    const { owner, id, deadline } = ref.permission;
    return [{ task: ref.task, owner, permission: id, until: deadline }];
  });
}

/** One holder for each node or disk lock in the topology, with the affected nodes. */
export function topologyHolders(manager: LockManager, topology: string): readonly TopologyHolder[] {
  const { fleet } = manager;
  return [...manager.entries()].flatMap((entry) =>
    entry.held.flatMap(({ id, owner, action, deadline }): readonly TopologyHolder[] => {
      const nodes = itemsOf(fleet, resolve(fleet, action)).flatMap(({ kind, index }) => {
        const node = fleet.nodes[index];
        // An `cordon` lock takes no node down. A disk lock includes its node as a `device`.
        const isHeld = (kind === 'node' || kind === 'device') && node?.cluster === topology;
        return isHeld ? [node] : [];
      });
      return nodes.length === 0
        ? []
        : [{ task: entryName(entry), owner, permission: id, until: deadline, nodes }];
    }),
  );
}

export function hostViews(
  manager: LockManager,
  nodes: readonly NodeSpec[],
  now: Millis,
): readonly HostView[] {
  const byHost = new Map<string, NodeSpec[]>([...manager.fleet.hosts()].map((host) => [host, []]));
  for (const node of nodes) byHost.get(node.host)?.push(node);
  const waiting = waitingByHost(manager);
  const byName = new Map([...manager.entries()].map((entry) => [entryName(entry), entry]));
  return [...byHost]
    .map(([host, there]) => hostView(manager, host, there, waiting.get(host) ?? [], byName, now))
    .sort((a, b) => (a.host < b.host ? -1 : 1));
}

function hostView(
  manager: LockManager,
  host: string,
  nodes: readonly NodeSpec[],
  waiting: HostView['waiting'],
  byName: ReadonlyMap<string, Entry>,
  now: Millis,
): HostView {
  const views = nodes.map((node) => nodeView(manager, node));
  const h = manager.fleet.hostAt(host);
  // A host without nodes is locked directly.
  const itself = h === undefined ? [] : holdersOf(manager, { kind: 'host', index: h });
  const holders = new Map([...itself, ...views.flatMap((v) => v.holders)].map((p) => [p.permission, p]));
  const up = views.filter((v) => v.node.state === 'up').length;
  const maintenance = views.length === 0 ? itself.length > 0 : views.every((v) => v.holders.length > 0);
  const state = maintenance
    ? 'Maintenance'
    : views.length === 0
      ? 'Empty'
      : up === views.length
        ? 'Up'
        : up === 0
          ? 'Down'
          : 'Partly';
  const warnings = [...coLocation(manager, nodes), ...stale([...holders.values()], waiting, byName, now)];
  return { host, nodes: views, state, holders: [...holders.values()], waiting, warnings };
}

/** Warns about members of one replica set that share this host. */
function coLocation(manager: LockManager, nodes: readonly NodeSpec[]): readonly string[] {
  const bySet = new Map<string, string[]>();
  for (const node of nodes) {
    const n = manager.fleet.node(node.key);
    const set = n === undefined ? undefined : manager.fleet.setOf(n)?.spec.key;
    if (set === undefined) continue;
    const names = bySet.get(set);
    if (names === undefined) bySet.set(set, [node.name]);
    else names.push(node.name);
  }
  return [...bySet]
    .filter(([, names]) => names.length > 1)
    .map(
      ([set, names]) =>
        `${names.join(' and ')} of ${set} share a host and would be unavailable at the same time`,
    );
}

function stale(
  holders: readonly Holder[],
  waiting: HostView['waiting'],
  byName: ReadonlyMap<string, Entry>,
  now: Millis,
): readonly string[] {
  const tasks = new Set([...holders, ...waiting].map((h) => h.task));
  return [...tasks].flatMap((uid) => {
    const entry = byName.get(uid);
    if (entry === undefined) return [];
    const ago = formatDuration(now - entry.refreshedAt);
    if (entry.stale === true)
      return [
        `task ${uid} (owner ${entry.owner}) is stale (last refreshed ${ago} ago) and does not block other tasks until it is refreshed`,
      ];
    if (now - entry.refreshedAt < STALE) return [];
    return [
      `task ${uid} (owner ${entry.owner}) was last refreshed ${ago} ago; drop it if it is no longer needed`,
    ];
  });
}

function waitingByHost(manager: LockManager): ReadonlyMap<string, HostView['waiting'][number][]> {
  const found = new Map<string, HostView['waiting'][number][]>();
  for (const entry of manager.entries()) {
    const { owner, priority } = entry;
    const row = { task: entryName(entry), owner, priority, stale: entry.stale === true };
    const hosts = new Set<string>();
    for (const { action } of entry.pending) {
      const target = resolve(manager.fleet, action);
      if (action.scope.kind === 'host') hosts.add(action.scope.host);
      if (target.kind === 'nodes')
        for (const n of target.nodes) hosts.add(manager.fleet.nodes[n]?.host ?? '');
      if (target.kind === 'disks')
        for (const d of target.disks)
          hosts.add(manager.fleet.nodes[manager.fleet.diskNode[d] ?? 0]?.host ?? '');
    }
    for (const host of hosts) {
      const rows = found.get(host);
      if (rows === undefined) found.set(host, [row]);
      else rows.push(row);
    }
  }
  return found;
}

export function topologyOfTask(live: LiveFleet, reply: TaskReply): string | undefined {
  for (const { action } of reply.groups.flat()) {
    const { scope } = action;
    const key =
      scope.kind === 'node'
        ? scope.node
        : scope.kind === 'disks' && scope.disks[0]?.kind === 'id'
          ? scope.disks[0].node
          : null;
    const node = key === null ? undefined : live.node(key);
    if (node?.id !== undefined) return node.cluster;
  }
  return undefined;
}
