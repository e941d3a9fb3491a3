/**
 * A5.3: The config servers are ready before a router is deployed, and each shard is registered once.
 *
 * A6.5: The type of a database never changes, and a shard that has members is never removed.
 */
import { MINUTE, type Millis } from '../../../src/base/units.ts';
import type { StoredObject } from '../../../src/engine/store.ts';
import { clusterByUid, membersOf, objectsOf, primaryOf, specOf, userSetOf } from '../groundTruth.ts';
import type { Checker } from '../runContext.ts';

/** The maximum age of the observation behind a step. */
const KNOWN_AFTER: Millis = MINUTE;

export const sharding: Checker = ({ sim }) => {
  /** When a cluster's config servers last had a primary and users. */
  const ready = new Map<string, Millis>();
  const shapes = new Map<string, { readonly type: string; readonly shards: number }>();
  const update = (object: StoredObject): void => {
    if (specOf(object).type !== 'ShardedCluster') return;
    const users = primaryOf(sim, userSetOf(object))?.data.users.size ?? 0;
    if (users >= 5) ready.set(object.metadata.uid, sim.timeline.now);
  };
  return {
    second: () => {
      for (const object of objectsOf(sim, 'MongoDB')) {
        const { uid, name } = object.metadata;
        const spec = specOf(object);
        const known = shapes.get(uid);
        const shards = spec.type === 'ShardedCluster' ? spec.shardCount : 0;
        const isMade = (index: number): boolean => membersOf(sim, `${uid}/${name}-s${index}`).length > 0;
        const lost = Array.from({ length: known?.shards ?? 0 }, (_, index) => index).slice(shards);
        if (known !== undefined && (known.type !== spec.type || lost.some(isMade)))
          sim.trace.fail('A6.5', `${name} was ${known.type} of ${known.shards} shards, now ${shards}`);
        shapes.set(uid, { type: spec.type, shards });
        update(object);
      }
    },
    started: (plane, provider) => {
      const mutable = provider as { -readonly [K in keyof typeof provider]: (typeof provider)[K] };
      const { perform } = provider;
      mutable.perform = (step, subject, context) => {
        const set = step.kind === 'addShard' ? step.replicaSet : null;
        const again = subject.state.replicaSets.some(({ name, registered }) => name === set && registered);
        if (again) sim.trace.fail('A5.3', `${plane.name} registers ${set}, which it knows as a shard`);
        return perform(step, subject, context);
      };
    },
    effect: (machine, effect) => {
      if (effect.kind !== 'operate' || effect.operation.kind !== 'deploy') return;
      const { serviceId, spec } = effect.operation;
      const first = machine.disk.services.get(serviceId)?.version === null;
      const object = clusterByUid(sim, spec.owner.clusterUid);
      if (spec.product !== 'mongos' || !first || object === null) return;
      update(object);
      const at = ready.get(spec.owner.clusterUid) ?? Number.NEGATIVE_INFINITY;
      if (sim.timeline.now - at > KNOWN_AFTER)
        sim.trace.fail('A5.3', `${spec.owner.member} is deployed before the config servers are ready`);
    },
  };
};
