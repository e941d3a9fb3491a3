/**
 * S1 for routers: the last serving router is not restarted, unless the spec allows interruption or has only one. A
 * router that failed too recently for Belay to know counts as serving.
 */
import { type Millis, SECOND } from '../../../src/base/units.ts';
import { clusterByUid, isServing, membersOf, objectsOf, routersOf, specOf } from '../groundTruth.ts';
import type { Router } from '../router.ts';
import type { Checker } from '../runContext.ts';

/** An observation every 10 s with a timeout of 4 s, on a slow host. */
const KNOWN_AFTER: Millis = 30 * SECOND;

export const lastRouter: Checker = ({ sim, stopRequestedAt }) => {
  const servedAt = new Map<string, Millis>();
  const update = (router: Router | null): void => {
    if (router !== null && isServing(router)) servedAt.set(router.host, sim.timeline.now);
  };
  return {
    second: () => {
      for (const object of objectsOf(sim, 'MongoDB'))
        for (const { router } of membersOf(sim, routersOf(object))) update(router);
    },
    effect: (machine, effect) => {
      if (effect.kind !== 'stop' || effect.why !== 'restart' || effect.record?.owner == null) return;
      const { process } = effect.run;
      // Belay knows of its own restarts.
      servedAt.delete(process.host);
      const object = clusterByUid(sim, effect.record.owner.clusterUid);
      if (process.kind !== 'router' || object === null || !isServing(process)) return;
      const spec = specOf(object);
      if (spec.type !== 'ShardedCluster' || spec.mongosCount < 2) return;
      if (spec.maintenance.interruption === 'Allowed' || stopRequestedAt.has(object.metadata.uid)) return;
      const { now } = sim.timeline;
      const others = membersOf(sim, routersOf(object)).filter(({ router, record }) => {
        const host = `${record.address}:${record.port}`;
        if (host === process.host) return false;
        // A router listens only after it has reached the config servers, so it served then.
        const last = Math.max(servedAt.get(host) ?? 0, router?.since ?? 0);
        return isServing(router) || now - last < KNOWN_AFTER;
      });
      if (others.length === 0)
        sim.trace.fail('S1', `${machine.name} restarts ${process.host}, the last router that serves`);
    },
  };
};
