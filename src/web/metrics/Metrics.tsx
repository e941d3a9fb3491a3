import { Group, NativeSelect } from '@mantine/core';
import { type ReactNode, useState } from 'react';
import { useSearchParams } from 'wouter';
import { groupOf } from '../../api/history.ts';
import { formatLimit, HOUR } from '../../base/units.ts';
import { METRICS } from '../../protocol/peaks.ts';
import { at, useGet } from '../api/client.ts';
import type { DatabaseProps } from '../database/rights.ts';
import { utc } from '../ui/format.ts';
import { Card, Empty, Loaded } from '../ui/parts.tsx';
import { Chart } from './Chart.tsx';
import { MarkList, useMarks } from './Marks.tsx';

const RANGES = [
  { value: '1', label: 'Last hour' },
  { value: '6', label: 'Last 6 hours' },
  { value: '24', label: 'Last 24 hours' },
  { value: '48', label: 'Last 48 hours' },
  { value: '168', label: 'Last 7 days' },
  { value: '840', label: 'Last 35 days' },
];

/** The range is in the URL, as `hours` or as `since` and `until`. */
export function Metrics({ database }: DatabaseProps): ReactNode {
  const [params, setParams] = useSearchParams();
  const [since, until] = ['since', 'until'].map((name) => Number(params.get(name)?.match(/^\d{1,13}$/)?.[0]));
  const fixed = since && until ? { since, until } : null;
  const hours = Number(RANGES.find(({ value }) => value === params.get('hours'))?.value ?? 1);
  const groups = [...new Set(database.status?.members?.map(groupOf))];
  const [chosen, setChosen] = useState<string>();
  const group = chosen ?? database.status?.replicaSets?.find(({ role }) => role !== 'config')?.name;
  const query = useGet(
    'GET namespaces/{ns}/mongodb/{name}/metric-history',
    { ...at(database.metadata), query: { group, ...(fixed ?? { hours }) } },
    15_000,
  );
  const marks = useMarks(database.metadata, fixed?.since ?? Date.now() - hours * HOUR, fixed?.until);
  const zoom = (from: number, to: number): void =>
    setParams({ since: String(Math.floor(from)), until: String(Math.ceil(to)) });
  const firstAt =
    fixed === null && hours === 1 ? Date.parse(database.metadata.creationTimestamp ?? '') || 0 : 0;
  const custom = fixed && {
    value: '',
    label: `${utc(fixed.since).slice(5, 16)} to ${utc(fixed.until).slice(5, 16)}`,
  };
  return (
    <Card
      title="Metrics"
      actions={
        <Group gap="xs">
          {groups.length > 1 && (
            <NativeSelect
              size="xs"
              aria-label="Members to chart"
              data={groups}
              value={group}
              onChange={(event) => setChosen(event.target.value)}
            />
          )}
          <NativeSelect
            size="xs"
            aria-label="Range"
            data={custom ? [custom, ...RANGES] : RANGES}
            value={custom?.value ?? hours}
            onChange={(event) => setParams({ hours: event.target.value })}
          />
        </Group>
      }
    >
      <Loaded query={query}>
        {(history) => (
          <>
            <p className="muted small">
              Each point is the worst value in {formatLimit(history.stepMillis)}. Drag across a chart to zoom.
              {!history.recording && ' Metric history is turned off, so only the last hour is available.'}
            </p>
            {history.members.some(({ values }) =>
              METRICS.some((metric) => values[metric].some((value) => value !== null)),
            ) ? (
              <div className="charts">
                {METRICS.map((metric) => (
                  <Chart
                    key={metric}
                    metric={metric}
                    history={history}
                    firstAt={firstAt}
                    marks={marks}
                    onZoom={zoom}
                  />
                ))}
              </div>
            ) : (
              <Empty title="No samples in this range">
                Charts appear half a minute after a member starts.
              </Empty>
            )}
            <MarkList marks={marks} />
            {history.members.map(
              ({ name, error }) =>
                error && (
                  <div key={name} className="muted small">
                    {name}: {error}
                  </div>
                ),
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}
