import 'uplot/dist/uPlot.min.css';
import { useComputedColorScheme } from '@mantine/core';
import { useElementSize } from '@mantine/hooks';
import { type ReactNode, useEffect, useEffectEvent, useState } from 'react';
import uPlot from 'uplot';
import type { MetricHistory } from '../../api/history.ts';
import { DAY, GIB, MINUTE, type Millis } from '../../base/units.ts';
import type { Metric } from '../../protocol/peaks.ts';
import { utc } from '../ui/format.ts';
import type { Mark } from './Marks.tsx';

const TITLES: Readonly<Record<Metric, string>> = {
  operationsPerSecond: 'Operations per second',
  connections: 'Connections',
  readLatencyMillis: 'Read latency (ms)',
  writeLatencyMillis: 'Write latency (ms)',
  cpuPercent: 'CPU (% of one core)',
  memoryBytes: 'Memory (GiB)',
  cachePercent: 'WiredTiger cache used (%)',
  lagSeconds: 'Replication lag (s)',
  diskFreeBytes: 'Free disk space (GiB)',
};

const COLORS = ['#5c7cfa', '#12b886', '#f08c00', '#cc5de8', '#15aabf', '#f06595', '#82c91e'];
const TICKS = [1, 2, 5, 10, 15, 30, 60, 120, 240, 360, 720, 1440, 2880, 7200, 14_400].map(
  (minutes) => minutes * MINUTE,
);
const LEAST_RANGE: Millis = 5 * MINUTE;
const compact = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 }).format;
const tickLabel = (time: Millis): string =>
  time % DAY === 0 ? utc(time).slice(5, 10) : utc(time).slice(11, 16);

interface Props {
  readonly metric: Metric;
  readonly history: MetricHistory;
  /** The axis starts no earlier, so that the curves of a new database are not squeezed. */
  readonly firstAt: Millis;
  readonly marks: readonly Mark[];
  readonly onZoom: (since: Millis, until: Millis) => void;
}

export function Chart({ metric, history, firstAt, marks, onZoom }: Props): ReactNode {
  const { ref, width } = useElementSize();
  const [target, setTarget] = useState<HTMLDivElement | null>(null);
  const dark = useComputedColorScheme() === 'dark';
  const zoom = useEffectEvent(onZoom);
  useEffect(() => {
    if (width === 0 || target === null) return;
    const { start, stepMillis, members } = history;
    const unit = metric.endsWith('Bytes') ? GIB : 1;
    const curves = members.map(({ values }) => values[metric].map((value) => value && value / unit));
    const times = curves[0]?.map((_, i) => start + i * stepMillis) ?? [];
    const end = start + times.length * stepMillis;
    const axis = {
      stroke: dark ? '#a0a8ba' : '#596174',
      ticks: { show: false },
      grid: { stroke: dark ? '#2c3242' : '#eceef3', width: 1 },
    };
    const plot = new uPlot(
      {
        width,
        height: 150,
        cursor: {
          y: false,
          drag: { setScale: false, dist: 5 },
          sync: { key: 'database', filters: { pub: (type) => type === 'mousemove' } },
        },
        scales: {
          x: { time: false, range: [Math.max(start, Math.min(firstAt, end - LEAST_RANGE)), end] },
          y: { range: (_plot, _min, max) => [0, max * 1.15 || 1] },
        },
        axes: [
          { ...axis, size: 26, space: 60, incrs: TICKS, values: (_plot, ticks) => ticks.map(tickLabel) },
          { ...axis, size: 46, space: 20, values: (_plot, ticks) => ticks.map(compact) },
        ],
        series: [
          { label: 'UTC', value: (_plot, time) => (time === null ? 'latest' : utc(time).slice(5)) },
          ...members.map(({ name }, i) => seriesOf(name, curves[i] ?? [], COLORS[i % COLORS.length])),
        ],
        hooks: {
          ready: [(self) => self.over.append(...marks.map((mark) => markElement(self, mark)))],
          setSelect: [
            (self) => {
              const { left, width: selected } = self.select;
              if (selected > 0) zoom(self.posToVal(left, 'x'), self.posToVal(left + selected, 'x'));
            },
          ],
        },
      },
      [times, ...curves],
      target,
    );
    return () => plot.destroy();
  }, [target, width, dark, metric, history, firstAt, marks]);
  return (
    <div ref={ref}>
      <h3>{TITLES[metric]}</h3>
      <div ref={setTarget} />
    </div>
  );
}

function seriesOf(
  label: string,
  values: readonly (number | null)[],
  stroke: string | undefined,
): uPlot.Series {
  // A value between two gaps has no line.
  const isolated = values.flatMap((value, i) =>
    value !== null && values[i - 1] == null && values[i + 1] == null ? i : [],
  );
  return {
    label,
    stroke,
    width: 1.5,
    points: { show: false, size: 4, fill: stroke, filter: () => isolated },
    value: (_plot, hovered, _series, index) => {
      // The last interval may have no sample yet.
      const value = index === null ? (values.at(-1) ?? values.at(-2)) : hovered;
      return value == null ? '–' : compact(value);
    },
  };
}

function markElement(plot: uPlot, { kind, since, until, text, shaded = false }: Mark): HTMLElement {
  const { min = 0, max = 0 } = plot.scales['x'] ?? {};
  const position = (time: Millis): number => plot.valToPos(Math.min(max, Math.max(min, time)), 'x');
  const element = document.createElement('div');
  element.className = `chart-${kind}`;
  element.classList.toggle('chart-shaded', shaded);
  element.title = `${utc(since)} ${text}`;
  element.style.left = `${position(since)}px`;
  element.style.width = `${position(until) - position(since)}px`;
  return element;
}
