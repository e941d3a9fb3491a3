/** The table columns of each kind. `–` marks an empty cell. */

import type { ApiObject } from '../../../api/objects.ts';
import { labelText, summarize } from '../../../model/display/summary.ts';
import { isWatched } from '../../../model/kinds/watch.ts';
import { lag, statusOf } from '../../core/display/status.ts';
import { age } from '../../core/output.ts';
import { BACKUP_COLUMNS } from './backupDisplay.ts';
import type { Column, ColumnsByKind } from './columns.ts';

const dash = (value: unknown): string =>
  value === undefined || value === null || value === '' ? '–' : String(value);
const condition = (object: ApiObject, type: string): string =>
  dash(statusOf(object).conditions?.find((c) => c.type === type)?.status);
const name: Column = { title: 'NAME', value: (o) => o.metadata.name };
const ageColumn: Column = { title: 'AGE', value: (o, now) => age(o.metadata.creationTimestamp, now) };
const phase: Column = { title: 'PHASE', value: (o) => dash(statusOf(o).phase ?? 'Pending') };

/** The largest lag of a secondary, `–` when none is known. */
export function worstLag(object: ApiObject): string {
  const lags = (statusOf(object).members ?? [])
    .filter((m) => m.state === 'SECONDARY' && m.lagMillis !== undefined)
    .map((m) => m.lagMillis as number);
  return lags.length === 0 ? '–' : lag(Math.max(...lags));
}

const progress = (o: ApiObject): string => {
  const { progressPercent } = statusOf(o);
  return progressPercent === undefined ? '–' : `${Math.round(progressPercent)} %`;
};

const actionsOf = (o: ApiObject<'MaintenanceTask'>) => o.status?.actions ?? [];
const heldOf = (o: ApiObject<'MaintenanceTask'>) => actionsOf(o).filter((a) => a.state !== 'pending');

type Database = ApiObject<'MongoDB'>;

/** The desired version, preceded by the running versions that differ from it. */
function versions(o: Database): string {
  const wanted = dash(o.spec.version);
  const running = (statusOf(o).members ?? []).flatMap((m) => (m.version === undefined ? [] : [m.version]));
  const others = [...new Set(running)].filter((version) => version !== wanted).sort();
  if (others.length === 0) return wanted;
  return isWatched(o) ? [...new Set(running)].sort().join(', ') : `${others.join(', ')} → ${wanted}`;
}

const desiredMembers = ({ spec }: Database): number | null =>
  spec.type === 'ReplicaSet' ? spec.members : spec.type === 'Standalone' ? 1 : null;

/** Registered and desired shards. */
const shards = (o: ApiObject<'MongoDB'>): string => {
  const registered = (statusOf(o).replicaSets ?? []).filter((s) => s.registered === true).length;
  return o.spec.type === 'ShardedCluster' ? `${registered}/${o.spec.shardCount}` : '–';
};
/** Healthy and desired routers. */
const routers = (o: ApiObject<'MongoDB'>): string => {
  const healthy = (statusOf(o).members ?? []).filter((m) => m.role === 'router' && m.health === 'healthy');
  return o.spec.type === 'ShardedCluster' ? `${healthy.length}/${o.spec.mongosCount}` : '–';
};
/** Distinguishes a balancer that Belay stopped from one that a user stopped. */
const balancer = (o: ApiObject): string => {
  const { balancer: is, balancerBefore } = statusOf(o);
  return is === 'off' && balancerBefore === 'on' ? 'off (Belay)' : dash(is);
};
/** Healthy voters of each set, by its name without that of the cluster. */
const sets = (o: ApiObject<'MongoDB'>): string =>
  o.spec.type !== 'ShardedCluster'
    ? '–'
    : dash(
        (statusOf(o).replicaSets ?? [])
          .map((s) => {
            const short = s.name.replace(`${o.metadata.name}-`, '');
            return `${short} ${s.healthyVoters ?? 0}/${s.voters ?? 0}`;
          })
          .join(', '),
      );

const COLUMNS: ColumnsByKind & { readonly Secret: readonly Column[] } = {
  ...BACKUP_COLUMNS,
  MongoDB: [
    name,
    { title: 'TYPE', value: (o) => dash(o.spec.type) },
    { title: 'VERSION', value: versions },
    {
      title: 'MEMBERS',
      value: (o) => `${statusOf(o).readyMembers ?? 0}/${statusOf(o).totalMembers ?? dash(desiredMembers(o))}`,
    },
    phase,
    { title: 'READY', wide: true, value: (o) => condition(o, 'Ready') },
    { title: 'PRIMARY', wide: true, value: (o) => dash(statusOf(o).primary) },
    { title: 'LAG', wide: true, value: worstLag },
    { title: 'SHARDS', wide: true, value: shards },
    { title: 'ROUTERS', wide: true, value: routers },
    { title: 'BALANCER', wide: true, value: balancer },
    { title: 'SETS', wide: true, value: sets },
    {
      title: 'NOW',
      wide: true,
      value: (o) =>
        dash(statusOf(o).now ?? (statusOf(o).phase === 'Ready' ? undefined : statusOf(o).message)),
    },
    ageColumn,
    // Last, so that scripts find the other columns at their positions.
    { title: 'STATUS', value: (o) => labelText(summarize(o)) },
  ],
  MongoDBUser: [
    name,
    { title: 'USERNAME', value: (o) => dash(o.spec.username) },
    { title: 'DB', value: (o) => dash(o.spec.db) },
    {
      title: 'MONGODB',
      value: (o) => dash(o.spec.mongodbResourceRef.name),
    },
    phase,
    { title: 'MESSAGE', wide: true, value: (o) => dash(statusOf(o).message) },
    ageColumn,
  ],
  Operation: [
    name,
    { title: 'TYPE', value: (o) => dash(o.spec.type) },
    {
      title: 'MONGODB',
      value: (o) => dash(o.spec.mongodbResourceRef.name),
    },
    { title: 'STATE', value: (o) => dash(statusOf(o).state ?? 'Waiting') },
    { title: 'PROGRESS', value: progress },
    { title: 'CURRENT', value: (o) => dash(statusOf(o).currentMember) },
    { title: 'BY', wide: true, value: (o) => dash(statusOf(o).requestedBy) },
    { title: 'SINCE', value: (o, now) => age(statusOf(o).startedAt ?? o.metadata.creationTimestamp, now) },
    { title: 'MESSAGE', value: (o) => dash(statusOf(o).message) },
  ],
  MaintenanceTask: [
    name,
    { title: 'OWNER', value: (o) => dash(o.status?.owner ?? o.spec.owner) },
    { title: 'MODE', value: (o) => dash(o.spec.mode) },
    { title: 'GRANTED', value: (o) => `${heldOf(o).length}/${actionsOf(o).length}` },
    {
      title: 'UNTIL',
      value: (o) =>
        dash(
          heldOf(o)
            .map((a) => a.deadline)
            .sort()
            .at(-1),
        ),
    },
    phase,
    { title: 'REASON', wide: true, value: (o) => dash(o.spec.reason) },
    ageColumn,
  ],
  Topology: [
    name,
    {
      title: 'NODES',
      value: (o) => String(o.spec.nodes.length),
    },
    phase,
    { title: 'REPORTED', value: (o) => condition(o, 'HealthReported') },
    { title: 'STALE', value: (o) => condition(o, 'Stale') },
    { title: 'MESSAGE', value: (o) => dash(statusOf(o).message) },
    ageColumn,
  ],
  Secret: [
    name,
    { title: 'KEYS', value: (o) => dash((o.spec['keys'] as readonly string[] | undefined)?.join(', ')) },
  ],
  Host: [
    name,
    { title: 'ADDRESS', value: (o) => dash(o.status?.address) },
    { title: 'CONNECTED', value: (o) => dash(o.status?.connected) },
    {
      title: 'MEMBERS',
      value: (o) => String(o.status?.members?.length ?? 0),
    },
    {
      title: 'AGENT',
      wide: true,
      value: (o) => dash(o.status?.agentVersion),
    },
    { title: 'UNSCHEDULABLE', wide: true, value: (o) => dash(o.spec.unschedulable ?? false) },
    { title: 'EXECUTABLES', wide: true, value: (o) => dash(executables(o)) },
    ageColumn,
    { title: 'MAINTENANCE', value: (o) => (o.spec.lost === true ? 'lost' : dash(heldBy(o))) },
  ],
  Event: [
    {
      title: 'LAST SEEN',
      value: (o, now) => age(o.spec.lastTimestamp ?? o.metadata.creationTimestamp, now),
    },
    { title: 'TYPE', value: (o) => dash(o.spec.type) },
    { title: 'REASON', value: (o) => dash(o.spec.reason) },
    { title: 'OBJECT', value: (o) => regarding(o) },
    { title: 'COUNT', wide: true, value: (o) => dash(o.spec.count) },
    { title: 'MESSAGE', value: (o) => dash(o.spec.message) },
  ],
};

const regarding = ({ spec }: ApiObject<'Event'>): string =>
  `${spec.regarding.kind.toLowerCase()}/${spec.regarding.name}`;
const executables = (o: ApiObject<'Host'>): string =>
  Object.entries(o.status?.executables ?? {})
    .map(([product, versions]) => `${product} ${versions.join(' ')}`)
    .join(', ');

/** The maintenance task that has locked a host. */
function heldBy(o: ApiObject<'Host'>): string | undefined {
  const held = o.status?.maintenance;
  if (held === undefined) return undefined;
  return `${held.task} (${held.owner})${held.until === undefined ? '' : ` until ${held.until}`}`;
}

const FALLBACK: readonly Column[] = [name, phase, ageColumn];

/** Headings and rows of some objects of one kind. */
export function rowsOf(
  kind: string,
  objects: readonly ApiObject[],
  wide: boolean,
  withNamespace: boolean,
  now: number,
): { headings: string[]; rows: string[][] } {
  const byKind: Readonly<Record<string, readonly Column[]>> = COLUMNS;
  const columns = (byKind[kind] ?? FALLBACK).filter((c) => wide || c.wide !== true);
  const all = withNamespace
    ? [{ title: 'NAMESPACE', value: (o: ApiObject) => o.metadata.namespace }, ...columns]
    : columns;
  return { headings: all.map((c) => c.title), rows: objects.map((o) => all.map((c) => c.value(o, now))) };
}
