/** A fleet source that tests change directly. */

import type { Log } from '../../../src/base/log.ts';
import type { Millis } from '../../../src/base/units.ts';
import type { FleetSpec, NodeSpec, NodeState } from '../../../src/maintenance/availability/index.ts';
import type { FleetSource } from '../../../src/maintenance/service/ports.ts';

export const quiet: Log = { debug() {}, info() {}, warn() {}, error() {} };

export class FakeFleet implements FleetSource {
  readonly #parts: Map<string, FleetSpec>;
  readonly #listeners = new Set<(part: string) => void>();

  constructor(parts: Readonly<Record<string, FleetSpec>>) {
    this.#parts = new Map(Object.entries(parts));
  }

  parts(_now: Millis): ReadonlyMap<string, FleetSpec> {
    return this.#parts;
  }

  onChange(listener: (part: string) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  set(name: string, part: FleetSpec | undefined): void {
    if (part === undefined) this.#parts.delete(name);
    else this.#parts.set(name, part);
    for (const listener of this.#listeners) listener(name);
  }

  setRole(name: string, key: string, role: string): void {
    const part = this.#parts.get(name);
    if (part === undefined) return;
    this.set(name, { ...part, nodes: part.nodes.map((n) => (n.key === key ? { ...n, role } : n)) });
  }

  setNode(name: string, key: string, state: NodeState): void {
    const part = this.#parts.get(name);
    if (part === undefined) return;
    this.set(name, { ...part, nodes: part.nodes.map((n) => (n.key === key ? { ...n, state } : n)) });
  }
}

/** A replica set `default/NAME` with a member on each host. */
export function fakeReplicaSet(name: string, hosts: readonly string[]): FleetSpec {
  const nodes = hosts.map(
    (host, i): NodeSpec => ({
      key: `default/${name}-${i}`,
      name: `${name}-${i}`,
      host,
      kind: 'member',
      state: 'up',
      startedAt: null,
      disks: [],
      cluster: `default/${name}`,
    }),
  );
  const members = nodes.map((n) => ({ node: n.key, votes: 1 as const, priority: 1 }));
  return {
    nodes,
    replicaSets: [
      { key: `default/${name}`, role: 'replicaSet', members, writeConcern: 'majority', interruption: false },
    ],
  };
}
