import 'uplot/dist/uPlot.min.css';
import { NativeSelect, useComputedColorScheme } from '@mantine/core';
import { useElementSize } from '@mantine/hooks';
import { type ReactNode, useEffect, useMemo, useState } from 'react';
import uPlot from 'uplot';
import type { Samples } from '../../api/queries.ts';
import { GIB } from '../../base/units.ts';
import { at, useGet } from '../api/client.ts';
import { utc } from '../ui/format.ts';
import { Card, Empty, Loaded } from '../ui/parts.tsx';
import type { DatabaseProps } from './rights.ts';

type Series = Samples['members'][number];
type Sample = Series['samples'][number];

interface Metric {
  readonly title: string;
  readonly value: (sample: Sample) => number | null;
}

const scaled =
  (field: keyof Sample, unit = 1): Metric['value'] =>
  (sample) => {
    const value = sample[field];
    return value == null ? null : value / unit;
  };

const METRICS: readonly Metric[] = [
  { title: 'Operations per second', value: scaled('operationsPerSecond') },
  { title: 'Connections', value: scaled('connections') },
  { title: 'Read latency (ms)', value: scaled('readLatencyMillis') },
  { title: 'Write latency (ms)', value: scaled('writeLatencyMillis') },
  { title: 'CPU (% of one core)', value: scaled('cpuPercent') },
  { title: 'Memory (GiB)', value: scaled('memoryBytes', GIB) },
  {
    title: 'WiredTiger cache used (%)',
    value: ({ cacheBytes, cacheLimitBytes }) =>
      cacheBytes && cacheLimitBytes ? (100 * cacheBytes) / cacheLimitBytes : null,
  },
  { title: 'Replication lag (s)', value: scaled('lagSeconds') },
  { title: 'Free disk space (GiB)', value: scaled('diskFreeBytes', GIB) },
];

const COLORS = ['#5c7cfa', '#12b886', '#f08c00', '#cc5de8', '#15aabf', '#f06595', '#82c91e'];
const MAX_POINTS = 240;
const compact = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 }).format;

export function Charts({ database }: DatabaseProps): ReactNode {
  const query = useGet('GET namespaces/{ns}/mongodb/{name}/samples', at(database.metadata), 15_000);
  const groups = Map.groupBy(database.status?.members ?? [], ({ role, replicaSet = '' }) =>
    role === 'router' ? 'Routers' : replicaSet,
  );
  const [chosen, setChosen] = useState<string>();
  const group = chosen ?? database.status?.replicaSets?.find(({ role }) => role !== 'config')?.name ?? '';
  const names =
    groups
      .get(group)
      ?.map(({ name }) => name)
      .join() ?? '';
  const series = useMemo(
    () => query.data?.members.filter(({ name }) => names.split(',').includes(name)) ?? [],
    [query.data, names],
  );
  return (
    <Card
      title="Recent metrics"
      actions={
        groups.size > 1 && (
          <NativeSelect
            size="xs"
            aria-label="Members to chart"
            data={[...groups.keys()]}
            value={group}
            onChange={(event) => setChosen(event.target.value)}
          />
        )
      }
    >
      <Loaded query={query}>
        {({ intervalMillis }) =>
          series.some(({ samples }) => samples.length > 1) ? (
            <div className="charts">
              {METRICS.map((metric) => (
                <Chart key={metric.title} metric={metric} series={series} interval={intervalMillis} />
              ))}
            </div>
          ) : (
            <Empty title="No samples yet">Charts appear half a minute after a member starts.</Empty>
          )
        }
      </Loaded>
      {series.map(
        ({ name, error }) =>
          error && (
            <div key={name} className="muted small">
              {name}: {error}
            </div>
          ),
      )}
    </Card>
  );
}

/** Groups samples by interval. Null is drawn as a gap; undefined, an interval that a late sample skipped, is not. */
function align(series: readonly Series[], { value }: Metric, interval: number): uPlot.AlignedData {
  const values = series.map(
    ({ samples }) => new Map(samples.map((sample) => [Math.floor(sample.at / interval), value(sample)])),
  );
  const known = values.flatMap((each) => [...each.keys()]);
  const last = Math.max(...known);
  const length = Math.min(MAX_POINTS, Math.max(20, last - Math.min(...known) + 1));
  const slots = Array.from({ length }, (_, i) => last - length + 1 + i);
  return [
    slots.map((slot) => (slot * interval) / 1000),
    ...values.map((each) =>
      slots.map((slot) => (each.has(slot) || each.has(slot + 1) ? each.get(slot) : null)),
    ),
  ];
}

function Chart({
  metric,
  series,
  interval,
}: {
  metric: Metric;
  series: readonly Series[];
  interval: number;
}): ReactNode {
  const { ref, width } = useElementSize();
  const [target, setTarget] = useState<HTMLDivElement | null>(null);
  const dark = useComputedColorScheme() === 'dark';
  useEffect(() => {
    if (width === 0 || target === null) return;
    const data = align(series, metric, interval);
    const axis = {
      stroke: dark ? '#a0a8ba' : '#596174',
      ticks: { show: false },
      grid: { stroke: dark ? '#2c3242' : '#eceef3', width: 1 },
    };
    const plot = new uPlot(
      {
        width,
        height: 150,
        cursor: { y: false, sync: { key: 'database' } },
        scales: { y: { range: (_plot, _min, max) => [0, Math.max(1, max * 1.15)] } },
        axes: [
          {
            ...axis,
            size: 26,
            space: 60,
            incrs: [60, 120, 300, 600, 900, 1800],
            values: (_plot, times) => times.map((time) => utc(time * 1000).slice(11, 16)),
          },
          { ...axis, size: 40, values: (_plot, ticks) => ticks.map(compact) },
        ],
        series: [
          { label: 'UTC', value: (_plot, time) => (time === null ? 'latest' : utc(time * 1000).slice(11)) },
          ...series.map(
            ({ name, samples }, i): uPlot.Series => ({
              label: name,
              stroke: COLORS[i % COLORS.length],
              width: 2,
              points: { size: 3 },
              value: (_plot, hovered, _series, index) => {
                const latest = samples.at(-1);
                const value = index === null ? latest && metric.value(latest) : hovered;
                return value == null ? '–' : compact(value);
              },
            }),
          ),
        ],
      },
      data,
      target,
    );
    return () => plot.destroy();
  }, [target, width, dark, metric, series, interval]);
  return (
    <div ref={ref}>
      <h3>{metric.title}</h3>
      <div ref={setTarget} />
    </div>
  );
}
