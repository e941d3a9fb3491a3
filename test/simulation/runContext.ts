/** What a checker may read: the simulation, the users' edits and the injected faults. */
import type { Millis } from '../../src/base/units.ts';
import type { Client } from './client.ts';
import type { FaultInjector } from './faultInjector.ts';
import { clusterByUid, isInUse, type Part, specOf } from './groundTruth.ts';
import type { Scenario } from './scenario.ts';
import type { Simulation, Watcher } from './simulation.ts';
import type { Users } from './users.ts';

export interface RunContext {
  readonly sim: Simulation;
  readonly scenario: Scenario;
  readonly users: Users;
  readonly injector: FaultInjector;
  readonly clients: ReadonlyMap<string, Client>;
  /** The end of the latest fault, by host. */
  readonly faultEndsAt: Map<string, Millis>;
  /** The last time at which a database was to be deleted or suspended, by uid. */
  readonly stopRequestedAt: Map<string, Millis>;
}

/** The longest time from a request for a removal to its end, with a slow operation and a stale document. */
export const REMOVAL_TAKES: Millis = 150_000;

/** Whether a deletion, a suspension or the spec allows stopping a member of this part. */
export function isStopAllowed({ sim, stopRequestedAt }: RunContext, part: Part): boolean {
  const uid = part.split('/')[0] as string;
  const object = clusterByUid(sim, uid);
  if (object === null || object.metadata.deletionTimestamp !== null) return true;
  const spec = specOf(object);
  const lately = sim.timeline.now - (stopRequestedAt.get(uid) ?? Number.NEGATIVE_INFINITY) < REMOVAL_TAKES;
  return spec.suspend || lately || spec.maintenance.interruption === 'Allowed' || !isInUse(sim, part);
}

/** Checks one invariant. */
export type Checker = (ctx: RunContext) => Watcher;
