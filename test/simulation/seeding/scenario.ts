/** A replica set with a snapshot, whose members are then added, replaced, moved and resynced among other edits and faults. */
import { makeRng } from '../../../src/base/rng.ts';
import { type Millis, SECOND } from '../../../src/base/units.ts';
import type { Edit, EditKind } from '../edits.ts';
import { drawFaults } from '../faults.ts';
import { type ClusterPlan, drawSets, type Scenario } from '../scenario.ts';

const SNAPSHOT_AT: Millis = 25 * SECOND;
const CHANGES_FROM: Millis = 60 * SECOND;

export function drawSeededScenario(seed: number): Scenario {
  const base = drawSets(seed);
  const rng = makeRng(seed).fork('seeded');
  const plan: ClusterPlan = {
    ...(base.clusters[0] as ClusterPlan),
    members: rng.pick([1, 3, 3, 3, 5]),
    nameTaken: false,
    snapshots: true,
    seeds: true,
  };
  const cluster = plan.name;
  const drawChange = (index: number): EditKind => {
    const type = rng.pick([null, 'Replace', 'Move', 'Resync', 'Resync'] as const);
    return type === null
      ? { kind: 'members', members: plan.members + 2 }
      : { kind: 'operation', name: `seed${index}`, type, which: rng.below(24) };
  };
  const changes = Array.from(
    { length: 1 + rng.below(3) },
    (_, index): Edit => ({ ...drawChange(index), cluster, at: rng.below(base.faultsEndAt) }),
  );
  const faults = drawFaults(rng, {
    ...base,
    hosts: base.hosts.map(({ name }) => name),
    clusters: [cluster],
    moments: changes.flatMap(({ at }) => [at + 3 * SECOND, at + 8 * SECOND]),
  });
  const later = <T extends { readonly at: Millis }>(events: readonly T[]): readonly T[] =>
    events.map((event) => ({ ...event, at: event.at + CHANGES_FROM })).sort((a, b) => a.at - b.at);
  return {
    ...base,
    kind: 'seeded',
    extended: true,
    clusters: [{ ...plan, interruption: plan.members === 1 }],
    edits: [
      { kind: 'snapshot', name: 'seed', cluster, at: SNAPSHOT_AT },
      ...later([...changes, ...base.edits.filter((edit) => edit.cluster === cluster)]),
    ],
    faults: later(faults),
    faultsEndAt: base.faultsEndAt + CHANGES_FROM,
  };
}
