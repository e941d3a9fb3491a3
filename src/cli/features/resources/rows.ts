/** The table columns of each kind. */

import type { ApiObject } from '../../../api/objects.ts';
import type { SecretKeys } from '../../../api/secrets.ts';
import { protectionOf } from '../../../model/display/protection.ts';
import { labelText, summarize } from '../../../model/display/summary.ts';
import { isBackupsOnlySpec } from '../../../model/kinds/backupsOnly.ts';
import { isWatched } from '../../../model/kinds/watch.ts';
import { patchedVersion } from '../../../model/mongodb/patchVersions.ts';
import { lag, statusOf } from '../../core/display/status.ts';
import { age } from '../../core/output.ts';
import { BACKUP_COLUMNS } from './backupDisplay.ts';
import { AGE, type Column, type ColumnsByKind, column, NAME, wide } from './columns.ts';

const condition = (object: ApiObject, type: string): string | undefined =>
  statusOf(object).conditions?.find((c) => c.type === type)?.status;
const PHASE: Column = column('PHASE', (o) => statusOf(o).phase ?? 'Pending');

/** The largest lag of a secondary, `–` when none is known. */
function worstLag(object: ApiObject): string {
  const lags = (statusOf(object).members ?? []).flatMap((m) =>
    m.state === 'SECONDARY' ? (m.lagMillis ?? []) : [],
  );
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
  const wanted = patchedVersion(o.spec.version || '–', o.status?.patch?.version);
  const running = (statusOf(o).members ?? []).flatMap((m) => (m.version === undefined ? [] : [m.version]));
  const others = [...new Set(running)].filter((version) => version !== wanted).sort();
  if (others.length === 0) return wanted;
  return isWatched(o) ? [...new Set(running)].sort().join(', ') : `${others.join(', ')} → ${wanted}`;
}

function protection(o: Database, now: number): string | undefined {
  if (isWatched(o)) return undefined;
  const { label, until } = protectionOf(o.status);
  return until === null ? label : `${label}, restorable to ${age(until, now)} ago`;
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
const balancer = (o: ApiObject): string | undefined => {
  const { balancer: is, balancerBefore } = statusOf(o);
  return is === 'off' && balancerBefore === 'on' ? 'off (Belay)' : is;
};
/** Healthy voters of each set, by its name without that of the cluster. */
const sets = (o: ApiObject<'MongoDB'>): string =>
  o.spec.type !== 'ShardedCluster'
    ? '–'
    : (statusOf(o).replicaSets ?? [])
        .map((s) => {
          const short = s.name.replace(`${o.metadata.name}-`, '');
          return `${short} ${s.healthyVoters ?? 0}/${s.voters ?? 0}`;
        })
        .join(', ');

const COLUMNS: ColumnsByKind & { readonly Secret: readonly Column[] } = {
  ...BACKUP_COLUMNS,
  MongoDB: [
    NAME,
    column('TYPE', (o) => o.spec.type),
    column('VERSION', versions),
    column(
      'MEMBERS',
      (o) => `${statusOf(o).readyMembers ?? 0}/${statusOf(o).totalMembers ?? desiredMembers(o) ?? '–'}`,
    ),
    PHASE,
    wide('READY', (o) => condition(o, 'Ready')),
    wide('PRIMARY', (o) => statusOf(o).primary),
    wide('LAG', worstLag),
    wide('SHARDS', shards),
    wide('ROUTERS', routers),
    wide('BALANCER', balancer),
    wide('SETS', sets),
    wide('UPDATE', (o) => statusOf(o).newerVersion),
    wide('ADVISORIES', (o) => statusOf(o).advisories?.count.toString()),
    wide('SUPPORT', (o) => statusOf(o).endOfSupport),
    wide('NOW', (o) => statusOf(o).now ?? (statusOf(o).phase === 'Ready' ? undefined : statusOf(o).message)),
    AGE,
    // These columns come last, so that scripts find the other columns at their positions.
    column('STATUS', (o) => `${labelText(summarize(o))}${isBackupsOnlySpec(o.spec) ? ', backups only' : ''}`),
    column('PROTECTION', protection),
  ],
  MongoDBUser: [
    NAME,
    column('USERNAME', (o) => o.spec.username),
    column('DB', (o) => o.spec.db),
    column('MONGODB', (o) => o.spec.mongodbResourceRef.name),
    PHASE,
    wide('MESSAGE', (o) => statusOf(o).message),
    AGE,
  ],
  Operation: [
    NAME,
    column('TYPE', (o) => o.spec.type),
    column('MONGODB', (o) => o.spec.mongodbResourceRef.name),
    column('STATE', (o) => statusOf(o).state ?? 'Waiting'),
    column('PROGRESS', progress),
    column('CURRENT', (o) => statusOf(o).currentMember),
    wide('BY', (o) => statusOf(o).requestedBy),
    column('SINCE', (o, now) => age(statusOf(o).startedAt ?? o.metadata.creationTimestamp, now)),
    column('MESSAGE', (o) => statusOf(o).message),
  ],
  MaintenanceTask: [
    NAME,
    column('OWNER', (o) => o.status?.owner ?? o.spec.owner),
    column('MODE', (o) => o.spec.mode),
    column('GRANTED', (o) => `${heldOf(o).length}/${actionsOf(o).length}`),
    column('UNTIL', (o) =>
      heldOf(o)
        .map((a) => a.deadline)
        .sort()
        .at(-1),
    ),
    PHASE,
    wide('REASON', (o) => o.spec.reason),
    AGE,
  ],
  Topology: [
    NAME,
    column('NODES', (o) => o.spec.nodes.length),
    PHASE,
    column('REPORTED', (o) => condition(o, 'HealthReported')),
    column('STALE', (o) => condition(o, 'Stale')),
    column('MESSAGE', (o) => statusOf(o).message),
    AGE,
  ],
  Secret: [NAME, column('KEYS', (o) => (o.spec as SecretKeys['spec']).keys.join(', '))],
  Host: [
    NAME,
    column('ADDRESS', (o) => o.status?.address),
    column('CONNECTED', (o) => o.status?.connected),
    column('MEMBERS', (o) => o.status?.members?.length ?? 0),
    wide('AGENT', (o) => o.status?.agentVersion),
    wide('UNSCHEDULABLE', (o) => o.spec.unschedulable ?? false),
    wide('EXECUTABLES', (o) => executables(o)),
    AGE,
    column('MAINTENANCE', (o) => (o.spec.lost === true ? 'lost' : heldBy(o))),
  ],
  Event: [
    column('LAST SEEN', (o, now) => age(o.spec.lastTimestamp ?? o.metadata.creationTimestamp, now)),
    column('TYPE', (o) => o.spec.type),
    column('REASON', (o) => o.spec.reason),
    column('OBJECT', ({ spec: { regarding } }) => `${regarding.kind.toLowerCase()}/${regarding.name}`),
    wide('COUNT', (o) => o.spec.count),
    column('MESSAGE', (o) => o.spec.message),
  ],
};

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

const FALLBACK: readonly Column[] = [NAME, PHASE, AGE];

/** Headings and rows of some objects of one kind. */
export function rowsOf(
  kind: string,
  objects: readonly ApiObject[],
  isWide: boolean,
  withNamespace: boolean,
  now: number,
): { headings: string[]; rows: string[][] } {
  const byKind: Readonly<Record<string, readonly Column[]>> = COLUMNS;
  const columns = (byKind[kind] ?? FALLBACK).filter((c) => isWide || !c.wide);
  const all = withNamespace
    ? [column('NAMESPACE', (o: ApiObject) => o.metadata.namespace), ...columns]
    : columns;
  return { headings: all.map((c) => c.title), rows: objects.map((o) => all.map((c) => c.value(o, now))) };
}
