/** Tracks what a control plane could have known, so that the checkers allow for the time that detection takes. */
import { type Millis, SECOND } from '../../../src/base/units.ts';
import type { StoredObject } from '../../../src/engine/store.ts';
import { type Part, primaryOf, quorumOf, statusOf } from '../groundTruth.ts';
import type { RunContext } from '../runContext.ts';
import type { Simulation } from '../simulation.ts';

/** Heartbeats (10 s) and reports detect a failure within this time. */
const KNOWN_AFTER: Millis = 15 * SECOND;
/** Every control plane has read a status within this time. */
const STATUS_KNOWN_AFTER: Millis = 8 * SECOND;
/** A new primary is known within this. */
const LEADER_KNOWN_AFTER: Millis = 5 * SECOND;

/** Whether a user changed the votes too recently for Belay to know. */
export const votesJustChanged = ({ sim, injector }: RunContext, within: Millis = KNOWN_AFTER): boolean =>
  sim.timeline.now - injector.votesChangedAt < within;

/** Tracks the voters that are actually unhealthy. */
export class Failures {
  readonly #ctx: RunContext;
  readonly #since = new Map<string, Millis>();

  constructor(ctx: RunContext) {
    this.#ctx = ctx;
  }

  update(part: Part): void {
    const { sim } = this.#ctx;
    const quorum = quorumOf(sim, part);
    for (const host of quorum?.voters ?? []) {
      if (quorum?.healthy.includes(host)) this.#since.delete(host);
      else if (!this.#since.has(host)) this.#since.set(host, sim.timeline.now);
    }
  }

  /** Forgets unused addresses, which another member may get. */
  keepOnly(addresses: readonly string[]): void {
    keepOnly(this.#since, addresses);
  }

  /** The voter is healthy, or failed too recently for Belay to know. */
  isUndetected(host: string): boolean {
    const { sim, faultEndsAt } = this.#ctx;
    const { now } = sim.timeline;
    const fault = faultEndsAt.get(host.split('.')[0] ?? '') ?? Number.NEGATIVE_INFINITY;
    return now - (this.#since.get(host) ?? now) < KNOWN_AFTER || now - fault < KNOWN_AFTER;
  }
}

/** Tracks the health of members in the stored statuses. */
export class ReportedHealth {
  readonly #sim: Simulation;
  readonly #unhealthySince = new Map<string, Millis>();
  readonly #healthySince = new Map<string, Millis>();

  constructor(sim: Simulation) {
    this.#sim = sim;
  }

  update(object: StoredObject): void {
    const { now } = this.#sim.timeline;
    for (const { host, port, health } of statusOf(object)?.members ?? []) {
      const address = `${host}:${port}`;
      if (health === 'healthy') {
        if (this.#unhealthySince.delete(address)) this.#healthySince.set(address, now);
      } else if (!this.#unhealthySince.has(address)) this.#unhealthySince.set(address, now);
    }
  }

  /** Forgets unused addresses, which another member may get. */
  keepOnly(addresses: readonly string[]): void {
    keepOnly(this.#unhealthySince, addresses);
  }

  /** Every control plane has seen it reported as unknown or unhealthy. */
  isUnavailable(address: string): boolean {
    const { now } = this.#sim.timeline;
    return now - (this.#unhealthySince.get(address) ?? now) >= STATUS_KNOWN_AFTER;
  }

  /** It was reported healthy too recently for a new failure to be known. */
  wasJustHealthy(address: string): boolean {
    return (
      this.#sim.timeline.now - (this.#healthySince.get(address) ?? Number.NEGATIVE_INFINITY) < KNOWN_AFTER
    );
  }
}

/** Tracks the primary of each replica set. */
export class Leaders {
  readonly #sim: Simulation;
  readonly #leads = new Map<Part, { readonly host: string; readonly since: Millis }>();

  constructor(sim: Simulation) {
    this.#sim = sim;
  }

  update(part: Part): void {
    const host = primaryOf(this.#sim, part)?.host ?? '';
    if (this.#leads.get(part)?.host !== host) this.#leads.set(part, { host, since: this.#sim.timeline.now });
  }

  /** It has been primary for long enough that every control plane knows. */
  isKnown(part: Part, host: string): boolean {
    const leads = this.#leads.get(part);
    return leads?.host === host && this.#sim.timeline.now - leads.since > LEADER_KNOWN_AFTER;
  }
}

function keepOnly(since: Map<string, Millis>, addresses: readonly string[]): void {
  const there = new Set(addresses);
  for (const address of since.keys()) if (!there.has(address)) since.delete(address);
}
