/** Stops the former members on a host that returns after it was declared lost. Their volumes are kept. */
import type { Clock } from '../../../base/clock.ts';
import type { Log } from '../../../base/log.ts';
import type { Millis } from '../../../base/units.ts';
import type { Agents } from '../../../channel/agents.ts';
import type { EngineParts } from '../../../engine/engine.ts';
import type { Informer } from '../../../engine/informer.ts';
import { REQUEUE_CONVERGED } from '../../../engine/limits.ts';
import type { Reconciler } from '../../../engine/provider.ts';
import type { StoredObject } from '../../../engine/store.ts';
import type { OwnerMarker } from '../../../protocol/facts.ts';

export const isDeclaredLost = (host: StoredObject<'Host'> | null): boolean => host?.spec.lost === true;

/** The host's runtimes that belong to no current member: they were replaced, or their database was deleted. */
export async function formerMembers(
  { agents, informer }: { readonly agents: Agents; readonly informer: Pick<Informer, 'all'> },
  host: string,
): Promise<readonly { readonly serviceId: string; readonly owner: OwnerMarker }[]> {
  const services = await agents.services(host);
  const members = informer.all('MongoDB').flatMap(({ status }) => status?.members ?? []);
  const current = new Set(members.map((member) => member.serviceId));
  return services.flatMap(({ kind, id, owner }) =>
    kind === 'runtime' && owner !== null && !current.has(id) ? { serviceId: id, owner } : [],
  );
}

export function lostHostReconciler(
  { agents, clock, log }: { readonly agents: Agents; readonly clock: Clock; readonly log: Log },
  { informer, leases }: Pick<EngineParts, 'informer' | 'leases'>,
): Reconciler {
  const reconcile = async (uid: string): Promise<Millis | null> => {
    const [object, fence] = [informer.byUid(uid, 'Host'), leases.fence(uid)];
    const host = object?.metadata.name ?? '';
    if (fence === null || !isDeclaredLost(object) || !agents.host(host)?.connected) return null;
    for (const { serviceId, owner } of await formerMembers({ agents, informer }, host)) {
      log.warn('stopping a former member on a lost host', { host, member: owner.member });
      // The agent runs an id once, so a later id retries a failure.
      const id = `lost/${serviceId}/${Math.floor(clock.now() / REQUEUE_CONVERGED)}`;
      await agents.startOperation(
        host,
        { kind: 'deleteRuntime', id, serviceId, clusterUid: owner.clusterUid },
        fence,
      );
    }
    return clock.now() + REQUEUE_CONVERGED;
  };
  return { kind: 'Host', reconcile, drop: () => {} };
}
