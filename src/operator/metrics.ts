/** The operator's Prometheus metrics. */
import { Counter, collectDefaultMetrics, Gauge, Histogram, Registry } from 'prom-client';
import { textAt } from '../model/schema/paths.ts';
import type { Context } from './controllers/reader.ts';

export interface Metrics {
  readonly registry: Registry;
  readonly reconciles: Histogram<'kind' | 'result'>;
  readonly admissions: Counter<'webhook' | 'allowed'>;
}

export function createMetrics({ cache, election }: Context): Metrics {
  const registry = new Registry();
  const registers = [registry];
  collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: 200 });
  new Gauge({
    name: 'belay_operator_leader',
    help: '1 if this replica holds the Lease.',
    registers,
    collect() {
      this.set(Number(election.isLeader));
    },
  });
  new Gauge({
    name: 'belay_operator_resources',
    help: 'Custom resources by kind and phase.',
    labelNames: ['kind', 'phase'],
    registers,
    collect() {
      this.reset();
      for (const { apiVersion, kind, status } of cache.all()) {
        const phase = textAt(status, 'phase');
        if (apiVersion !== 'v1' && phase !== undefined) this.inc({ kind, phase });
      }
    },
  });
  return {
    registry,
    reconciles: new Histogram({
      name: 'belay_operator_reconcile_duration_seconds',
      help: 'Duration of reconciles by kind and result.',
      labelNames: ['kind', 'result'],
      registers,
    }),
    admissions: new Counter({
      name: 'belay_operator_admissions_total',
      help: 'Admission reviews by webhook and verdict.',
      labelNames: ['webhook', 'allowed'],
      registers,
    }),
  };
}
