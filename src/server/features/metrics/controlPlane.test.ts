import { expect, test } from 'vitest';
import { countStep, newMetrics } from '../../../engine/metrics.ts';
import { makeMetrics } from './controlPlane.ts';

test('counters and histograms in seconds are exported beside the released gauges', async () => {
  const metrics = newMetrics();
  const { text, counted } = makeMetrics({
    engine: { metrics, informer: { all: () => [] }, leases: { renewals: 0, partitions: [true, false] } },
    clock: { skew: -1500 },
    agents: { hosts: () => [] },
    store: { writes: 7, metricWrites: 2 },
  } as never);
  countStep(metrics, 'reconfig', 1500);
  counted('GET', '/readyz', 200, 20);
  // A scrape must not change the values.
  await text();
  const lines = (await text()).split('\n');
  for (const line of [
    '# TYPE belay_store_writes_total counter',
    'belay_store_writes_total 7',
    'belay_store_history_writes_total 2',
    'belay_hosts 0',
    'belay_lease_held{partition="0"} 1',
    'belay_lease_held{partition="1"} 0',
    'belay_store_clock_skew_seconds -1.5',
    'belay_clusters{phase="Ready"} 0',
    'belay_engine_effects_total{outcome="failed"} 0',
    'belay_engine_steps_total{step="reconfig"} 1',
    'belay_engine_step_duration_seconds_sum{step="reconfig"} 1.5',
    'belay_api_request_duration_seconds_sum{method="GET",route="/readyz"} 0.02',
  ])
    expect(lines).toContain(line);
});
