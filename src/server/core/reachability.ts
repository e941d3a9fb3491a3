/** Counts the members of each partition whose agents this control plane cannot reach. Leases follow these counts. */

import type { Clock } from '../../base/clock.ts';
import { type Millis, SECOND } from '../../base/units.ts';
import type { Agents, HostReport } from '../../channel/agents.ts';
import { PING_INTERVAL } from '../../channel/limits.ts';
import type { Engine } from '../../engine/engine.ts';
import { LEASE_PARTITIONS } from '../../engine/limits.ts';
import type { Peer, StoredObject } from '../../engine/store.ts';
import { isKind } from '../../engine/store.ts';
import { isWatched } from '../../model/kinds/watch.ts';

/** One missed ping. When packets are dropped, the connection stays open for much longer. */
const SILENT_AFTER: Millis = PING_INTERVAL + 5 * SECOND;

/** Call before the engine opens. Placements come from statuses, which every control plane has. */
export function trackReachability(
  { informer, leases }: Pick<Engine, 'informer' | 'leases'>,
  agents: Pick<Agents, 'host' | 'hosts'>,
  clock: Clock,
): () => Omit<Peer, 'holder'> {
  const zeros = (): number[] => new Array<number>(LEASE_PARTITIONS).fill(0);
  /** Members by host and partition. Those without a host are under `undefined`. */
  const members = new Map<string | undefined, number[]>();
  let hosts = 0;
  const count = (object: StoredObject | null, change: number): void => {
    if (object?.kind === 'Host') hosts += change;
    if (!isKind(object, 'MongoDB') || isWatched(object)) return;
    const partition = leases.partitionOf(object.metadata.uid);
    for (const { hostName } of object.status?.members ?? []) {
      const counts = members.get(hostName) ?? zeros();
      counts[partition] = (counts[partition] ?? 0) + change;
      if (counts.some(Boolean)) members.set(hostName, counts);
      else members.delete(hostName);
    }
  };
  informer.onChange(({ before, after }) => {
    count(after, 1);
    count(before, -1);
  });
  return () => {
    const since = clock.now() - SILENT_AFTER;
    const responds = (host: HostReport | null): boolean => host?.connected === true && host.seenAt > since;
    const reached = agents.hosts().filter(responds).length;
    let unreachable = zeros();
    for (const [host, counts] of members) {
      // A member that has no host yet may need any of them.
      const weight =
        host === undefined
          ? Math.max(0, 1 - reached / Math.max(1, hosts))
          : Number(!responds(agents.host(host)));
      if (weight > 0)
        unreachable = unreachable.map((sum, partition) => sum + weight * (counts[partition] ?? 0));
    }
    return { agents: reached, unreachable: unreachable.map(Math.ceil) };
  };
}
