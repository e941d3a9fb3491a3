import { Button, Group, NativeSelect, TextInput } from '@mantine/core';
import { type ReactNode, useState } from 'react';
import { useSearchParams } from 'wouter';
import type { AUDIT_TYPES } from '../../base/access.ts';
import { useGet, withoutEmpty } from '../api/client.ts';
import { useIdentity } from '../api/session.ts';
import { type Tone, utc } from '../ui/format.ts';
import { Empty, Loaded, PageHeader, Pill, SmallButton, Table } from '../ui/parts.tsx';

const TYPES: Readonly<Record<string, Tone>> = {
  change: 'info',
  'secret-read': 'warn',
  'data-access': 'warn',
  'sign-in': 'neutral',
  denial: 'bad',
} satisfies Record<(typeof AUDIT_TYPES)[number], Tone>;
const FILTERS = ['type', 'actor', 'namespace', 'target', 'until'];
const PAGE_SIZE = 50;

export function Audit(): ReactNode {
  const { role } = useIdentity();
  return (
    <>
      <PageHeader title="Audit log">
        Changes, secret reads, data access, sign-ins and denials on every API.
      </PageHeader>
      {role === 'admin' ? <Records /> : <Empty title="Only admins can read the audit log" />}
    </>
  );
}

function Records(): ReactNode {
  const [params, setParams] = useSearchParams();
  const filter = Object.fromEntries(FILTERS.map((name) => [name, params.get(name) ?? '']));
  const bind = (name: string) => ({ name, defaultValue: filter[name] });
  const [cursors, setCursors] = useState<readonly string[]>([]);
  const query = { ...withoutEmpty(filter), limit: PAGE_SIZE, continue: cursors.at(-1) };
  const page = useGet('GET audit', { query }, 5000);
  return (
    <div className="card stack">
      <form
        onSubmit={(event) => {
          event.preventDefault();
          const { until, ...values } = Object.fromEntries(new FormData(event.currentTarget)) as Record<
            string,
            string
          >;
          setParams(withoutEmpty({ ...values, until: until ? `${until}:00Z` : '' }), { replace: true });
          setCursors([]);
        }}
      >
        <Group gap="xs" align="end">
          <NativeSelect
            {...bind('type')}
            label="Type"
            data={[{ value: '', label: 'All types' }, ...Object.keys(TYPES)]}
          />
          <TextInput {...bind('actor')} label="Actor" flex="1 1 140px" />
          <TextInput {...bind('namespace')} label="Namespace" flex="1 1 140px" />
          <TextInput
            {...bind('target')}
            label="Target"
            placeholder="orders or MongoDB/orders"
            flex="1 1 140px"
          />
          <TextInput
            name="until"
            defaultValue={filter['until']?.replace(':00Z', '')}
            label="Before (UTC)"
            type="datetime-local"
          />
          <Button type="submit" variant="default">
            Filter
          </Button>
        </Group>
      </form>
      <Loaded query={page}>
        {({ items, continue: next }) => (
          <>
            <Table
              rows={items}
              rowKey={({ id }) => id}
              pageSize={PAGE_SIZE}
              empty={<Empty title="No record matches" />}
              columns={{
                'Time (UTC)': ({ time }) => <time>{utc(time)}</time>,
                Type: ({ type }) => <Pill tone={TYPES[type]}>{type}</Pill>,
                Actor: ({ actor, credential, api, address }) => (
                  <>
                    {actor ?? 'anonymous'}
                    <div className="muted small">{credential}</div>
                    <div className="muted small nowrap">
                      {api} {address}
                    </div>
                  </>
                ),
                Target: ({ target, regarding, namespace }) => (
                  <>
                    {target ?? '–'}
                    <div className="muted small">
                      {regarding ? `of ${regarding} in ${namespace}` : namespace}
                    </div>
                  </>
                ),
                Details: ({ action, detail }) => (
                  <>
                    {action}
                    <div className="muted small">{detail}</div>
                  </>
                ),
              }}
            />
            <Group gap="xs">
              <SmallButton disabled={cursors.length === 0} onClick={() => setCursors(cursors.slice(0, -1))}>
                Newer
              </SmallButton>
              <SmallButton disabled={next === null} onClick={() => setCursors([...cursors, next!])}>
                Older
              </SmallButton>
            </Group>
          </>
        )}
      </Loaded>
    </div>
  );
}
