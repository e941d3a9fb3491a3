/**
 * The components that can be locked, with their health and locks. Storage groups, rings and limits keep counters of
 * their unavailable parts, so the cost of a check depends only on the components that it touches.
 */
import type { Millis } from '../../base/units.ts';
import { NO_FAULTS } from '../../mongodb/plan/core/availability/check.ts';
import type { Erasure, FleetSpec, NodeLimit, NodeSpec, NodeState } from './fleetSpec.ts';
import {
  type LimitSet,
  layoutDisks,
  layoutGroups,
  layoutNodes,
  layoutRings,
  type ReplicaSet,
  type StateStorage,
} from './layout.ts';
import { NodeTable } from './nodeTable.ts';
import type { Permission, Scope } from './types.ts';

/** Why a component counts as locked. `tentative`: by an earlier action of the request that is being evaluated. */
export type LockRef =
  | {
      readonly kind: 'held';
      readonly priority: number;
      readonly permission: Permission;
      readonly task: string;
    }
  | {
      readonly kind: 'queued';
      readonly priority: number;
      readonly task: string;
      readonly owner: string;
      /** When the queued action is expected to have finished; null if unknown. */
      readonly until: Millis | null;
    }
  | {
      readonly kind: 'announced';
      readonly priority: number;
      readonly owner: string;
      readonly until: Millis;
      /** The task that has just released the component. */
      readonly after?: string;
    }
  | { readonly kind: 'tentative'; readonly priority: number; readonly evaluation: number };

/**
 * A lockable component. `device` (one of the node's disks is locked) and `cordon` (the node is drained or cordoned)
 * make a node count toward its limits. `host` is used only for a host without nodes.
 */
export interface Item {
  readonly kind: 'node' | 'device' | 'cordon' | 'disk' | 'vdisk' | 'host';
  readonly index: number;
}

export const VDISK = { ok: 0, down: 1, locked: 2 } as const;
/** The name of the part given to the constructor. */
const BASE = '';

/** In-memory only. Components are addressed by index: `n` for nodes, `d` disks, `v` VDisks and `g` storage groups. */
export class Fleet {
  readonly nodes: readonly (NodeSpec | undefined)[];
  readonly storages: readonly StateStorage[];
  readonly groupIds: readonly number[];
  /** For messages: `1 of ydb`. */
  readonly groupNames: readonly string[];
  readonly erasures: readonly Erasure[];
  /** By group: 1 if a node has several of its VDisks. */
  readonly groupShared: Uint8Array;
  readonly groupLocked: Int32Array;
  readonly groupDown: Int32Array;
  readonly realmOut: Int32Array;
  readonly realms: number;
  readonly vdiskGroup: Int32Array;
  readonly vdiskDisk: Int32Array;
  readonly vdiskNode: Int32Array;
  readonly vdiskRealm: Int32Array;
  readonly vdiskStatus: Uint8Array;
  readonly diskNode: Int32Array;
  readonly diskStart: Int32Array;
  readonly vdiskStart: Int32Array;
  readonly groupStart: Int32Array;
  readonly groupMembers: Int32Array;
  readonly #table: NodeTable;
  readonly #diskOk: Uint8Array;
  readonly #vdiskOk: Uint8Array;
  readonly #locks: Readonly<Record<Item['kind'], Map<number, LockRef[]>>> = {
    node: new Map(),
    device: new Map(),
    cordon: new Map(),
    disk: new Map(),
    vdisk: new Map(),
    host: new Map(),
  };
  readonly #nodeRing: readonly (readonly [storage: number, ring: number] | undefined)[];
  readonly #diskById: ReadonlyMap<string, number>;
  readonly #diskByPath: ReadonlyMap<string, number>;

  readonly #spec: FleetSpec;
  readonly #limit: NodeLimit | undefined;
  #healthy: Fleet | undefined;

  /** `limit` applies to all MongoDB members and routers together. */
  constructor(spec: FleetSpec, limit?: NodeLimit) {
    this.#limit = limit;
    this.#spec = spec;
    const places = layoutNodes(spec);
    const disks = layoutDisks(places.nodes);
    const groups = spec.groups ?? [];
    const laid = layoutGroups(groups, places.byKey, disks);
    this.#table = new NodeTable((n) => this.nodeOccupied(n), limit);
    this.#table.setPart(BASE, { ...spec, nodes: places.nodes });
    this.nodes = this.#table.nodes;
    this.diskStart = disks.diskStart;
    this.diskNode = disks.diskNode;
    this.#diskOk = disks.diskOk;
    this.#diskById = disks.byId;
    this.#diskByPath = disks.byPath;
    this.vdiskGroup = laid.vdiskGroup;
    this.vdiskDisk = laid.vdiskDisk;
    this.vdiskNode = laid.vdiskNode;
    this.vdiskRealm = laid.vdiskRealm;
    this.#vdiskOk = laid.vdiskOk;
    this.vdiskStart = laid.vdiskStart;
    this.groupStart = laid.groupStart;
    this.groupMembers = laid.groupMembers;
    this.groupShared = laid.groupShared;
    this.realms = laid.realms;
    this.groupIds = groups.map((g) => g.id);
    this.groupNames = groups.map((g) => (g.cluster === undefined ? `${g.id}` : `${g.id} of ${g.cluster}`));
    this.erasures = groups.map((g) => g.erasure);
    const rings = layoutRings(spec, places);
    this.storages = rings.storages;
    this.#nodeRing = rings.ofNode;
    this.vdiskStatus = new Uint8Array(this.vdiskGroup.length);
    this.groupLocked = new Int32Array(groups.length);
    this.groupDown = new Int32Array(groups.length);
    this.realmOut = new Int32Array(groups.length * this.realms);
    for (let v = 0; v < this.vdiskGroup.length; v++) this.#countVdisk(v, VDISK.ok, this.#vdiskNow(v));
    for (const n of places.nodes.keys()) this.#countRing(n);
  }

  /**
   * Adds, replaces or removes a part that has no disks or rings: a MongoDB database or a host. Returns true if nodes or
   * hosts were added, moved or removed; the caller must then apply its locks again.
   */
  setPart(name: string, part: FleetSpec | undefined): boolean {
    return this.#table.setPart(name, part);
  }

  /** A copy without faults or locks, valid until the next call. Of the replaceable parts it has only those in `scopes`. */
  healthyCopy(scopes: readonly Scope[]): Fleet {
    this.#healthy ??= new Fleet(withoutFaults(this.#spec), this.#limit);
    const copy = this.#healthy.#table;
    for (const name of copy.partNames()) if (name !== BASE) copy.setPart(name, undefined);
    const hosts = scopes.flatMap((s) =>
      s.kind === 'host' && this.hostAt(s.host) !== undefined ? s.host : [],
    );
    const nodes = [
      ...hosts.flatMap((host) => this.host(host) ?? []),
      ...scopes.flatMap((s) => (s.kind === 'node' ? (this.node(s.node) ?? []) : [])),
    ];
    copy.setPart('requested hosts', { nodes: [], hosts });
    for (const name of new Set(nodes.map((n) => this.#table.slot(n)?.part ?? BASE))) {
      const part = this.#table.part(name);
      if (name !== BASE && part !== undefined) copy.setPart(name, withoutFaults(part));
    }
    if (copy.fleetLimit !== undefined) copy.fleetLimit.total = this.#table.fleetLimit?.total ?? 0;
    return this.#healthy;
  }

  // ── lookups ───────────────────────────────────────────────────────────────────────────────────────────────────────

  node(key: string): number | undefined {
    return this.#table.indexOf(key);
  }
  host(name: string): readonly number[] | undefined {
    return this.#table.hosts.nodesOf(name);
  }
  hosts(): Iterable<string> {
    return this.#table.hosts.names();
  }
  /** The index for a lock on the host itself. */
  hostAt(name: string): number | undefined {
    return this.#table.hosts.indexOf(name);
  }
  hostName(h: number): string {
    return this.#table.hosts.nameOf(h);
  }
  disk(n: number, id: number): number | undefined {
    return this.#diskById.get(`${n}/${id}`);
  }
  diskAtPath(host: string, path: string): number | undefined {
    return this.#diskByPath.get(`${host}\n${path}`);
  }
  state(n: number): NodeState {
    return this.nodes[n]?.state ?? 'unknown';
  }
  limitSetsOf(n: number): readonly LimitSet[] {
    return this.#table.slot(n)?.limits ?? [];
  }
  ringOf(n: number): readonly [storage: number, ring: number] | undefined {
    return this.#nodeRing[n];
  }
  setOf(n: number): ReplicaSet | undefined {
    return this.#table.slot(n)?.set;
  }
  /** The config server replica set of a shard. */
  configSetOf({ spec }: ReplicaSet): ReplicaSet | undefined {
    return spec.configSet === undefined ? undefined : this.#table.replicaSet(spec.configSet);
  }
  /** The keys of the shards that depend on a config server replica set. */
  shardsOf({ spec, nodes }: ReplicaSet): readonly string[] {
    if (spec.role !== 'config') return [];
    const part = this.#table.part(this.#table.slot(nodes[0] ?? -1)?.part ?? BASE);
    return (part?.replicaSets ?? []).filter((set) => set.configSet === spec.key).map((set) => set.key);
  }
  /** A node's VDisks have consecutive indexes. */
  vdisksOf(n: number): readonly [from: number, to: number] {
    if (n + 1 >= this.diskStart.length) return [0, 0];
    return [
      this.vdiskStart[this.diskStart[n] as number] as number,
      this.vdiskStart[this.diskStart[n + 1] as number] as number,
    ];
  }
  vdisksOfDisk(d: number): readonly [from: number, to: number] {
    return [this.vdiskStart[d] as number, this.vdiskStart[d + 1] as number];
  }
  diskOk(d: number): boolean {
    return this.#diskOk[d] === 1;
  }
  vdiskOk(v: number): boolean {
    return this.#vdiskOk[v] === 1;
  }
  /** The disk's id on its node. */
  diskId(d: number): number | undefined {
    const n = this.diskNode[d] as number;
    return this.nodes[n]?.disks[d - (this.diskStart[n] as number)]?.id;
  }

  /** The VDisks of a storage group. */
  membersOf(g: number): Int32Array {
    return this.groupMembers.subarray(this.groupStart[g] as number, this.groupStart[g + 1] as number);
  }

  // ── locks ──────────────────────────────────────────────────────────────────────────────────────────────────────────

  /** Locks on one component, in the order they were taken. */
  refs(item: Item): readonly LockRef[] {
    return this.#locks[item.kind].get(item.index) ?? NONE;
  }

  lock(item: Item, ref: LockRef): void {
    const refs = this.#locks[item.kind].get(item.index) ?? [];
    this.#locks[item.kind].set(item.index, refs);
    if (refs.push(ref) === 1) this.#recount(item);
  }

  unlock(item: Item, ref: LockRef): void {
    const refs = this.#locks[item.kind].get(item.index) ?? [];
    const at = refs.lastIndexOf(ref);
    if (at < 0) return;
    refs.splice(at, 1);
    if (refs.length > 0) return;
    this.#locks[item.kind].delete(item.index);
    this.#recount(item);
  }

  isAvailable(n: number): boolean {
    return this.state(n) === 'up' && !this.nodeLocked(n);
  }
  /** Whether the node itself is locked (not merely one of its disks). */
  nodeLocked(n: number): boolean {
    return this.#locks.node.has(n);
  }
  /** The node counts as locked in its limits. */
  nodeOccupied(n: number): boolean {
    return this.nodeLocked(n) || this.#locks.device.has(n) || this.#locks.cordon.has(n);
  }

  /** Updates the counters after a component's first lock or last release. A host without nodes affects none. */
  #recount({ kind, index }: Item): void {
    if (kind === 'node') this.#recountNode(index);
    else if (kind === 'device' || kind === 'cordon') this.#table.recount(index);
    else if (kind === 'disk') this.#refreshVdisks(this.vdisksOfDisk(index));
    else if (kind === 'vdisk') this.#refreshVdisks([index, index + 1]);
  }

  // ── health ────────────────────────────────────────────────────────────────────────────────────────────────────────

  /** Replaces a node's state, role, version and start time. Its host and disks must be unchanged. */
  updateNode(n: number, node: NodeSpec): void {
    const before = this.nodes[n];
    if (before === undefined) return;
    this.#table.nodes[n] = { ...node, disks: before.disks, startedAt: node.startedAt ?? before.startedAt };
    this.#recountNode(n);
  }

  // ── counters ───────────────────────────────────────────────────────────────────────────────────────────────────────

  #recountNode(n: number): void {
    this.#table.recount(n);
    this.#refreshVdisks(this.vdisksOf(n));
    this.#countRing(n);
  }

  #countRing(n: number): void {
    const at = this.#nodeRing[n];
    const ring = at === undefined ? undefined : this.storages[at[0]]?.rings[at[1]];
    if (ring === undefined) return;
    ring.bad = ring.nodes.filter((m) => !this.isAvailable(m)).length;
    ring.lastStart = Math.max(...ring.nodes.map((m) => this.nodes[m]?.startedAt ?? Number.NEGATIVE_INFINITY));
  }

  #vdiskNow(v: number): number {
    const n = this.vdiskNode[v] as number;
    const d = this.vdiskDisk[v] as number;
    if (this.nodeLocked(n) || this.#locks.disk.has(d) || this.#locks.vdisk.has(v)) return VDISK.locked;
    const ok = this.state(n) === 'up' && this.#diskOk[d] === 1 && this.#vdiskOk[v] === 1;
    return ok ? VDISK.ok : VDISK.down;
  }

  #refreshVdisks([from, to]: readonly [number, number]): void {
    for (let v = from; v < to; v++) {
      const [was, now] = [this.vdiskStatus[v] as number, this.#vdiskNow(v)];
      if (was !== now) this.#countVdisk(v, was, now);
    }
  }

  #countVdisk(v: number, was: number, now: number): void {
    this.vdiskStatus[v] = now;
    const g = this.vdiskGroup[v] as number;
    const realm = g * this.realms + (this.vdiskRealm[v] as number);
    const { groupLocked: locked, groupDown: down, realmOut } = this;
    if (was === VDISK.locked) locked[g] = (locked[g] as number) - 1;
    if (was === VDISK.down) down[g] = (down[g] as number) - 1;
    if (now === VDISK.locked) locked[g] = (locked[g] as number) + 1;
    if (now === VDISK.down) down[g] = (down[g] as number) + 1;
    if (was === VDISK.ok && now !== VDISK.ok) realmOut[realm] = (realmOut[realm] as number) + 1;
    if (was !== VDISK.ok && now === VDISK.ok) realmOut[realm] = (realmOut[realm] as number) - 1;
  }
}

const NONE: readonly LockRef[] = [];

const withoutFaults = (spec: FleetSpec): FleetSpec => ({
  ...spec,
  nodes: spec.nodes.map(({ backup: _, ...node }) => ({
    ...node,
    state: 'up',
    stopped: false,
    startedAt: null,
    disks: node.disks.map((disk) => ({ ...disk, ok: true })),
  })),
  groups: (spec.groups ?? []).map((g) => ({ ...g, vdisks: g.vdisks.map((v) => ({ ...v, ok: true })) })),
  replicaSets: (spec.replicaSets ?? []).map((set) => ({
    ...set,
    members: set.members.map((member) => ({ ...member, ...NO_FAULTS })),
    otherMembers: (set.otherMembers ?? []).map((member) => ({ ...member, ...NO_FAULTS, healthy: true })),
  })),
});
