/** Sends monitoring queries to agents, without crowding out the reconciler's requests. */
import { asBelayError, BelayError } from '../base/error.ts';
import type { Agents } from '../channel/agents.ts';
import { type MonitorQuery, type MonitorResults, monitorResults } from '../channel/monitor.ts';
import { decode } from '../channel/wire.ts';

const MAX_QUERIES_PER_HOST = 16;

const FEATURES: Readonly<Record<MonitorQuery['kind'], string>> = {
  latest: 'logs and samples',
  samples: 'logs and samples',
  log: 'logs and samples',
  logRange: 'logs by time',
  databases: 'database names',
  slowQueries: 'slow queries',
  indexes: 'index statistics',
  shardKeys: 'index statistics',
  currentOps: 'current operations',
  killOp: 'current operations',
};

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
    } catch (failure) {
      // An older agent refuses the method with ProtocolError.
      if (asBelayError(failure).code !== 'ProtocolError') throw failure;
    } finally {
      this.#count(host, -1);
    }
    if (result != null) return decode<MonitorResults[K]>(monitorResults[query.kind], result, 'result');
    throw new BelayError(
      'Unsupported',
      `the agent of host ${host} is too old to serve ${FEATURES[query.kind]}`,
      {
        retry: 'never',
        fix: 'upgrade Belay on that host; its members keep running',
      },
    );
  }

  #count(host: string, change: number): void {
    const open = (this.#open.get(host) ?? 0) + change;
    if (open === 0) this.#open.delete(host);
    else this.#open.set(host, open);
  }
}
