import { NativeSelect, TextInput } from '@mantine/core';
import { type ReactNode, useState } from 'react';
import { occurrencesOf } from '../../model/display/events.ts';
import { at, useGet } from '../api/client.ts';
import { utc } from '../ui/format.ts';
import { Card, Empty, Loaded, Pill, Table } from '../ui/parts.tsx';
import type { DatabaseProps } from './rights.ts';

export function Events({ database }: DatabaseProps): ReactNode {
  const events = useGet('GET namespaces/{ns}/mongodb/{name}/events', at(database.metadata), 3000);
  const [type, setType] = useState('');
  const [search, setSearch] = useState('');
  const rows = occurrencesOf(events.data?.items ?? [])
    .map(({ metadata, spec }, index) => ({
      ...spec,
      index,
      time: utc(spec.lastTimestamp ?? metadata.creationTimestamp ?? 0),
    }))
    .filter(
      (row) =>
        row.type.includes(type) &&
        `${row.time} ${row.reason} ${row.message}`.toLowerCase().includes(search.toLowerCase()),
    );
  return (
    <Card
      title="Events"
      actions={
        <>
          <NativeSelect
            size="xs"
            aria-label="Events to show"
            data={[{ value: '', label: 'All events' }, 'Warning', 'Normal']}
            onChange={(event) => setType(event.target.value)}
          />
          <TextInput
            size="xs"
            aria-label="Filter events"
            placeholder="Date, reason or text"
            onChange={(event) => setSearch(event.target.value)}
          />
        </>
      }
    >
      <Loaded query={events}>
        {() => (
          <Table
            rows={rows.toReversed()}
            rowKey={({ index }) => String(index)}
            pageSize={10}
            empty={<Empty title="No events" />}
            columns={{
              'Time (UTC)': ({ time }) => <time>{time}</time>,
              Reason: (row) => <Pill tone={row.type === 'Warning' ? 'warn' : 'neutral'}>{row.reason}</Pill>,
              Details: ({ message }) => message,
            }}
          />
        )}
      </Loaded>
    </Card>
  );
}
