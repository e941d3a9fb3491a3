/**
 * Tracks voters that the network separates from the rest of their replica set. Such a voter still runs and may have no
 * lag, so its process state does not show that its vote is lost.
 */
import { type Millis, SECOND } from '../../../src/base/units.ts';
import type { Stage } from '../stage.ts';
import { type Part, quorumOf } from '../truth.ts';

/** A grant follows the observation that confirms it within this time, so an older partition must have been seen. */
const GRANT_DELAY: Millis = 5 * SECOND;
/** The same bound when the control plane stalls or its store is slow. */
const SLOW_GRANT_DELAY: Millis = 30 * SECOND;

const machineOf = (address: string): string => address.split('.')[0] ?? '';

export class Partitions {
  readonly #stage: Stage;
  readonly #delay: Millis;
  readonly #since = new Map<Part, ReadonlyMap<string, Millis>>();

  constructor(stage: Stage) {
    this.#stage = stage;
    const { faults, rates } = stage.scenario;
    const slow = rates.storeSlow > 0 || faults.some(({ kind }) => kind === 'planeStall' || kind === 'store');
    this.#delay = slow ? SLOW_GRANT_DELAY : GRANT_DELAY;
  }

  update(part: Part): void {
    const { world } = this.#stage;
    const { voters = [], needed = 0 } = quorumOf(world, part) ?? {};
    const isolated = voters.filter(
      (from) => voters.filter((to) => world.fabric.reaches(machineOf(from), machineOf(to))).length < needed,
    );
    const before = this.#since.get(part);
    this.#since.set(
      part,
      new Map(isolated.map((voter) => [voter, before?.get(voter) ?? world.timeline.now])),
    );
  }

  /** Whether the voter has been unable to reach a majority since before a grant made now was confirmed. */
  isIsolated(part: Part, voter: string): boolean {
    this.update(part);
    const { now } = this.#stage.world.timeline;
    return now - (this.#since.get(part)?.get(voter) ?? now) > this.#delay;
  }
}
