/** The charts of the Metrics tab, computed from a metric history. */
import type { MetricHistory } from '../../api/history.ts';
import type { Millis } from '../../base/units.ts';
import { SPACE_WARNING } from '../../mongodb/plan/core/limits.ts';
import type { Metric } from '../../protocol/peaks.ts';
import { BYTE_RATE, BYTES, COUNT, MILLISECONDS, NUMBER, PERCENT, SECONDS, type Unit } from './units.ts';

type Member = MetricHistory['members'][number];

export interface Curve {
  readonly label: string;
  readonly values: readonly (number | null)[];
}

export interface ChartData {
  readonly title: string;
  readonly help: string;
  readonly unit: Unit;
  readonly curves: readonly Curve[];
  /** Lowest first. */
  readonly limits?: readonly Curve[];
  /** The axis includes the limits, also if they are far above the curves. */
  readonly showsLimits?: boolean;
  /** The curves are those of one member. */
  readonly member?: string;
}

/** A time with the same primary. It has several names if the primary changed within one point. */
export interface PrimaryPeriod {
  readonly since: Millis;
  readonly until: Millis;
  readonly names: readonly string[];
  readonly color: string | undefined;
}

const COLORS = ['#5c7cfa', '#12b886', '#f08c00', '#cc5de8', '#15aabf', '#f06595', '#82c91e'];
export const colorAt = (index: number): string | undefined => COLORS[index % COLORS.length];

const OPERATION_TYPES: Readonly<Record<string, Metric>> = {
  Queries: 'queriesPerSecond',
  Inserts: 'insertsPerSecond',
  Updates: 'updatesPerSecond',
  Deletes: 'deletesPerSecond',
  GetMores: 'getMoresPerSecond',
  Commands: 'commandsPerSecond',
};

export const lastKnown = ({ values }: Pick<Curve, 'values'>): number | null =>
  values.findLast((value) => value !== null) ?? null;

export const hasValues = ({ curves }: ChartData): boolean =>
  curves.some((curve) => lastKnown(curve) !== null);

/** Members with the same limit share a line. The line names its members if there are several lines. */
function limitsOf(members: readonly Member[], metric: Metric, label: string, share = 1): readonly Curve[] {
  const byLimit = Map.groupBy(members, ({ values }) => lastKnown({ values: values[metric] }));
  byLimit.delete(null);
  return [...byLimit.values()].map((same) => ({
    label: byLimit.size === 1 ? label : `${label} (${same.map(({ name }) => name).join(', ')})`,
    values: same[0]!.values[metric].map((_, i) => {
      const known = same.flatMap(({ values }) => values[metric][i] ?? []);
      return known.length === 0 ? null : share * Math.min(...known);
    }),
  }));
}

/** By section. Operations by type are those of `member`. */
export function chartsOf(
  { members, databases }: MetricHistory,
  member: string | undefined,
): Readonly<Record<string, readonly ChartData[]>> {
  const chosen = members.find(({ name }) => name === member) ?? members[0];
  const chart = (title: string, metric: Metric, unit: Unit, help: string): ChartData => ({
    title,
    help,
    unit,
    curves: members.map(({ name, values }) => ({ label: name, values: values[metric] })),
  });
  const fixed = (label: string, value: number): Curve => ({
    label,
    values: chosen?.values.connections.map(() => value) ?? [],
  });
  // biome-ignore format: one row for each chart
  return {
    Load: [
      chart('Operations per second', 'operationsPerSecond', NUMBER, "Includes a few for replication and Belay's monitoring."),
      {
        title: 'Operations by type',
        help: 'Per second. A secondary does not count the writes that it replicates.',
        unit: NUMBER,
        member: chosen?.name,
        curves: Object.entries(OPERATION_TYPES).map(([label, metric]) => ({ label, values: chosen?.values[metric] ?? [] })),
      },
      {
        ...chart('Connections', 'connections', COUNT, 'At its limit, a member refuses new clients.'),
        limits: limitsOf(members, 'connectionLimit', 'Limit'),
      },
      chart('Scanned per returned', 'scannedPerReturned', NUMBER, 'Documents or index keys examined for each result. Over 100 suggests a missing index.'),
    ],
    'Latency and queues': [
      chart('Read latency', 'readLatencyMillis', MILLISECONDS, 'The mean time of a read. There is no value without reads.'),
      chart('Write latency', 'writeLatencyMillis', MILLISECONDS, 'The mean time of a write. There is no value without writes.'),
      chart('Queued reads', 'queuedReads', COUNT, 'Reads that wait for a lock or for the storage engine. Normally 0.'),
      chart('Queued writes', 'queuedWrites', COUNT, 'Writes that wait for a lock or for the storage engine. Normally 0.'),
    ],
    Replication: [
      chart('Replication lag', 'lagSeconds', SECONDS, 'How far a secondary is behind the primary.'),
      chart('Oplog window', 'oplogWindowSeconds', SECONDS, 'How long a member can be away and still catch up. It grows until the oplog is full.'),
    ],
    'CPU and memory': [
      chart('CPU', 'cpuPercent', PERCENT, '100 % is one core.'),
      chart('Memory', 'memoryBytes', BYTES, "The process's resident memory."),
      {
        ...chart('WiredTiger cache used', 'cachePercent', PERCENT, '80 % is normal once the data is larger than the cache.'),
        limits: [fixed('Eviction starts', 80), fixed('Operations slow down', 95)],
        showsLimits: true,
      },
      {
        ...chart('Changed data in the cache', 'dirtyCachePercent', PERCENT, 'It grows when writes arrive faster than the disk takes them.'),
        limits: [fixed('Eviction starts', 5), fixed('Writes slow down', 20)],
        showsLimits: true,
      },
    ],
    Disk: [
      {
        ...chart('Free disk space', 'diskFreeBytes', BYTES, 'On the file system with the data.'),
        limits: [
          ...limitsOf(members, 'diskTotalBytes', 'Warning below', SPACE_WARNING),
          ...limitsOf(members, 'diskTotalBytes', 'Disk size'),
        ],
        showsLimits: true,
      },
      chart('Data size', 'dataBytes', BYTES, 'Collections and indexes on disk, compressed, without the oplog.'),
      chart('Disk reads', 'diskReadBytesPerSecond', BYTE_RATE, 'Data that was in neither the cache nor the page cache.'),
      chart('Disk writes', 'diskWriteBytesPerSecond', BYTE_RATE, 'The journal, and a checkpoint every minute.'),
      {
        title: 'Largest databases',
        help: 'Their collections and indexes on disk.',
        unit: BYTES,
        curves: databases.map(({ name, bytes }) => ({ label: name, values: bytes })),
      },
    ],
  };
}

/** Leaves out the times in which no member reported that it was the primary. */
export function primaryPeriods({ start, stepMillis, members }: MetricHistory): readonly PrimaryPeriod[] {
  const periods: PrimaryPeriod[] = [];
  members[0]?.values.primary.forEach((_, i) => {
    const primaries = members.filter(({ values }) => values.primary[i]);
    if (primaries.length === 0) return;
    const names = primaries.map(({ name }) => name);
    const time = start + i * stepMillis;
    const last = periods.at(-1);
    const continues = last?.until === time && last.names.join() === names.join();
    const since = continues ? periods.pop()!.since : time;
    const color = primaries.length === 1 ? colorAt(members.indexOf(primaries[0]!)) : undefined;
    periods.push({ since, until: time + stepMillis, names, color });
  });
  return periods;
}
