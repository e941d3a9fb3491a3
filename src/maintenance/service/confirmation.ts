/**
 * Confirms the health of managed databases before a lock on them is granted. A status follows a partition only after
 * heartbeats time out. So a decision that would grant is abandoned, the affected databases are observed, and the decision
 * is made again with the result. Observing happens between decisions, so a silent host delays no other request.
 */

import { type Clock, monotonicNow } from '../../base/clock.ts';
import { inLanes } from '../../base/lanes.ts';
import type { Millis } from '../../base/units.ts';
import type { FreshHealth } from '../../mongodb/plan/core/freshHealth.ts';
import { type Action, confirmedPart, type Fleet, type FleetSpec, resolve } from '../availability/index.ts';
import type { LiveFleet } from './fleet.ts';
import { CONFIRMATION_AGE, CONFIRMATION_ROUNDS, OBSERVED_AT_ONCE } from './limits.ts';
import type { FleetSource } from './ports.ts';

/** Abandons a decision that needs an observation first. */
export class Unconfirmed extends Error {}

/** The observations for one request. They are never shared: each must be newer than the request it confirms. */
export class Confirmation {
  readonly #source: FleetSource;
  readonly #clock: Clock;
  /** By database; null: not observed. */
  readonly #health = new Map<string, ReadonlyMap<string, FreshHealth> | null>();
  #expiresAt: Millis = Number.POSITIVE_INFINITY;
  #rounds = 0;

  constructor(source: FleetSource, clock: Clock) {
    this.#source = source;
    this.#clock = clock;
  }

  /** Throws `Unconfirmed` unless every managed database that these actions lock has just been observed. */
  require(fleet: Fleet, granted: readonly { readonly action: Action }[]): void {
    if (this.#source.observe === undefined) return;
    const databases = granted.flatMap(({ action }) => databasesOf(fleet, action));
    const missing =
      monotonicNow(this.#clock) > this.#expiresAt
        ? databases
        : databases.filter((name) => !this.#health.has(name));
    for (const name of missing) this.#health.set(name, null);
    if (missing.length > 0) throw new Unconfirmed();
  }

  /** Observes every database required so far. */
  async observe(): Promise<void> {
    const queue = [...this.#health.keys()];
    if (++this.#rounds > CONFIRMATION_ROUNDS) {
      for (const name of queue) this.#health.set(name, null);
      this.#expiresAt = Number.POSITIVE_INFINITY;
      return;
    }
    await inLanes(queue, OBSERVED_AT_ONCE, async (name) => {
      this.#health.set(name, (await this.#source.observe?.(name)) ?? null);
    });
    this.#expiresAt = monotonicNow(this.#clock) + CONFIRMATION_AGE;
  }

  /** The observed databases, by part name. */
  parts(live: LiveFleet): ReadonlyMap<string, FleetSpec> {
    const parts = new Map<string, FleetSpec>();
    for (const [database, health] of this.#health) {
      const name = `mongodb/${database}`;
      const part = live.part(name);
      if (part !== undefined) parts.set(name, confirmedPart(part, health ?? new Map()));
    }
    return parts;
  }
}

function databasesOf(fleet: Fleet, action: Action): readonly string[] {
  const target = action.type === 'lock' ? resolve(fleet, action) : null;
  if (target?.kind !== 'nodes') return [];
  return target.nodes.flatMap((n) => {
    const node = fleet.nodes[n];
    // Only the nodes of a Topology have ids; their health is pushed.
    return node?.cluster === undefined || node.id !== undefined ? [] : [node.cluster];
  });
}
