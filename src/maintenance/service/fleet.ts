/**
 * Keeps the fleet in sync with its source. A database or host is replaced in place. Only a change to a YDB topology,
 * other than the health of a small one's nodes, rebuilds the fleet.
 */
import type { Millis } from '../../base/units.ts';
import { Fleet, type FleetSpec, joinFleets, type NodeLimit, type NodeSpec } from '../availability/index.ts';
import { SMALL_PART } from './limits.ts';
import type { FleetSource } from './ports.ts';

export class LiveFleet {
  fleet = new Fleet({ nodes: [] });
  /** Unsubscribes from the source. */
  readonly close: () => void;
  readonly #source: FleetSource;
  readonly #limit: NodeLimit | undefined;
  /** The parts as of the last refresh. */
  #parts = new Map<string, FleetSpec>();
  /** The names of the parts that have changed since then; null before the first refresh. */
  #changed: Set<string> | null = null;

  constructor(source: FleetSource, limit?: NodeLimit) {
    this.#source = source;
    this.#limit = limit;
    this.close = source.onChange((name) => this.#changed?.add(name));
  }

  /** Returns true if nodes or hosts were added, moved or removed. The locks must then be applied to `fleet` again. */
  refresh(now: Millis): boolean {
    const parts = this.#source.parts(now);
    const changed = this.#changed;
    this.#changed = new Set();
    if (
      changed === null ||
      [...changed].some((name) => needsRebuild(this.#parts.get(name), parts.get(name)))
    ) {
      this.#parts = new Map(parts);
      this.fleet = new Fleet(joinFleets([...parts.values()].filter(isTopology)), this.#limit);
      for (const [name, part] of parts) if (!isTopology(part)) this.fleet.setPart(name, part);
      return true;
    }
    return [...changed].map((name) => this.#update(name, parts.get(name))).includes(true);
  }

  node(key: string): NodeSpec | undefined {
    return this.fleet.nodes[this.fleet.node(key) ?? -1];
  }
  nodes(): readonly NodeSpec[] {
    return [...this.#parts.values()].flatMap((part) => part.nodes);
  }
  part(name: string): FleetSpec | undefined {
    return this.#parts.get(name);
  }

  /** Decisions see these versions of some databases, with the same nodes, until the returned function is called. */
  override(parts: ReadonlyMap<string, FleetSpec>): () => void {
    for (const [name, part] of parts) this.fleet.setPart(name, part);
    return () => {
      for (const name of parts.keys()) this.fleet.setPart(name, this.#parts.get(name));
    };
  }

  #update(name: string, part: FleetSpec | undefined): boolean {
    if (part === undefined) this.#parts.delete(name);
    else this.#parts.set(name, part);
    if (!isTopology(part)) return this.fleet.setPart(name, part);
    for (const node of part?.nodes ?? []) this.fleet.updateNode(this.fleet.node(node.key) ?? -1, node);
    return false;
  }
}

const isTopology = (part: FleetSpec | undefined): boolean =>
  part?.nodes.some(({ kind }) => kind === 'storage' || kind === 'dynamic') === true;

function needsRebuild(before: FleetSpec | undefined, after: FleetSpec | undefined): boolean {
  if (!isTopology(before) && !isTopology(after)) return false;
  if (before === undefined || after === undefined || after.nodes.length > SMALL_PART) return true;
  return shapeOf(before) !== shapeOf(after);
}

/** The part without the health of its nodes. */
function shapeOf(part: FleetSpec): string {
  const nodes = part.nodes.map(({ state: _s, startedAt: _a, version: _v, note: _n, ...rest }) => rest);
  return JSON.stringify({ ...part, nodes });
}
