import { type Clock, monotonicNow } from '../base/clock.ts';
import { asBelayError } from '../base/error.ts';
import type { Log } from '../base/log.ts';
import { MINUTE, type Millis, SECOND } from '../base/units.ts';
import { OBSERVATION_LIMIT, within } from '../base/within.ts';
import type { Agents } from '../channel/agents.ts';
import type { ServiceFacts } from '../protocol/facts.ts';

/** Bounds staleness if an invalidation is lost. */
const TTL: Millis = 5 * MINUTE;
const FAILURE_TTL: Millis = 15 * SECOND;

export type ServicesByHost = ReadonlyMap<string, readonly ServiceFacts[]>;

interface Entry {
  /** Null if the host did not respond. */
  readonly items: readonly ServiceFacts[] | null;
  readonly until: Millis;
}

/** Caches each host's runtimes and volumes, so that a new database does not query every agent. */
export class ServiceCache {
  readonly #agents: Agents;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #entries = new Map<string, Entry>();
  readonly #inFlight = new Map<string, Promise<Entry>>();

  constructor(agents: Agents, clock: Clock, log: Log) {
    this.#agents = agents;
    this.#clock = clock;
    this.#log = log;
  }

  invalidate(host: string): void {
    this.#entries.delete(host);
    this.#inFlight.delete(host);
  }

  /** Omits hosts that do not respond. */
  async list(hosts: readonly string[], fresh: ReadonlySet<string | null>): Promise<ServicesByHost> {
    const lists = new Map<string, readonly ServiceFacts[]>();
    await Promise.all(
      hosts.map(async (host) => {
        const { items } = await this.#get(host, fresh.has(host));
        if (items !== null) lists.set(host, items);
      }),
    );
    return lists;
  }

  #get(host: string, fresh: boolean): Entry | Promise<Entry> {
    const cached = this.#entries.get(host);
    if (!fresh && cached !== undefined && monotonicNow(this.#clock) < cached.until) return cached;
    const request = fresh ? undefined : this.#inFlight.get(host);
    return request ?? this.#refresh(host);
  }

  #refresh(host: string): Promise<Entry> {
    const request = this.#fetch(host).then((entry) => {
      // Do not cache a response that was invalidated in flight.
      if (this.#inFlight.get(host) === request) {
        this.#inFlight.delete(host);
        this.#entries.set(host, entry);
      }
      return entry;
    });
    this.#inFlight.set(host, request);
    return request;
  }

  async #fetch(host: string): Promise<Entry> {
    const request = this.#agents.services(host).catch(() => null);
    try {
      const items = await within(this.#clock, OBSERVATION_LIMIT, `services of ${host}`, request);
      // The authenticated host name overrides the one in the response.
      if (items !== null)
        return { items: items.map((item) => ({ ...item, host })), until: monotonicNow(this.#clock) + TTL };
    } catch (failure) {
      const error = asBelayError(failure);
      this.#log.warn('failed to list services', { host, code: error.code, error: error.message });
    }
    return { items: null, until: monotonicNow(this.#clock) + FAILURE_TTL };
  }
}
