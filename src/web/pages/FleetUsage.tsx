/** The fleet's columns for size, load and disk. They have a request of their own, because they come from the agents. */
import { Progress } from '@mantine/core';
import { keepPreviousData, useQuery } from '@tanstack/react-query';
import type { ReactNode } from 'react';
import { Link } from 'wouter';
import type { FleetRow, FleetUsage } from '../../api/fleet.ts';
import { formatBytes } from '../../base/units.ts';
import { SPACE_WARNING } from '../../mongodb/plan/core/limits.ts';
import { call } from '../api/client.ts';
import { formatNumber } from '../metrics/units.ts';
import { databaseUrl } from '../ui/format.ts';

const UNKNOWN = <span className="muted">–</span>;

const keyOf = ({ namespace, name }: FleetRow | FleetUsage): string => `${namespace}/${name}`;

export function useUsageColumns(
  rows: readonly FleetRow[] = [],
): Record<string, (row: FleetRow) => ReactNode> {
  const databases = rows.map(keyOf).sort().join();
  const { data, isError } = useQuery({
    queryKey: ['fleet-usage', databases],
    queryFn: () => call('GET fleet-usage', { query: { databases } }),
    enabled: databases !== '',
    placeholderData: keepPreviousData,
    refetchInterval: 10_000,
  });
  const usageOf = (row: FleetRow): Partial<FleetUsage> =>
    (!isError && data?.items.find((item) => keyOf(item) === keyOf(row))) || {};
  return {
    'Data size': (row) => {
      const { dataBytes } = usageOf(row);
      return dataBytes == null ? UNKNOWN : <span className="nowrap">{formatBytes(dataBytes)}</span>;
    },
    Load: (row) => {
      const { operationsPerSecond } = usageOf(row);
      if (operationsPerSecond == null) return UNKNOWN;
      return (
        <Link className="nowrap" href={databaseUrl(row, 'metrics')}>
          {formatNumber(Math.round(operationsPerSecond))} ops/s
        </Link>
      );
    },
    'Fullest disk': (row) => <Disk disk={usageOf(row).disk} />,
  };
}

function Disk({ disk }: Partial<Pick<FleetUsage, 'disk'>>): ReactNode {
  if (!disk) return UNKNOWN;
  const { member, totalBytes, freeBytes } = disk;
  const freePercent = Math.floor((100 * freeBytes) / totalBytes);
  return (
    <div className="nowrap" title={`${member}: ${formatBytes(freeBytes)} of ${formatBytes(totalBytes)} free`}>
      {freePercent} % free
      <Progress
        aria-hidden
        size="xs"
        w={76}
        value={100 - freePercent}
        color={freeBytes < SPACE_WARNING * totalBytes ? 'var(--bad)' : 'var(--muted)'}
      />
    </div>
  );
}
