/** Sends monitoring queries to agents, without crowding out the reconciler's requests. */

import { BelayError, permanent } from '../../base/error.ts';
import type { Agents } from '../../channel/agents.ts';
import { decode } from '../../channel/wire.ts';
import { type MonitorQuery, type MonitorResults, monitorResults } from '../../protocol/monitor.ts';

const MAX_QUERIES_PER_HOST = 16;

export class AgentMonitor {
  readonly #agents: Pick<Agents, 'monitor'>;
  readonly #open = new Map<string, number>();

  constructor(agents: Pick<Agents, 'monitor'>) {
    this.#agents = agents;
  }

  async ask<K extends MonitorQuery['kind']>(
    host: string,
    query: MonitorQuery & { readonly kind: K },
  ): Promise<MonitorResults[K]> {
    if ((this.#open.get(host) ?? 0) >= MAX_QUERIES_PER_HOST)
      throw new BelayError(
        'TooManyRequests',
        `host ${host} is busy with other requests for logs and samples`,
      );
    this.#count(host, 1);
    let result: unknown;
    try {
      result = await this.#agents.monitor?.(host, query);
    } finally {
      this.#count(host, -1);
    }
    if (result != null) return decode<MonitorResults[K]>(monitorResults[query.kind], result, 'result');
    throw permanent('Unsupported', `the agent on ${host} does not answer the query ${query.kind}`);
  }

  #count(host: string, change: number): void {
    const open = (this.#open.get(host) ?? 0) + change;
    if (open === 0) this.#open.delete(host);
    else this.#open.set(host, open);
  }
}
