import { Checkbox, Group, TextInput } from '@mantine/core';
import { type ReactNode, useState } from 'react';
import { Link } from 'wouter';
import type { Incident } from '../../api/incidents.ts';
import { formatLimit, MINUTE } from '../../base/units.ts';
import { call, useGet, withoutEmpty } from '../api/client.ts';
import { useCan } from '../api/session.ts';
import { FormDialog } from '../ui/FormDialog.tsx';
import { capitalize, databaseUrl, utc } from '../ui/format.ts';
import { Card, Empty, Loaded, Notice, PageHeader, Pill, SmallButton, Stat, Table } from '../ui/parts.tsx';
import { Silences } from './Silences.tsx';

const PAGE_SIZE = 50;
const CHART_MARGIN = 15 * MINUTE;

const endOf = ({ endedAt }: Incident): number => (endedAt ? Date.parse(endedAt) : Date.now());
const durationOf = (incident: Incident): string =>
  formatLimit(Math.max(0, endOf(incident) - Date.parse(incident.startedAt)));

const IncidentState = ({ state, severity, acknowledged }: Incident): ReactNode =>
  state === 'Open' ? (
    <Pill tone={severity === 'critical' ? 'bad' : 'warn'}>{acknowledged ? 'Acknowledged' : state}</Pill>
  ) : (
    <Pill tone={state === 'Closed' ? 'neutral' : 'good'}>{state}</Pill>
  );

export const IncidentTable = ({
  items,
  fleet = false,
}: {
  items: readonly Incident[];
  fleet?: boolean;
}): ReactNode => (
  <Table
    rows={items}
    rowKey={({ id }) => id}
    pageSize={fleet ? PAGE_SIZE : 5}
    empty={<Empty title="No incidents" />}
    columns={{
      'Started (UTC)': ({ namespace, id, startedAt }) => (
        <Link href={`/incidents/${namespace}/${id}`}>
          <time>{utc(startedAt)}</time>
        </Link>
      ),
      Database: fleet && (({ namespace, database }) => `${namespace}/${database}`),
      Duration: (incident) => <span className="nowrap">{durationOf(incident)}</span>,
      State: IncidentState,
      Details: ({ impact, cause }) => (
        <>
          <strong>{capitalize(impact)}</strong>
          <div>{cause}</div>
        </>
      ),
    }}
  />
);

export function Incidents(): ReactNode {
  const [open, setOpen] = useState(false);
  const [cursors, setCursors] = useState<readonly string[]>([]);
  const page = useGet('GET incidents', { query: { open, limit: PAGE_SIZE, continue: cursors.at(-1) } }, 5000);
  return (
    <>
      <PageHeader title="Incidents">The faults of your databases, newest first.</PageHeader>
      <Silences />
      <div className="card stack">
        <Checkbox
          label="Hide closed incidents"
          checked={open}
          onChange={() => {
            setOpen(!open);
            setCursors([]);
          }}
        />
        <Loaded query={page}>
          {({ items, continue: next }) => (
            <>
              <IncidentTable items={items} fleet />
              <Group gap="xs">
                {cursors.length > 0 && (
                  <SmallButton onClick={() => setCursors(cursors.slice(0, -1))}>Newer</SmallButton>
                )}
                {next && <SmallButton onClick={() => setCursors([...cursors, next])}>Older</SmallButton>}
              </Group>
            </>
          )}
        </Loaded>
      </div>
    </>
  );
}

export function IncidentPage({ namespace, id }: { namespace: string; id: string }): ReactNode {
  const params = { ns: namespace, name: id };
  const query = useGet('GET namespaces/{ns}/incidents/{name}', { params }, 5000);
  const operate = useCan('operator', namespace);
  const [acknowledging, setAcknowledging] = useState(false);
  return (
    <Loaded query={query}>
      {(incident) => {
        const { database: name, startedAt, endedAt, acknowledged } = incident;
        const url = databaseUrl({ namespace, name });
        const period = `since=${Date.parse(startedAt) - CHART_MARGIN}&until=${endOf(incident) + CHART_MARGIN}`;
        return (
          <>
            <PageHeader
              title={`${name}: ${incident.impact}`}
              badge={<IncidentState {...incident} />}
              actions={
                operate &&
                !acknowledged && <SmallButton onClick={() => setAcknowledging(true)}>Acknowledge</SmallButton>
              }
            >
              Incident {id} in {namespace} · {incident.alerts.join(', ')}
            </PageHeader>
            <Notice
              tone={endedAt ? 'neutral' : 'warn'}
              title="Cause"
              actions={<Link href={url}>{endedAt ? 'Open the database' : 'See what to do'}</Link>}
            >
              {incident.cause}
            </Notice>
            {acknowledged && (
              <Notice tone="info" title={`Acknowledged by ${acknowledged.by} at ${utc(acknowledged.at)} UTC`}>
                {acknowledged.note}
              </Notice>
            )}
            <div className="card stats">
              <Stat label="Started (UTC)">{utc(startedAt)}</Stat>
              <Stat label="Ended (UTC)">{endedAt ? utc(endedAt) : 'Not yet'}</Stat>
              <Stat label="Duration">{durationOf(incident)}</Stat>
            </div>
            <Card
              title="Timeline"
              actions={<Link href={`${url}/metrics?${period}`}>Metrics at that time</Link>}
            >
              <Table
                rows={incident.timeline.map((entry, index) => ({ ...entry, index }))}
                rowKey={({ index }) => String(index)}
                pageSize={100}
                empty={null}
                columns={{
                  'Time (UTC)': ({ at }) => <time>{utc(at)}</time>,
                  Source: ({ source }) => capitalize(source),
                  Reason: ({ type, reason }) => (
                    <Pill tone={type === 'Warning' ? 'warn' : 'neutral'}>{reason}</Pill>
                  ),
                  Details: ({ message }) => message,
                }}
              />
            </Card>
            {acknowledging && (
              <FormDialog
                title="Acknowledge this incident"
                submit="Acknowledge"
                action={(values) =>
                  call('POST namespaces/{ns}/incidents/{name}/acknowledge', {
                    params,
                    body: withoutEmpty(values),
                  })
                }
                onClose={() => setAcknowledging(false)}
              >
                Reminders stop until the incident becomes worse. Its end is still reported.
                <TextInput name="note" label="Note" data-autofocus />
              </FormDialog>
            )}
          </>
        );
      }}
    </Loaded>
  );
}
