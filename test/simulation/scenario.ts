/** The scenario of a seed, as plain data: hosts, databases, edits and faults. */
import type { Rng } from '../../src/base/rng.ts';
import { makeRng } from '../../src/base/rng.ts';
import { type Millis, SECOND } from '../../src/base/units.ts';
import type { Site } from '../../src/model/kinds/sites.ts';
import { drawEdits, drawMemberConfigs, drawOperations, type Edit } from './edits.ts';
import { drawFaults, drawRates, type Fault, type Rates } from './faults.ts';
import type { TaskPlan } from './tasks.ts';

export const NEWEST = '8.0.32-14';
export const OLDER = '8.0.29-13';
export const LAST_MAJOR = '7.0.43-23';

export interface ClusterPlan {
  readonly name: string;
  readonly createdAt: Millis;
  readonly members: number;
  readonly version: string;
  readonly tlsMode: 'disabled' | 'allowTLS' | 'preferTLS' | 'requireTLS';
  /** The permitted hosts; null for any. */
  readonly hosts: readonly string[] | null;
  readonly users: number;
  /** A foreign service already has the name of its first member. */
  readonly nameTaken: boolean;
  /** Null for a replica set. */
  readonly sharded: ShardedPlan | null;
  /** The spec allows interruptions. */
  readonly interruption: boolean;
  /** It has a backup storage for snapshots. */
  readonly snapshots?: boolean;
  /** New members are seeded from them. */
  readonly seeds?: true;
  readonly sites?: readonly Site[];
}

export interface ShardedPlan {
  readonly shards: number;
  readonly perShard: number;
  readonly configServers: number;
  readonly routers: number;
  readonly maxParallelShards?: number | string;
}

/** The same seed gives an unrelated scenario for replica sets and for a sharded cluster. */
export type ScenarioKind =
  'replicaSets' | 'seeded' | 'sharded' | 'maintained' | 'maintainedSharded' | 'parallel';

export type RunKind = ScenarioKind | 'damaged' | 'damagedSharded' | 'returning';

export interface Scenario {
  readonly kind: ScenarioKind;
  readonly seed: number;
  readonly hosts: readonly {
    readonly name: string;
    readonly versions: readonly string[];
    readonly site?: string;
  }[];
  readonly planes: number;
  readonly clusters: readonly ClusterPlan[];
  readonly edits: readonly Edit[];
  readonly faults: readonly Fault[];
  readonly rates: Rates;
  /** The agents support snapshots, run-time settings and switchovers. */
  readonly extended?: true;
  /** The agents measure their disks. */
  readonly measuresDisks?: true;
  /** Maintenance tasks. */
  readonly tasks?: readonly TaskPlan[];
  /** When faults and edits end. All times are relative to the start. */
  readonly faultsEndAt: Millis;
}

/** Draws a scenario of up to three replica sets. */
export function drawSets(seed: number): Scenario {
  const rng = makeRng(seed).fork('scenario');
  const hostCount = rng.pick([1, 2, 3, 3, 3, 4, 5]);
  const hosts = Array.from({ length: hostCount }, (_, index) => ({
    name: `h${index + 1}`,
    versions: rng.chance(0.05) ? [NEWEST] : [NEWEST, OLDER, LAST_MAJOR],
  }));
  const names = hosts.map((host) => host.name);
  const clusterCount = rng.pick([1, 1, 1, 1, 2, 2, 3]);
  const clusters = Array.from({ length: clusterCount }, (_, index) =>
    drawCluster(rng, index, clusterCount, names),
  );
  const faultsEndAt = 15 * SECOND + rng.below(40 * SECOND);
  const planes = rng.chance(0.3) ? 2 : 1;
  const wanted = drawEdits(rng.fork('edits'), clusters, faultsEndAt);
  const asked = drawOperations(rng.fork('operations'), clusters, faultsEndAt);
  const tuned = drawMemberConfigs(rng.fork('tunings'), clusters, faultsEndAt);
  const edits = [...wanted, ...asked, ...tuned].sort((a, b) => a.at - b.at);
  const moments = [...clusters.map((cluster) => cluster.createdAt), ...edits.map((edit) => edit.at)];
  const context = { hosts: names, clusters: clusters.map((c) => c.name), planes, faultsEndAt, moments };
  const faults = drawFaults(rng.fork('faults'), context);
  return {
    kind: 'replicaSets',
    seed,
    hosts,
    planes,
    clusters,
    edits,
    faults,
    rates: drawRates(rng.fork('rates')),
    faultsEndAt,
  };
}

function drawCluster(rng: Rng, index: number, count: number, hosts: readonly string[]): ClusterPlan {
  const members = count > 1 ? rng.pick([1, 3, 3]) : rng.pick([1, 1, 3, 3, 3, 3, 3, 5, 7]);
  const some = hosts.filter(() => rng.chance(0.7));
  return {
    name: ['orders', 'stock', 'users'][index] as string,
    createdAt: 100 + rng.below(2 * SECOND),
    members,
    version: rng.pick([NEWEST, NEWEST, OLDER, LAST_MAJOR]),
    tlsMode: rng.pick(['requireTLS', 'disabled', 'preferTLS', 'requireTLS']),
    hosts: rng.chance(0.3) && some.length > 0 ? some : null,
    users: rng.below(3),
    nameTaken: rng.chance(0.03),
    sharded: null,
    interruption: false,
  };
}
