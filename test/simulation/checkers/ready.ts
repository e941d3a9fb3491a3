/**
 * S15: A database is Ready only for its current generation, and only while all members are healthy, apart from the time
 * that detection takes.
 */
import { type Millis, SECOND } from '../../../src/base/units.ts';
import type { StoredObject } from '../../../src/engine/store.ts';
import {
  healthyIn,
  membersWantedIn,
  objectsOf,
  partsOf,
  primaryOf,
  routersOf,
  specOf,
  statusOf,
} from '../groundTruth.ts';
import type { Checker } from '../runContext.ts';
import type { Simulation } from '../simulation.ts';

/** A silent host is detected within 45 s, and a reconcile follows within 30 s. */
const NOTICED: Millis = 90 * SECOND;

export const ready: Checker = ({ sim }) => {
  const badSince = new Map<string, Millis>();
  return {
    committed: (_, batch) => {
      for (const { key, uid, value } of batch.status ?? []) {
        const status = value as {
          phase?: string;
          observedGeneration?: number;
          conditions?: { type: string; status: string }[];
        };
        if (key.kind !== 'MongoDB') continue;
        const object = objectsOf(sim, 'MongoDB').find((o) => o.metadata.uid === uid);
        if (object === undefined) continue;
        const isReady = status.conditions?.find((c) => c.type === 'Ready')?.status === 'True';
        if (isReady !== (status.phase === 'Ready'))
          sim.trace.fail('S15', `${key.name}: phase ${status.phase} with condition Ready ${isReady}`);
        if ((status.observedGeneration ?? 0) > object.metadata.generation)
          sim.trace.fail(
            'S15',
            `${key.name}: a status of generation ${status.observedGeneration}, which is not there yet`,
          );
      }
    },
    second: () => {
      const { now } = sim.timeline;
      for (const object of objectsOf(sim, 'MongoDB')) {
        const status = statusOf(object);
        const { uid, name, generation } = object.metadata;
        const claims = status?.phase === 'Ready' && status.observedGeneration === generation;
        const unhealthy = claims ? unhealthyPart(sim, object) : null;
        if (unhealthy === null || specOf(object).paused) badSince.delete(uid);
        else if (!badSince.has(uid)) badSince.set(uid, now);
        const since = badSince.get(uid);
        if (since !== undefined && now - since > NOTICED && sim.planes.some((p) => p.alive))
          sim.trace.fail('S15', `${name} is reported as Ready though ${unhealthy}`);
      }
    },
  };
};

/** Describes an unhealthy part; null if there is none. */
function unhealthyPart(sim: Simulation, object: StoredObject): string | null {
  for (const part of partsOf(object)) {
    const [healthy, wanted] = [healthyIn(sim, part), membersWantedIn(object, part)];
    const led = part === routersOf(object) || primaryOf(sim, part) !== null;
    if (healthy !== wanted || !led)
      return `${healthy} of ${wanted} members of ${part.split('/')[1]} are healthy`;
  }
  return null;
}
