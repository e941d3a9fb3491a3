/** The incidents and changes that the charts mark. */
import { type ReactNode, useMemo, useState } from 'react';
import { Link } from 'wouter';
import { HOUR, MINUTE, type Millis } from '../../base/units.ts';
import { floorTo } from '../../protocol/peaks.ts';
import { at, useGet } from '../api/client.ts';
import type { ObjectName } from '../api/types.ts';
import { utc } from '../ui/format.ts';
import { Pill, Table } from '../ui/parts.tsx';

export interface Mark {
  readonly kind: 'incident' | 'change';
  readonly since: Millis;
  readonly until: Millis;
  /** One or two words for the chart. */
  readonly label: string;
  readonly text: string;
  readonly href?: string;
  /** Only for availability. Other incidents can last for days. */
  readonly shaded?: boolean;
}

/** The labels of events, by their reason. */
const CHANGES: Readonly<Record<string, string>> = {
  SpecChanged: 'Spec change',
  OperationStarted: 'Operation',
  PrimaryElected: 'Election',
  Replaced: 'Replacement',
  Restoring: 'Restore',
};
const OPEN = Number.POSITIVE_INFINITY;
const iso = (time: Millis): string => new Date(time).toISOString();

/** Newest first. A moving start is rounded, so that it does not cause a request with every render. */
export function useMarks(database: ObjectName, start: Millis, until?: Millis): readonly Mark[] {
  const since = floorTo(start, MINUTE);
  const range = { since: iso(floorTo(since, HOUR)), until: until ? iso(until) : undefined, limit: 1000 };
  const { data: events } = useGet(
    'GET namespaces/{ns}/mongodb/{name}/events',
    { ...at(database), query: range },
    15_000,
  );
  const { data: incidents } = useGet(
    'GET namespaces/{ns}/incidents',
    { params: { ns: database.namespace }, query: { ...range, database: database.name } },
    15_000,
  );
  return useMemo(() => {
    // An earlier database may have had this name.
    const own = incidents?.items.filter(({ databaseDeleted }) => !databaseDeleted) ?? [];
    const bands = own.map(
      ({ id, namespace, startedAt, endedAt, cause, category }): Mark => ({
        kind: 'incident',
        since: Date.parse(startedAt),
        until: endedAt === undefined ? OPEN : Date.parse(endedAt),
        label: 'Incident',
        text: cause,
        shaded: category === 'Availability',
        href: `/incidents/${namespace}/${id}`,
      }),
    );
    const lines = (events?.items ?? []).flatMap(({ spec: { reason, timestamps = [], message: text } }) => {
      const label = CHANGES[reason];
      if (label === undefined) return [];
      return timestamps
        .map(Date.parse)
        .map((time): Mark => ({ kind: 'change', since: time, until: time, label, text }));
    });
    return [...bands, ...lines]
      .filter((mark) => mark.until >= since && mark.since <= (until ?? OPEN))
      .sort((a, b) => b.since - a.since);
  }, [events, incidents, since, until]);
}

export function MarkList({ marks }: { marks: readonly Mark[] }): ReactNode {
  const [open, setOpen] = useState(false);
  if (marks.length === 0) return null;
  return (
    <details open={open} onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary className="small">
        Marks in this range: {marks.length}. Incidents are red, and changes are dashed lines.
      </summary>
      <Table
        rows={open ? marks : []}
        rowKey={({ since, text }) => `${since} ${text}`}
        pageSize={10}
        empty={null}
        columns={{
          'Time (UTC)': ({ since }) => <time>{utc(since)}</time>,
          Mark: ({ kind, label }) => <Pill tone={kind === 'incident' ? 'bad' : 'neutral'}>{label}</Pill>,
          Details: ({ text, href }) => (href ? <Link href={href}>{text}</Link> : text),
        }}
      />
    </details>
  );
}
