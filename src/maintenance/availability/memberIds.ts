/** Numeric node ids for the members of managed databases, which gRPC clients need. */

import { hash } from '../../base/rng.ts';
import type { NodeSpec } from './fleetSpec.ts';

/** ydbops takes higher ids for dynamic nodes. */
const MAX_ID = 49_999;

/** Ids by node key. They are hashes, so they stay the same while other members come and go; collisions resolve in key order. */
export function memberIds(nodes: readonly NodeSpec[]): ReadonlyMap<string, number> {
  const ids = new Map<string, number>();
  const taken = new Set<number>();
  for (const key of nodes.flatMap((node) => (node.id === undefined ? node.key : [])).sort()) {
    let id = taken.size < MAX_ID ? 1 + (hash(key) % MAX_ID) : taken.size + 1;
    while (taken.has(id)) id = (id % MAX_ID) + 1;
    ids.set(key, id);
    taken.add(id);
  }
  return ids;
}
