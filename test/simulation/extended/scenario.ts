/**
 * Adds snapshots, run-time settings, switchovers and long outages to a scenario. Lower seeds do not get them, so that the
 * regression seeds among those keep their scenarios.
 */
import { makeRng, type Rng } from '../../../src/base/rng.ts';
import { MINUTE, type Millis, SECOND } from '../../../src/base/units.ts';
import type { Edit, EditKind } from '../edits.ts';
import { drawFaults, type Fault } from '../faults.ts';
import type { ClusterPlan, Scenario } from '../scenario.ts';
import type { TaskPlan } from '../tasks.ts';
import { REFUSED_SETTING } from './settings.ts';

export const EXTENDED_FROM = 100_000_000;

/** Long enough for a silent host to be detected, and then for an alert to fire. */
const LONG_OUTAGE: Millis = 150 * SECOND;

const byTime = (a: { readonly at: Millis }, b: { readonly at: Millis }): number => a.at - b.at;

export function extend(scenario: Scenario): Scenario {
  if (scenario.seed < EXTENDED_FROM || scenario.kind === 'seeded') return scenario;
  const rng = makeRng(scenario.seed).fork('extended');
  const end = scenario.faultsEndAt + 40 * SECOND;
  const clusters = scenario.clusters.map((plan) => ({
    ...plan,
    snapshots: plan.sharded === null && rng.chance(0.7),
  }));
  const edits = clusters.flatMap((plan) => drawEdits(rng, plan, end));
  const hosts = scenario.hosts.map(({ name }) => name);
  const moments = edits.flatMap(({ at }) => [at, at + 4 * SECOND]);
  const faults = drawFaults(rng, {
    hosts,
    clusters: clusters.map(({ name }) => name),
    planes: scenario.planes,
    faultsEndAt: end,
    moments,
  });
  const kills = edits
    .filter(({ kind }) => kind !== 'config' && rng.chance(0.3))
    .map(({ at, kind }): Fault => {
      const delay = rng.below(kind === 'snapshot' ? 12 * SECOND : 100);
      const type = rng.pick(['processKill', 'agentCrash'] as const);
      return {
        kind: type,
        host: rng.pick(hosts),
        which: rng.below(7),
        millis: 5 * SECOND,
        at: at + delay,
      } as Fault;
    });
  const extended: Scenario = {
    ...scenario,
    extended: true,
    clusters,
    edits: [...scenario.edits, ...edits].sort(byTime),
    faults: [...scenario.faults, ...faults, ...kills].sort(byTime),
    faultsEndAt: end,
  };
  return rng.chance(0.35) ? withOutage(rng, extended, rng.pick(moments)) : extended;
}

/** The edits come close together, so that they meet a running snapshot. */
function drawEdits(rng: Rng, plan: ClusterPlan, end: Millis): readonly Edit[] {
  const start = end - 30 * SECOND - rng.below(15 * SECOND);
  const at = (edit: EditKind, delay: Millis): Edit => ({ ...edit, cluster: plan.name, at: start + delay });
  const others = Array.from({ length: 1 + rng.below(3) }, (_, index) =>
    at(drawEdit(rng, `${plan.name}-extra${index}`), rng.below(20 * SECOND)),
  );
  if (!plan.snapshots) return others;
  const name = `${plan.name}-snapshot`;
  const cancel = rng.chance(0.15) ? [at({ kind: 'cancelSnapshot', name }, rng.below(20 * SECOND))] : [];
  return [at({ kind: 'snapshot', name }, 0), ...others, ...cancel];
}

function drawEdit(rng: Rng, name: string): EditKind {
  const type = rng.pick([null, null, null, 'Switchover', 'Switchover', 'Switchover', 'RestartOne'] as const);
  if (type !== null) return { kind: 'operation', name, type, which: rng.below(24) };
  const options = rng.pick([
    {},
    { replication: { oplogSizeMB: 1000 + rng.below(1000) } },
    { storage: { oplogMinRetentionHours: 1 + rng.below(4) } },
    { net: { maxIncomingConnections: 1000 + rng.below(4) } },
    { setParameter: { [REFUSED_SETTING]: rng.below(3) } },
  ]);
  return { kind: 'config', value: 1 + rng.below(4), bad: false, options };
}

/** Takes most hosts away for minutes, by a fault or under a forced lock. */
function withOutage(rng: Rng, scenario: Scenario, at: Millis): Scenario {
  const hosts = scenario.hosts.map(({ name }) => name).filter(() => rng.chance(0.75));
  const millis = LONG_OUTAGE + rng.below(MINUTE);
  const faultsEndAt = at + millis + 5 * SECOND;
  const restarts: readonly Fault[] = rng.chance(0.4)
    ? [{ kind: 'planeKill', plane: 0, at: at + rng.below(millis) }]
    : [];
  if (scenario.tasks !== undefined && rng.chance(0.5))
    return {
      ...scenario,
      faultsEndAt,
      faults: [...scenario.faults, ...restarts],
      tasks: [...scenario.tasks, forcedReboot(hosts, at, millis)],
    };
  const kind = rng.pick(['hostCrash', 'hostCrash', 'isolate', 'agentCrash'] as const);
  const faults = hosts.map((host): Fault => ({ kind, host, at, millis, silently: rng.chance(0.5) }) as Fault);
  return { ...scenario, faultsEndAt, faults: [...scenario.faults, ...faults, ...restarts].sort(byTime) };
}

const forcedReboot = (names: readonly string[], at: Millis, workMillis: Millis): TaskPlan => ({
  name: 'outage',
  owner: 'eve',
  at,
  scope: 'hosts',
  names,
  mode: 'force',
  priority: 0,
  duration: workMillis + 2 * MINUTE,
  together: true,
  maxInFlight: 0,
  stepDown: false,
  dry: false,
  work: 'reboot',
  workMillis,
  end: 'complete',
  patience: MINUTE,
});
