/** Views of nodes and hosts: state, lock holders, waiting tasks and warnings. */

import { DAY, formatDuration, type Millis } from '../../base/units.ts';
import {
  canStepDown,
  ENGINE_OWNER,
  type Entry,
  entryName,
  type Item,
  isInternal,
  itemsOf,
  type LockManager,
  type NodeSpec,
  resolve,
  type TaskReply,
} from '../availability/index.ts';
import type { LiveFleet } from './fleet.ts';
import type { Holder } from './ports.ts';

/** A task not refreshed for this long is probably abandoned. */
const STALE: Millis = DAY;

export interface LockHolder extends Holder {
  readonly permission: string;
}

export interface NodeView {
  readonly node: NodeSpec;
  /** `Maintenance`: locked and not up. An `Up` node may be locked too. */
  readonly state: 'Up' | 'Down' | 'Unknown' | 'Maintenance';
  readonly holders: readonly LockHolder[];
  /** The node is primary, and another member is electable. */
  readonly canStepDown: boolean;
}

export interface TopologyHolder extends LockHolder {
  readonly nodes: readonly NodeSpec[];
}

export interface HostView {
  readonly host: string;
  readonly nodes: readonly NodeView[];
  readonly state: 'Up' | 'Down' | 'Partly' | 'Maintenance' | 'Empty';
  readonly holders: readonly LockHolder[];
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

export const nodeViews = (
  manager: LockManager,
  nodes: readonly NodeSpec[],
  cluster?: string,
): readonly NodeView[] =>
  nodes
    .filter((node) => node.host !== '' && node.cluster === (cluster ?? node.cluster))
    .map((node) => nodeView(manager, node));

function nodeView(manager: LockManager, node: NodeSpec): NodeView {
  const n = manager.fleet.node(node.key);
  const holders = n === undefined ? [] : holdersOf(manager, { kind: 'node', index: n });
  const state = holders.length > 0 && node.state !== 'up' ? 'Maintenance' : STATES[node.state];
  return { node, state, holders, canStepDown: n !== undefined && canStepDown(manager.fleet, n) };
}

function holdersOf(manager: LockManager, item: Item): readonly LockHolder[] {
  return manager.fleet.refs(item).flatMap((ref): readonly LockHolder[] => {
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
function coLocation({ fleet }: LockManager, nodes: readonly NodeSpec[]): readonly string[] {
  const bySet = Map.groupBy(nodes, ({ key }) => fleet.setOf(fleet.node(key) ?? -1)?.spec.key);
  return [...bySet].flatMap(([set, members]) =>
    set === undefined || members.length < 2
      ? []
      : `${members.map(({ name }) => name).join(' and ')} of ${set} share a host and would be unavailable at the same time`,
  );
}

function stale(
  holders: readonly LockHolder[],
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
    const named = scope.kind === 'disks' ? scope.disks[0] : scope;
    const node = named?.kind === 'node' || named?.kind === 'id' ? live.node(named.node) : undefined;
    if (node?.id !== undefined) return node.cluster;
  }
  return undefined;
}

/** The user's task that has locked the node, or null. */
export function nodeHolder(manager: LockManager, key: string, now: Millis): Holder | null {
  const n = manager.fleet.node(key);
  if (n === undefined) return null;
  for (const ref of manager.fleet.refs({ kind: 'node', index: n })) {
    if (ref.kind !== 'held' || ref.permission.owner === ENGINE_OWNER) continue;
    const { deadline, owner } = ref.permission;
    if (deadline === null || deadline > now) return { task: ref.task, owner, until: deadline };
  }
  return null;
}

/** The hosts that users' tasks have locked as a whole. */
export function* hostHolders(manager: LockManager, now: Millis): Iterable<readonly [string, Holder]> {
  for (const entry of manager.entries()) {
    if (isInternal(entry)) continue;
    for (const { action, deadline, owner } of entry.held)
      if (action.scope.kind === 'host' && (deadline ?? now + 1) > now)
        yield [action.scope.host, { task: entryName(entry), owner, until: deadline }];
  }
}

/** A task that a backup of one of these replica sets has delayed, and that its owner still refreshes. */
export function taskWaitingForBackup(manager: LockManager, sets: readonly string[]): string | null {
  for (const entry of manager.entries()) {
    if (isInternal(entry) || entry.stale === true) continue;
    const blockers = entry.pending.flatMap(({ refusal }) =>
      refusal?.reason === 'BackupRunning' ? refusal.by : [],
    );
    if (blockers.some((blocker) => blocker.kind === 'replicaSet' && sets.includes(blocker.set)))
      return entryName(entry);
  }
  return null;
}
