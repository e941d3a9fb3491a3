/** Sends monitoring queries to agents, without crowding out the reconciler's requests. */

import { BelayError, permanent } from '../../base/error.ts';
import type { Agents } from '../../channel/agents.ts';
import { decode } from '../../channel/wire.ts';
import { type Feature, lacks, limitation } from '../../protocol/features.ts';
import { type MonitorQuery, type MonitorResults, monitorResults } from '../../protocol/monitor.ts';

const MAX_QUERIES_PER_HOST = 16;

/** The feature that a query needs. */
const NEEDS: Readonly<Record<MonitorQuery['kind'], Feature>> = {
  clock: 'clock',
  latest: 'monitor',
  samples: 'monitor',
  peaks: 'history',
  sizes: 'metricDetails',
  diskUsage: 'history',
  collectionFiles: 'partialSnapshots',
  swapRisks: 'atomicSwaps',
  copySpace: 'copyGuard',
  collectionSpace: 'compaction',
  log: 'monitor',
  logRange: 'queries',
  databases: 'queries',
  collections: 'collectionNames',
  slowQueries: 'queries',
  indexEstimates: 'indexAdvice',
  indexes: 'queries',
  shardKeys: 'queries',
  collations: 'collations',
  drain: 'shardRemoval',
  currentOps: 'queries',
  killOp: 'queries',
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
    const feature = NEEDS[query.kind];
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
      limitation(host, feature),
      'upgrade Belay on that host; its members keep running',
    );
  }

  #count(host: string, change: number): void {
    const open = (this.#open.get(host) ?? 0) + change;
    if (open === 0) this.#open.delete(host);
    else this.#open.set(host, open);
  }
}
