/** Prometheus metrics of the engine, the agents, the API and the process. */

import { Counter, collectDefaultMetrics, Gauge, Histogram, Registry } from 'prom-client';
import { type Millis, SECOND } from '../../../base/units.ts';
import type { Agents } from '../../../channel/agents.ts';
import type { Engine } from '../../../engine/engine.ts';
import type { Store } from '../../../engine/store.ts';
import { PHASES } from '../../../model/index.ts';
import type { MetricStore } from '../../../store/sql-metrics.ts';
import { openStreams } from '../resources/eventStream.ts';

export interface Metrics {
  readonly text: () => Promise<string>;
  /** Records a completed API request. */
  readonly counted: (method: string, route: string, status: number, millis: Millis) => void;
}

/** In seconds: from a cached reconcile to a slow step. */
const BUCKETS = [0.001, 0.005, 0.025, 0.1, 0.5, 2.5, 10, 60];

/** Returns one value, or one per label value. Called on each scrape. */
type Read = () => number | Iterable<readonly [string, number]>;

export function makeMetrics(parts: {
  readonly engine: Pick<Engine, 'metrics' | 'leases'> & {
    readonly informer: Pick<Engine['informer'], 'all'>;
  };
  readonly clock: { readonly skew: Millis };
  readonly agents: Agents;
  readonly store: Store & MetricStore;
}): Metrics {
  const { engine, agents, store } = parts;
  const registry = new Registry();
  const registers = [registry];
  // Finer event loop sampling would dominate the CPU use of an idle control plane.
  collectDefaultMetrics({ register: registry, prefix: 'belay_', eventLoopMonitoringPrecision: 100 });
  const collected = (name: string, help: string, read: Read, label = '') => ({
    name,
    help,
    registers,
    labelNames: label === '' ? [] : [label],
    collect(this: Counter | Gauge): void {
      this.reset();
      const values = read();
      if (typeof values === 'number') this.inc(values);
      else for (const [key, value] of values) this.inc({ [label]: key }, value);
    },
  });
  const gauge = (...args: Parameters<typeof collected>): Gauge => new Gauge(collected(...args));
  const counter = (name: string, help: string, read: Read, label?: string): Counter =>
    new Counter(collected(`${name}_total`, help, read, label));
  const histogram = (name: string, help: string, ...labelNames: string[]): Histogram =>
    new Histogram({ name, help, labelNames, buckets: BUCKETS, registers });

  const { metrics } = engine;
  counter('belay_engine_passes', 'Reconciles', () => metrics.passes);
  counter('belay_engine_pass_failures', 'Failed reconciles', () => metrics.passFailures);
  counter('belay_engine_pass_writes', 'Store writes by reconciles', () => metrics.passWrites);
  counter('belay_engine_effects', 'Steps by outcome', () => Object.entries(metrics.effects), 'outcome');
  counter('belay_engine_refusals', 'Guard refusals by reason', () => metrics.refusals, 'reason');
  counter('belay_engine_waits', 'Waits and blocks by reason', () => metrics.waits, 'reason');
  counter('belay_engine_steps', 'Steps by kind', () => metrics.steps, 'step');
  counter('belay_store_writes', 'Write transactions', () => store.writes);
  counter('belay_store_history_writes', 'Write transactions of metric history', () => store.metricWrites);
  counter('belay_lease_renewals', 'Lease renewals', () => engine.leases.renewals);
  gauge('belay_engine_converged', 'Converged databases', () => metrics.converged);
  gauge('belay_clusters', 'Databases by phase', () => phases(engine.informer), 'phase');
  gauge('belay_hosts', 'Hosts seen since start', () => agents.hosts().length);
  gauge('belay_hosts_connected', 'Connected hosts', () => agents.hosts().filter((h) => h.connected).length);
  const { leases } = engine;
  gauge(
    'belay_lease_held',
    '1 if this control plane holds the lease',
    () => leases.partitions.map((held, partition) => [String(partition), Number(held)] as const),
    'partition',
  );
  gauge('belay_control_planes', 'Running control planes', () => leases.last?.peers.length ?? 0);
  gauge('belay_control_plane_isolated', '1 if another control plane reaches over twice as many agents', () =>
    Number(leases.isolated),
  );
  gauge('belay_store_writable', '1 if the last heartbeat was stored', () => Number(leases.failure === null));
  gauge('belay_store_rolled_back', '1 until belay state adopt', () => Number(leases.rolledBack));
  gauge('belay_store_clock_skew_seconds', "Local time minus PostgreSQL's", () => parts.clock.skew / SECOND);
  gauge('belay_api_streams', 'Open watches', openStreams);

  const reconcileTime = histogram('belay_engine_pass_duration_seconds', 'Reconcile duration');
  const stepTime = histogram('belay_engine_step_duration_seconds', 'Step duration', 'step');
  const requestTime = histogram('belay_api_request_duration_seconds', 'API latency', 'method', 'route');
  metrics.observer = {
    reconcile: (millis) => reconcileTime.observe(millis / SECOND),
    step: (step, millis) => stepTime.observe({ step }, millis / SECOND),
  };
  const requests = new Counter({
    name: 'belay_api_requests_total',
    help: 'API requests',
    labelNames: ['method', 'route', 'status'],
    registers,
  });
  return {
    text: () => registry.metrics(),
    counted: (method, route, status, millis) => {
      requests.inc({ method, route, status: String(status) });
      requestTime.observe({ method, route }, millis / SECOND);
    },
  };
}

/** Includes empty phases, so that alerts always have a series. */
function phases(informer: Pick<Engine['informer'], 'all'>): Map<string, number> {
  const counts = new Map<string, number>(PHASES.map((phase) => [phase, 0]));
  for (const { status } of informer.all('MongoDB')) {
    const phase = (status as { readonly phase?: string } | null)?.phase ?? 'Pending';
    counts.set(phase, (counts.get(phase) ?? 0) + 1);
  }
  return counts;
}
