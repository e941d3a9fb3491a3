/**
 * L6: A replica set that has served, and then cannot accept writes, is reported as such in bounded time, whatever else
 * is in progress. So is a cluster without a router. `NotWritable` fires unless a forced lock, a restore or a suspension
 * explains the outage, and the status says so. Conversely, writes that work are not reported as failing for long.
 *
 * The limits count only the seconds in which the control planes could observe and write.
 */
import { SECOND } from '../../../../src/base/units.ts';
import type { StoredObject } from '../../../../src/engine/store.ts';
import type { Writes } from '../../../../src/model/kinds/health.ts';
import { FIRE_AFTER } from '../../../../src/server/features/notifications/limits.ts';
import { objectsOf, type Part, routersOf, statusOf } from '../../groundTruth.ts';
import type { Simulation, Watcher } from '../../simulation.ts';
import {
  canReport,
  hasForcedLock,
  isRestoring,
  isShutDown,
  Outages,
  servingPrimary,
  setNameOf,
} from './service.ts';

export const STATUS_SECONDS = FIRE_AFTER / SECOND;
/** The alert's delay begins when the status shows the outage. */
const ALERT_SECONDS = 2 * STATUS_SECONDS + 2;

export function outages({ sim }: { readonly sim: Simulation }): Watcher {
  const actual = new Outages(sim);
  const counters = new Map<string, number>();
  let takeovers = 0;
  /** The seconds for which a condition has held without a break. */
  const count = (key: string, holds: boolean): number => {
    const seconds = holds ? (counters.get(key) ?? 0) + Number(canReport(sim)) : 0;
    counters.set(key, seconds);
    return seconds;
  };
  const check = (database: StoredObject, part: Part, down: boolean, restarted: boolean): void => {
    const status = statusOf(database);
    const fail = (why: string): void =>
      sim.trace.fail('L6', `${part.split('/')[1]} ${why} (${status?.phase}: ${status?.message})`);
    const writes = reportedWrites(database, part);
    const overall = status?.health?.writes ?? 'Available';
    if (count(`down ${part}`, down) > STATUS_SECONDS && (works(writes) || works(overall)))
      fail(`accepts no writes, but they are reported as ${works(writes) ? writes : overall}`);
    // A new process starts the alert's delay again.
    const unexplained = down && !restarted && !isExplained(sim, database);
    if (
      count(`unexplained ${part}`, unexplained) > ALERT_SECONDS + clockError(sim) &&
      !sim.alerting.isFiring('NotWritable', database)
    )
      fail('accepts no writes, but NotWritable has not fired');
    const failing = !down && (writes === 'Unavailable' || writes === 'Stalled');
    if (count(`up ${part}`, failing && isObservable(sim, database, part)) > STATUS_SECONDS)
      fail(`accepts writes, but they are reported as ${writes}`);
  };
  return {
    second: () => {
      actual.update();
      const restarted = takeovers !== sim.alerting.takeovers;
      takeovers = sim.alerting.takeovers;
      for (const database of objectsOf(sim, 'MongoDB'))
        for (const [part, seconds] of actual.of(database)) {
          if (seconds === 1) for (const kind of ['down', 'unexplained']) counters.delete(`${kind} ${part}`);
          check(database, part, seconds > 0, restarted);
        }
    },
    member: (mongod, outputs) => {
      if (outputs.some((output) => output.kind === 'stateChanged' && output.to === 'PRIMARY'))
        actual.elected(mongod);
    },
  };
}

const works = (writes: Writes): boolean => writes === 'Available' || writes === 'Delayed';

/** The routers have no entry of their own. */
function reportedWrites(database: StoredObject, part: Part): Writes {
  const health = statusOf(database)?.health;
  const set = health?.replicaSets.find(({ name }) => name === setNameOf(database, part));
  if (set !== undefined) return set.writes;
  const others = health?.replicaSets.some(({ writes }) => !works(writes)) === true;
  return others ? 'Unknown' : (health?.writes ?? 'Available');
}

function isExplained(sim: Simulation, database: StoredObject): boolean {
  const { state, problems = [] } = statusOf(database)?.health ?? {};
  if (isShutDown(sim, database) && state === 'Inactive') return true;
  if (isRestoring(sim) && problems.some(({ cause }) => cause === 'Restoring')) return true;
  return hasForcedLock(sim) && problems.some(({ lock, expected }) => expected && lock !== undefined);
}

/** Every control plane is connected to the agent of the primary or, for routers, to all agents. */
function isObservable(sim: Simulation, database: StoredObject, part: Part): boolean {
  if (isShutDown(sim, database) || isRestoring(sim)) return false;
  const place = part === routersOf(database) ? null : servingPrimary(sim, database, part)?.options.place;
  const hosts = [...sim.machines.values()].filter(
    ({ name }) => name === place || !sim.machines.has(place ?? ''),
  );
  return hosts.every(({ name, agent }) =>
    sim.planes.every((plane) => agent !== null && sim.network.reaches(plane.name, name)),
  );
}

/** The tracker uses the wall clock, so a clock that jumps back delays an alert. */
const clockError = ({ planes }: Simulation): number =>
  Math.max(0, ...planes.map(({ skew }) => Math.abs(skew))) / SECOND;
