/** The nodes, hosts, limits and replica sets of a fleet. Replacing one part costs only the size of that part. */
import type { FleetSpec, LimitSetSpec, NodeLimit, NodeSpec } from './fleetSpec.ts';
import { HostIndex } from './hostIndex.ts';
import type { LimitSet, ReplicaSet } from './layout.ts';

/** How a node counts toward its limits. A node that is both locked and down counts once, as locked. */
type Usage = NodeSpec['state'] | 'locked';

interface Slot {
  readonly part: string;
  readonly limits: LimitSet[];
  set: ReplicaSet | undefined;
  usage: Usage;
}

const emptyLimit = (spec: LimitSetSpec): LimitSet => ({
  spec,
  total: 0,
  locked: 0,
  down: 0,
  unknown: 0,
  out: new Set(),
});

export class NodeTable {
  /** By node index. A node keeps its index; that of a removed node is reused. */
  readonly nodes: (NodeSpec | undefined)[] = [];
  readonly hosts = new HostIndex();
  /** The limit on all MongoDB members and routers together. */
  readonly fleetLimit: LimitSet | undefined;
  readonly #slots: (Slot | undefined)[] = [];
  readonly #free: number[] = [];
  readonly #byKey = new Map<string, number>();
  readonly #parts = new Map<string, FleetSpec>();
  readonly #sets = new Map<string, ReplicaSet>();
  readonly #isLocked: (n: number) => boolean;

  constructor(isLocked: (n: number) => boolean, limit: NodeLimit | undefined) {
    this.#isLocked = isLocked;
    this.fleetLimit =
      limit &&
      emptyLimit({
        kind: 'fleet',
        name: 'MongoDB',
        nodes: [],
        nodesLimit: limit.nodes,
        percentLimit: limit.percent,
      });
  }

  indexOf(key: string): number | undefined {
    return this.#byKey.get(key);
  }
  slot(n: number): Readonly<Slot> | undefined {
    return this.#slots[n];
  }
  part(name: string): FleetSpec | undefined {
    return this.#parts.get(name);
  }
  partNames(): readonly string[] {
    return [...this.#parts.keys()];
  }
  replicaSet(key: string): ReplicaSet | undefined {
    return this.#sets.get(key);
  }

  /** Adds, replaces or removes a part. Returns true if a node or host was added, moved or removed. */
  setPart(name: string, part: FleetSpec | undefined): boolean {
    const before = this.#parts.get(name);
    if (before === part) return false;
    const kept = new Set(part?.nodes.map((node) => node.key));
    for (const host of part?.hosts ?? []) this.hosts.add(host);
    for (const host of before?.hosts ?? []) this.hosts.remove(host);
    for (const set of before?.replicaSets ?? [])
      if (this.#sets.get(set.key)?.spec === set) this.#sets.delete(set.key);
    for (const { key } of before?.nodes ?? []) if (!kept.has(key)) this.#remove(name, key);
    if (part === undefined) this.#parts.delete(name);
    else this.#add(name, part);
    return before === undefined || part === undefined || placementOf(before) !== placementOf(part);
  }

  /** Updates the node's limits after a change of its state or locks. */
  recount(n: number): void {
    this.#setUsage(n, this.#isLocked(n) ? 'locked' : (this.nodes[n]?.state ?? 'up'));
  }

  #add(name: string, part: FleetSpec): void {
    this.#parts.set(name, part);
    const indexes = part.nodes.map((node) => this.#put(name, node));
    const excluded = new Set(part.replicaSets?.flatMap((set) => set.excluded ?? []));
    const slotOf = (key: string): Slot | undefined => this.#slots[this.#byKey.get(key) ?? -1];
    const join = (limit: LimitSet, key: string): void => {
      if (excluded.has(key)) return;
      slotOf(key)?.limits.push(limit);
      limit.total++;
    };
    for (const limit of (part.limits ?? []).map(emptyLimit))
      for (const key of limit.spec.nodes) join(limit, key);
    for (const { key, kind } of part.nodes)
      if (this.fleetLimit !== undefined && (kind === 'member' || kind === 'router'))
        join(this.fleetLimit, key);
    for (const spec of part.replicaSets ?? []) {
      const set = { spec, nodes: spec.members.map((member) => this.#byKey.get(member.node) ?? -1) };
      this.#sets.set(spec.key, set);
      for (const key of [...spec.members.map((member) => member.node), ...(spec.excluded ?? [])]) {
        const slot = slotOf(key);
        if (slot !== undefined) slot.set = set;
      }
    }
    for (const n of indexes) this.recount(n);
  }

  #put(part: string, node: NodeSpec): number {
    const n = this.#byKey.get(node.key) ?? this.#free.pop() ?? this.nodes.length;
    const before = this.nodes[n];
    this.#leaveLimits(n);
    if (before !== undefined && before.host !== node.host) this.hosts.remove(before.host, n);
    this.hosts.add(node.host, n);
    this.#byKey.set(node.key, n);
    this.nodes[n] = node;
    this.#slots[n] = { part, limits: [], set: undefined, usage: 'up' };
    return n;
  }

  #remove(part: string, key: string): void {
    const n = this.#byKey.get(key);
    // A new database may already have taken over the member's name.
    if (n === undefined || this.#slots[n]?.part !== part) return;
    this.#leaveLimits(n);
    this.hosts.remove(this.nodes[n]?.host ?? '', n);
    this.#byKey.delete(key);
    this.nodes[n] = undefined;
    this.#slots[n] = undefined;
    this.#free.push(n);
  }

  #leaveLimits(n: number): void {
    this.#setUsage(n, 'up');
    for (const limit of this.#slots[n]?.limits ?? []) limit.total--;
  }

  #setUsage(n: number, usage: Usage): void {
    const slot = this.#slots[n];
    if (slot === undefined || slot.usage === usage) return;
    for (const limit of slot.limits) {
      if (slot.usage !== 'up') limit[slot.usage]--;
      if (usage === 'up') limit.out.delete(n);
      else {
        limit[usage]++;
        limit.out.add(n);
      }
    }
    slot.usage = usage;
  }
}

const placementOf = ({ nodes, hosts }: FleetSpec): string =>
  JSON.stringify([hosts, nodes.map(({ key, host }) => [key, host])]);
