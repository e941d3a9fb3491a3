/** Assigns partitions to control planes. Each computes the same result from the same heartbeats; leases keep it safe. */
import type { Peer } from './store.ts';

/** Another control plane reaches more than twice as many agents. */
export const isIsolated = (peer: Peer, peers: readonly Peer[]): boolean =>
  peers.some((other) => other.agents > 2 * peer.agents);

/** The control planes that reach the most members of a partition, sorted. An isolated one loses a tie. */
export function candidatesFor(partition: number, peers: readonly Peer[]): readonly string[] {
  const cost = (peer: Peer): number =>
    2 * (peer.unreachable[partition] ?? 0) + Number(isIsolated(peer, peers));
  const least = Math.min(...peers.map(cost));
  return peers
    .filter((peer) => cost(peer) === least)
    .map((peer) => peer.holder)
    .sort();
}

/** The holder that each partition should have. It keeps its current one unless reachability or balance improves. */
export function assignPartitions(
  holders: readonly (string | null)[],
  peers: readonly Peer[],
): readonly (string | null)[] {
  const candidates = holders.map((_, partition) => candidatesFor(partition, peers));
  const assigned = holders.map((holder, partition) =>
    holder !== null && candidates[partition]?.includes(holder) ? holder : null,
  );
  const load = (holder: string): number => assigned.filter((other) => other === holder).length;
  const improve = (partition: number): boolean => {
    const current = assigned[partition] ?? null;
    const [best] = (candidates[partition] ?? []).toSorted((a, b) => load(a) - load(b));
    if (best === undefined || (current !== null && load(best) + 1 >= load(current))) return false;
    assigned[partition] = best;
    return true;
  };
  const partitions = [...assigned.keys()];
  for (const partition of partitions) if (assigned[partition] === null) improve(partition);
  // Every move lowers the sum of the squared loads, so this ends.
  while (partitions.some(improve));
  return assigned;
}
