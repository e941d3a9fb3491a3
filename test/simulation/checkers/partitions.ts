/**
 * Tracks voters that the network separates from the rest of their replica set. Such a voter still runs and may have no
 * lag, so its process state does not show that its vote is lost.
 */
import { type Millis, SECOND } from '../../../src/base/units.ts';
import { type Part, quorumOf } from '../groundTruth.ts';
import type { RunContext } from '../runContext.ts';

/** A grant follows the observation that confirms it within this time, so an older partition must have been seen. */
const GRANT_DELAY: Millis = 5 * SECOND;
/** The same bound when the control plane stalls or its store is slow. */
const SLOW_GRANT_DELAY: Millis = 30 * SECOND;

const machineOf = (address: string): string => address.split('.')[0] ?? '';

export class Partitions {
  readonly #ctx: RunContext;
  readonly #delay: Millis;
  readonly #since = new Map<Part, ReadonlyMap<string, Millis>>();

  constructor(ctx: RunContext) {
    this.#ctx = ctx;
    const { faults, rates } = ctx.scenario;
    const slow = rates.storeSlow > 0 || faults.some(({ kind }) => kind === 'planeStall' || kind === 'store');
    this.#delay = slow ? SLOW_GRANT_DELAY : GRANT_DELAY;
  }

  update(part: Part): void {
    const { sim } = this.#ctx;
    const { voters = [], needed = 0 } = quorumOf(sim, part) ?? {};
    const isolated = voters.filter(
      (from) => voters.filter((to) => sim.network.reaches(machineOf(from), machineOf(to))).length < needed,
    );
    const before = this.#since.get(part);
    this.#since.set(part, new Map(isolated.map((voter) => [voter, before?.get(voter) ?? sim.timeline.now])));
  }

  /** Whether the voter has been unable to reach a majority since before a grant made now was confirmed. */
  isIsolated(part: Part, voter: string): boolean {
    this.update(part);
    const { now } = this.#ctx.sim.timeline;
    return now - (this.#since.get(part)?.get(voter) ?? now) > this.#delay;
  }
}
