/** Faults of sharded clusters: partitions, hung routers, migrations and manual balancer changes. */
import type { Millis } from '../../src/base/units.ts';
import type { StoredObject } from '../../src/engine/store.ts';
import type { ShardedFault } from './faults.ts';
import { clusterNamed, membersOf, primaryOf, routersOf, setsOf, userSetOf } from './groundTruth.ts';
import type { Simulation } from './simulation.ts';

/** A user switched a balancer directly. */
export interface BalancerChange {
  readonly at: Millis;
  readonly uid: string;
  readonly on: boolean;
  readonly autoMerge: boolean;
  /** The change is majority-committed. */
  kept: boolean;
}

/** Injects a fault. `until` undoes it after a time, or when all faults end. */
export function beginSharded(
  sim: Simulation,
  fault: ShardedFault,
  until: (millis: Millis, undo: () => void) => void,
  balancerChanges: BalancerChange[],
): void {
  const object = clusterNamed(sim, fault.cluster);
  if (object === null) return;
  switch (fault.kind) {
    case 'configCut': {
      const all = hostsOf(sim, userSetOf(object));
      const cut = new Set(rotated(all, fault.which).slice(0, Math.floor(all.length / 2) + 1));
      until(
        fault.millis,
        wall(sim, (a, b) => cut.has(a) || cut.has(b)),
      );
      return;
    }
    case 'shardCut': {
      const shards = setsOf(object).slice(1);
      const shard = shards[fault.which % Math.max(1, shards.length)];
      const cut = new Set(shard === undefined ? [] : hostsOf(sim, shard));
      until(
        fault.millis,
        wall(sim, (a, b) => cut.has(a) !== cut.has(b)),
      );
      return;
    }
    case 'routerStuck': {
      const routers = membersOf(sim, routersOf(object)).flatMap(({ router }) => router ?? []);
      const router = routers[fault.which % Math.max(1, routers.length)];
      if (router === undefined) return;
      router.stuck = true;
      until(fault.millis, () => router.wake());
      return;
    }
    case 'migration':
      sim.balancers.get(fault.cluster)?.moveSome(fault.millis);
      return;
    case 'balancerByHand':
      switchByHand(sim, object, fault, balancerChanges);
  }
}

function switchByHand(
  sim: Simulation,
  object: StoredObject,
  { on, autoMerge }: Pick<BalancerChange, 'on' | 'autoMerge'>,
  balancerChanges: BalancerChange[],
): void {
  const config = primaryOf(sim, userSetOf(object));
  if (config === null || config.data.shards.size === 0) return;
  const { uid, name } = object.metadata;
  const apart = on && !autoMerge ? ', the AutoMerger off' : '';
  sim.log('user', `switches the balancer of ${name} ${on ? 'on' : 'off'}${apart}`);
  const manualChange: BalancerChange = { at: sim.timeline.now, uid, on, autoMerge, kept: false };
  balancerChanges.push(manualChange);
  config.write({ kind: 'balancer', on, autoMerge }, null, (answer) => {
    manualChange.kept = answer.kind === 'done';
  });
}

/** Partitions processes, and returns the function that heals them. */
function wall(sim: Simulation, separates: (a: string, b: string) => boolean): () => void {
  sim.partitions.add(separates);
  return () => sim.partitions.delete(separates);
}

const hostsOf = (sim: Simulation, set: string): readonly string[] =>
  membersOf(sim, set).map(({ record }) => `${record.address}:${record.port}`);

const rotated = <T>(items: readonly T[], by: number): readonly T[] =>
  items.map((_, index) => items[(index + by) % items.length] as T);
