import { Group, NativeSelect } from '@mantine/core';
import { type ReactNode, useMemo, useState } from 'react';
import { useSearchParams } from 'wouter';
import { groupOf, type MetricHistory } from '../../api/history.ts';
import { formatLimit, HOUR, MINUTE, type Millis } from '../../base/units.ts';
import { at, useGet } from '../api/client.ts';
import type { DatabaseProps } from '../database/rights.ts';
import { utc } from '../ui/format.ts';
import { Card, Empty, Loaded, Notice } from '../ui/parts.tsx';
import { Chart, type Timeline } from './Chart.tsx';
import { chartsOf, hasValues, primaryPeriods } from './charts.ts';
import { type Mark, MarkList, useMarks } from './Marks.tsx';

const LEAST_RANGE: Millis = 5 * MINUTE;
const RANGES = [
  { value: '1', label: 'Last hour' },
  { value: '6', label: 'Last 6 hours' },
  { value: '24', label: 'Last 24 hours' },
  { value: '48', label: 'Last 48 hours' },
  { value: '168', label: 'Last 7 days' },
  { value: '840', label: 'Last 35 days' },
];

/** The URL has the range, as `hours` or as `since` and `until`, and the `group` of members. */
export function Metrics({ database }: DatabaseProps): ReactNode {
  const [params, setParams] = useSearchParams();
  const [since, until] = ['since', 'until'].map((name) => Number(params.get(name)?.match(/^\d{1,13}$/)?.[0]));
  const fixed = since && until ? { since, until } : null;
  const hours = Number(RANGES.find(({ value }) => value === params.get('hours'))?.value ?? 1);
  const groups = [...new Set(database.status?.members?.map(groupOf))];
  const group =
    groups.find((name) => name === params.get('group')) ??
    database.status?.replicaSets?.find(({ role }) => role !== 'config')?.name;
  const setRange = (range: Record<string, string>): void =>
    setParams({ ...range, ...(params.has('group') && group && { group }) });
  const query = useGet(
    'GET namespaces/{ns}/mongodb/{name}/metric-history',
    { ...at(database.metadata), query: { group, ...(fixed ?? { hours }) } },
    15_000,
  );
  const marks = useMarks(database.metadata, fixed?.since ?? Date.now() - hours * HOUR, fixed?.until);
  const zoom = (from: number, to: number): void =>
    setRange({ since: String(Math.floor(from)), until: String(Math.ceil(to)) });
  const firstAt =
    fixed === null && hours === 1 ? Date.parse(database.metadata.creationTimestamp ?? '') || 0 : 0;
  const custom = fixed && {
    value: '',
    label: `${utc(fixed.since).slice(5, 16)} to ${utc(fixed.until).slice(5, 16)}`,
  };
  return (
    <section className="stack" aria-label="Metrics">
      <Group gap="xs">
        {groups.length > 1 && (
          <NativeSelect
            aria-label="Members to chart"
            data={groups}
            value={group}
            onChange={(event) => setParams({ ...Object.fromEntries(params), group: event.target.value })}
          />
        )}
        <NativeSelect
          aria-label="Range"
          data={custom ? [custom, ...RANGES] : RANGES}
          value={custom?.value ?? hours}
          onChange={(event) => setRange({ hours: event.target.value })}
        />
        {query.data && (
          <span className="muted small">
            Each point is the worst value in {formatLimit(query.data.stepMillis)}. Drag across a chart to
            zoom.
            {!query.data.recording && ' Metric history is turned off, so only the last hour is available.'}
          </span>
        )}
      </Group>
      <Loaded query={query}>
        {(history) => (
          <>
            <MissingMembers database={database} history={history} />
            <MarkList marks={marks} />
            <Charts history={history} marks={marks} firstAt={firstAt} onZoom={zoom} />
          </>
        )}
      </Loaded>
    </section>
  );
}

/** Explains the curves that end early. */
function MissingMembers({ database, history }: DatabaseProps & { history: MetricHistory }): ReactNode {
  const missing = history.members.flatMap(({ name, values, error }) => {
    const status = database.status?.members?.find((member) => member.name === name);
    // The last interval may have no sample yet.
    const hasEnded = values.connections.slice(-2).every((value) => value === null);
    const cause = error ?? (hasEnded && status?.health === 'unhealthy' && 'the member does not answer');
    return cause ? <div key={name}>{`${name}: ${cause}`}</div> : [];
  });
  return (
    missing.length > 0 && (
      <Notice tone="warn" title="Some members have no current values">
        {missing}
      </Notice>
    )
  );
}

interface ChartsProps {
  readonly history: MetricHistory;
  readonly marks: readonly Mark[];
  /** The axis starts no earlier, so that the curves of a new database are not squeezed. */
  readonly firstAt: Millis;
  readonly onZoom: (since: Millis, until: Millis) => void;
}

function Charts({ history, marks, firstAt, onZoom }: ChartsProps): ReactNode {
  const timeline = useMemo((): Timeline => {
    const { start, stepMillis, members } = history;
    const times = members[0]?.values.connections.map((_, i) => start + i * stepMillis) ?? [];
    const end = start + times.length * stepMillis;
    const since = Math.max(start, Math.min(firstAt, end - LEAST_RANGE));
    return { times, range: [since, end], primaries: primaryPeriods(history), marks };
  }, [history, marks, firstAt]);
  const [chosen, setChosen] = useState<string>();
  const names = history.members.map(({ name }) => name);
  const member = names.find((name) => name === chosen) ?? timeline.primaries.at(-1)?.names[0];
  const sections = useMemo(() => Object.entries(chartsOf(history, member)), [history, member]);
  const all = sections.flatMap(([, charts]) => charts);
  if (!all.some(hasValues))
    return (
      <div className="card">
        <Empty title="No samples in this range">Charts appear half a minute after a member starts.</Empty>
      </div>
    );
  // A chart stays while its member is chosen, so that another one can be chosen.
  const shown = all.filter((chart) => hasValues(chart) || (chart.member && chosen));
  const absent = all.filter((chart) => !shown.includes(chart)).map(({ title }) => title);
  return (
    <>
      {sections
        .map(([title, charts]) => ({ title, charts: charts.filter((chart) => shown.includes(chart)) }))
        .filter(({ charts }) => charts.length > 0)
        .map(({ title, charts }) => (
          <Card key={title} title={title}>
            <div className="charts">
              {charts.map((chart) => (
                <Chart
                  key={chart.title}
                  chart={chart}
                  timeline={timeline}
                  onZoom={onZoom}
                  actions={
                    chart.member &&
                    names.length > 1 && (
                      <NativeSelect
                        size="xs"
                        flex="none"
                        aria-label="Member"
                        data={names}
                        value={chart.member}
                        onChange={(event) => setChosen(event.target.value)}
                      />
                    )
                  }
                />
              ))}
            </div>
          </Card>
        ))}
      {absent.length > 0 && (
        <p className="muted small">
          No values in this range: {absent.join(', ')}. Routers have no data of their own, and agents up to
          0.4.0 measure fewer metrics.
        </p>
      )}
    </>
  );
}
