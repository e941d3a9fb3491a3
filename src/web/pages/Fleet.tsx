import { Button, Group, NativeSelect, TextInput } from '@mantine/core';
import { useHotkeys } from '@mantine/hooks';
import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { type ReactNode, useRef } from 'react';
import { Link, useSearchParams } from 'wouter';
import type { FleetRow } from '../../api/fleet.ts';
import { formatCount } from '../../base/units.ts';
import { advisoryCount } from '../../model/display/advisories.ts';
import { HEALTH_LEVELS } from '../../model/display/fleet.ts';
import { call, withoutEmpty } from '../api/client.ts';
import { useCan, useIdentity } from '../api/session.ts';
import { ProtectionBadge } from '../backups/Protection.tsx';
import { StatusBadge } from '../database/Status.tsx';
import { capitalize, databaseUrl, HEALTH_TONES, TYPE_NAMES, TYPE_OPTIONS } from '../ui/format.ts';
import { Empty, Loaded, PageHeader, Pages, Table } from '../ui/parts.tsx';
import { useUsageColumns } from './FleetUsage.tsx';

const PAGE_SIZE = 25;

const COLUMNS: Readonly<Record<string, (row: FleetRow) => ReactNode>> = {
  Name: (row) => (
    <>
      <Link href={databaseUrl(row)}>{row.name}</Link>
      <div className="muted small">{row.namespace}</div>
    </>
  ),
  Status: (row) => <StatusBadge label={row.label} warnings={row.warnings} />,
  Details: (row) => <span className={row.label === 'Ready' ? 'muted' : ''}>{row.message}</span>,
  Type: (row) => (
    <span className="nowrap">
      {TYPE_NAMES[row.type]}
      <div className="muted small">
        {row.version}
        {row.platform !== 'hosts' && ` on ${capitalize(row.platform)}`}
      </div>
    </span>
  ),
  Build: (row) => (
    <div className="muted small nowrap">
      {row.criticalAdvisories ? (
        <div className="warning-count">{advisoryCount(row.criticalAdvisories, 'critical')}</div>
      ) : (
        row.advisories && <div>{advisoryCount(row.advisories)}</div>
      )}
      {row.newerVersion && <div>{row.newerVersion} can be installed</div>}
      {row.endOfSupport && <div>End of support {row.endOfSupport}</div>}
    </div>
  ),
  Members: (row) => `${row.readyMembers}/${row.totalMembers}`,
  Backups: ({ protection }) => (protection ? <ProtectionBadge {...protection} /> : '–'),
};

export function Fleet(): ReactNode {
  const [params, setParams] = useSearchParams();
  const { search = '', namespace = '', type = '', health = '' } = Object.fromEntries(params);
  const page = Number(params.get('page')) || 1;
  const filters = { search, namespace, type, health };
  const set = (name: string, value: string): void =>
    setParams(
      Object.entries({ ...filters, [name]: value }).filter(([, text]) => text !== ''),
      { replace: true },
    );
  const query = { ...withoutEmpty(filters), limit: PAGE_SIZE, offset: (page - 1) * PAGE_SIZE };
  const fleet = useQuery({
    queryKey: ['fleet', query],
    queryFn: () => call('GET fleet', { query }),
    placeholderData: keepPreviousData,
  });
  const columns = { ...COLUMNS, ...useUsageColumns(fleet.data?.items) };
  const searchBox = useRef<HTMLInputElement>(null);
  useHotkeys([['/', () => searchBox.current?.focus()]]);
  const mayAdopt = useCan('operator');
  const mayCreate = useIdentity().role !== 'viewer';
  const empty =
    params.size > 0 ? (
      <Empty title="No database matches" actions={<Link href="/">Clear the filters</Link>} />
    ) : (
      <Empty title="No databases yet" actions={mayCreate && <Link href="/new">Create the first one</Link>}>
        Belay shows you its plan before it starts anything.
      </Empty>
    );
  return (
    <>
      <PageHeader
        title="Databases"
        actions={
          mayCreate && (
            <>
              {mayAdopt && (
                <>
                  <Button component={Link} href="/adopt" variant="default">
                    Adopt a replica set
                  </Button>
                  <Button component={Link} href="/migrate" variant="default">
                    Migrate a database
                  </Button>
                </>
              )}
              <Button component={Link} href="/new">
                New database
              </Button>
            </>
          )
        }
      >
        Those that need attention come first.
      </PageHeader>
      <div className="stats tiles">
        {HEALTH_LEVELS.map((level) => (
          <button
            key={level}
            type="button"
            className="stat"
            data-tone={fleet.data?.counts[level] ? HEALTH_TONES[level] : 'neutral'}
            aria-pressed={health === level}
            onClick={() => set('health', health === level ? '' : level)}
          >
            <span>{capitalize(level)}</span>
            <strong>{fleet.data?.counts[level].toLocaleString('en') ?? '–'}</strong>
          </button>
        ))}
      </div>
      <div className="card stack">
        <Group gap="xs">
          <TextInput
            ref={searchBox}
            type="search"
            flex="1 1 260px"
            maxLength={256}
            aria-label="Search"
            placeholder="Search by name, label, host or version"
            rightSection={<kbd>/</kbd>}
            value={search}
            onChange={(event) => set('search', event.target.value)}
          />
          <NativeSelect
            aria-label="Namespace"
            data={[{ value: '', label: 'All namespaces' }, ...(fleet.data?.namespaces ?? [])]}
            value={namespace}
            onChange={(event) => set('namespace', event.target.value)}
          />
          <NativeSelect
            aria-label="Type"
            data={[{ value: '', label: 'All types' }, ...TYPE_OPTIONS]}
            value={type}
            onChange={(event) => set('type', event.target.value)}
          />
        </Group>
        <Loaded query={fleet}>
          {({ items, total }) => (
            <>
              <Table rows={items} rowKey={databaseUrl} columns={columns} pageSize={PAGE_SIZE} empty={empty} />
              {total > 0 && (
                <Group justify="space-between">
                  <span className="muted small">{formatCount(total, 'database')}</span>
                  <Pages
                    total={Math.ceil(total / PAGE_SIZE)}
                    value={page}
                    onChange={(next) => set('page', `${next}`)}
                  />
                </Group>
              )}
            </>
          )}
        </Loaded>
      </div>
    </>
  );
}
