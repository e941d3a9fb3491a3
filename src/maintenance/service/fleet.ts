/** Keeps the fleet in sync with its source. Health changes update counters; other changes rebuild the fleet. */
import type { Millis } from '../../base/units.ts';
import { Fleet, type FleetSpec, joinFleets, type NodeSpec } from '../availability/index.ts';
import { SMALL_PART } from './limits.ts';
import type { FleetSource } from './ports.ts';

/** Each part serialized without its health fields. */
const shapes = new WeakMap<FleetSpec, string>();

function shapeOf(part: FleetSpec): string {
  const known = shapes.get(part);
  if (known !== undefined) return known;
  const nodes = part.nodes.map(
    ({ state: _s, stopped: _p, startedAt: _a, role: _r, version: _v, note: _n, backup: _b, ...rest }) => rest,
  );
  const shape = JSON.stringify({ ...part, nodes });
  shapes.set(part, shape);
  return shape;
}

export class LiveFleet {
  readonly #source: FleetSource;
  #parts: ReadonlyMap<string, FleetSpec> = new Map();
  fleet = new Fleet({ nodes: [] });
  /** The latest version of each node, by key. */
  #nodes = new Map<string, FleetSpec['nodes'][number]>();
  #overrides: ReadonlyMap<string, NodeSpec> = new Map();

  constructor(source: FleetSource) {
    this.#source = source;
  }

  /** Returns true if `fleet` was replaced. */
  refresh(now: Millis): boolean {
    const parts = this.#source.parts(now);
    const names = new Set([...parts.keys(), ...this.#parts.keys()]);
    const changed = [...names].filter((name) => parts.get(name) !== this.#parts.get(name));
    if (changed.length === 0) return false;
    const light = changed.every((name) => sameShape(this.#parts.get(name), parts.get(name)));
    this.#parts = parts;
    if (light) {
      for (const name of changed) this.#move(parts.get(name) as FleetSpec);
      return false;
    }
    this.fleet = new Fleet(joinFleets([...parts.values()]));
    this.#nodes = new Map(this.fleet.nodes.map((node) => [node.key, node]));
    return true;
  }

  /** The latest version of a node. The fleet's own copy may have older health fields. */
  node(key: string): FleetSpec['nodes'][number] | undefined {
    return this.#nodes.get(key);
  }
  nodes(): Iterable<FleetSpec['nodes'][number]> {
    return this.#nodes.values();
  }
  part(name: string): FleetSpec | undefined {
    return this.#parts.get(name);
  }

  /** Decisions see these nodes in place of the source's, until the next call. */
  override(nodes: readonly NodeSpec[]): void {
    const before = this.#overrides;
    this.#overrides = new Map(nodes.map((node) => [node.key, node]));
    for (const key of [...before.keys(), ...this.#overrides.keys()]) this.#update(key);
  }

  #move(part: FleetSpec): void {
    for (const node of part.nodes) {
      this.#nodes.set(node.key, node);
      this.#update(node.key);
    }
  }

  #update(key: string): void {
    const n = this.fleet.node(key);
    const node = this.#overrides.get(key) ?? this.#nodes.get(key);
    if (n !== undefined && node !== undefined) this.fleet.tell(n, node);
  }
}

function sameShape(before: FleetSpec | undefined, after: FleetSpec | undefined): boolean {
  if (before === undefined || after === undefined) return false;
  if (before.nodes.length > SMALL_PART || after.nodes.length > SMALL_PART) return false;
  return shapeOf(before) === shapeOf(after);
}
