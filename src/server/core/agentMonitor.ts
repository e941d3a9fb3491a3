/** Sends monitoring queries to agents, without crowding out the reconciler's requests. */

import { BelayError, permanent } from '../../base/error.ts';
import type { Agents } from '../../channel/agents.ts';
import { decode } from '../../channel/wire.ts';
import { type Feature, lacks } from '../../protocol/features.ts';
import { type MonitorQuery, type MonitorResults, monitorResults } from '../../protocol/monitor.ts';

const MAX_QUERIES_PER_HOST = 16;

/** The feature that a query needs, and its subject. */
const NEEDS: Readonly<Record<MonitorQuery['kind'], readonly [Feature, string]>> = {
  clock: ['clock', 'its time'],
  latest: ['monitor', 'logs and samples'],
  samples: ['monitor', 'logs and samples'],
  peaks: ['history', 'metric history'],
  sizes: ['metricDetails', 'the sizes of databases'],
  diskUsage: ['history', 'disk usage'],
  collectionFiles: ['partialSnapshots', 'the sizes of collections'],
  log: ['monitor', 'logs and samples'],
  logRange: ['queries', 'logs by time'],
  databases: ['queries', 'database names'],
  slowQueries: ['queries', 'slow queries'],
  indexEstimates: ['indexAdvice', 'index suggestions'],
  indexes: ['queries', 'index statistics'],
  shardKeys: ['queries', 'index statistics'],
  collations: ['collations', 'collations'],
  drain: ['shardRemoval', 'the contents of shards'],
  currentOps: ['queries', 'current operations'],
  killOp: ['queries', 'current operations'],
};

export class AgentMonitor {
  readonly #agents: Pick<Agents, 'host' | 'monitor'>;
  readonly #open = new Map<string, number>();

  constructor(agents: Pick<Agents, 'host' | 'monitor'>) {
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
    const [feature, subject] = NEEDS[query.kind];
    this.#count(host, 1);
    let result: unknown;
    try {
      if (!lacks(this.#agents.host(host)?.facts, feature)) result = await this.#agents.monitor?.(host, query);
    } finally {
      this.#count(host, -1);
    }
    if (result != null) return decode<MonitorResults[K]>(monitorResults[query.kind], result, 'result');
    throw permanent(
      'Unsupported',
      `the agent of host ${host} is too old to serve ${subject}`,
      'upgrade Belay on that host; its members keep running',
    );
  }

  #count(host: string, change: number): void {
    const open = (this.#open.get(host) ?? 0) + change;
    if (open === 0) this.#open.delete(host);
    else this.#open.set(host, open);
  }
}
