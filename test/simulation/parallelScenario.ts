/** A sharded cluster with `maxParallelShards`, whose rollout meets the edits and faults of a sharded scenario. */
import { makeRng } from '../../src/base/rng.ts';
import { type Millis, SECOND } from '../../src/base/units.ts';
import type { EditKind } from './edits.ts';
import { withTasks } from './maintainedScenario.ts';
import { type ClusterPlan, LAST_MAJOR, NEWEST, OLDER, type Scenario } from './scenario.ts';
import { drawShardedScenario } from './shardedScenario.ts';

const CHANGE_AT: Millis = 30 * SECOND;

export const RESTART: EditKind = { kind: 'operation', name: 'restart', type: 'Restart', which: 0 };

export const parallelCluster = (shards: number, maxParallelShards: number | string): ClusterPlan => ({
  name: 'orders',
  createdAt: 100,
  members: 3 * shards + 5,
  version: NEWEST,
  tlsMode: 'requireTLS',
  hosts: null,
  users: 0,
  nameTaken: false,
  sharded: { shards, perShard: 3, configServers: 3, routers: 2, maxParallelShards },
  interruption: false,
});

export function drawParallelScenario(seed: number): Scenario {
  const rng = makeRng(seed).fork('parallel');
  const version = rng.pick([NEWEST, OLDER, LAST_MAJOR]);
  const cluster = { ...parallelCluster(rng.pick([3, 4]), rng.pick([2, '100%'])), version };
  const change = rng.pick<EditKind>([
    RESTART,
    { kind: 'version', version: version === NEWEST ? OLDER : NEWEST },
    { kind: 'memory', gib: 5 },
    { kind: 'tls', mode: 'preferTLS' },
    { kind: 'operation', name: 'rotate', type: rng.pick(['RotateTLS', 'RotateUsers'] as const), which: 0 },
  ]);
  const drawn = { ...drawShardedScenario(seed), clusters: [cluster] };
  const base = rng.chance(0.3) ? withTasks(drawn) : drawn;
  // The config servers and the canary take about 35 s.
  const delay = CHANGE_AT + rng.below(45 * SECOND);
  const later = <T extends { readonly at: Millis }>(things: readonly T[]): readonly T[] =>
    things.map((thing) => ({ ...thing, at: thing.at + delay }));
  return {
    ...base,
    kind: 'parallel',
    edits: [{ ...change, cluster: cluster.name, at: CHANGE_AT }, ...later(base.edits)],
    faults: later(base.faults),
    ...(base.tasks && { tasks: later(base.tasks) }),
    faultsEndAt: base.faultsEndAt + delay,
    rates: { ...base.rates, operationSlow: 0, peerCrashes: base.rates.peerCrashes / 4 },
  };
}
