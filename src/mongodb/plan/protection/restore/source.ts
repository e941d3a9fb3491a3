/** The backup that a restore reads, and the part of it that the restore selects. */
import { belay } from '../../../../base/commandLine.ts';
import { formatPoint, type RestorePoint } from '../../../../base/oplogPosition.ts';
import { periodAround } from '../../../../base/uncertainTimes.ts';
import { type Bytes, type Millis, SECOND } from '../../../../base/units.ts';
import { storedNameOf, withStoredName } from '../../../../model/kinds/backup.ts';
import { type ComponentKey, groupsOf } from '../../core/topology.ts';
import type { Desired } from '../../core/types.ts';
import { endPointOf, startPointOf, uncertainPeriodsOf } from '../backup/catalog/restorePoints.ts';
import type { BackupRequest } from '../backup/types.ts';
import type { ActiveRestore, RestoreRequest, RestoreSource, SourceStatus } from './types.ts';

export type SourceSet = RestoreSource['replicaSets'][number];

/** The replica set whose data a member or group gets. A router has none, and neither has a shard that the source lacked. */
export const sourceSetOf = (
  { replicaSets }: RestoreSource,
  { role, shardIndex = null }: ComponentKey,
): SourceSet | undefined =>
  role === 'router' ? undefined : replicaSets.find((set) => set.shardIndex === shardIndex);

/** The size of its files in a snapshot. */
export const filesBytesOf = ({ snapshot }: RestoreSource, { part }: SourceSet): Bytes =>
  (part ?? snapshot)?.filesBytes ?? 0;

/** Where the backup's own data ends in the oplog. After a clock was ahead, that is later than `restoreTo`. */
export const startOf = ({ start, restoreTo }: RestoreSource): RestorePoint => start ?? { time: restoreTo };

/** A time of day before which the restored data has every write. A position's second can be much later. */
export function restoredUntil({ restoreTo, uncertain = [] }: RestoreSource, time: Millis | null): Millis {
  if (time === null) return restoreTo;
  const period = periodAround(uncertain, time);
  return period === undefined ? time : Math.max(period.from, restoreTo);
}

/** The fields of a recovery job that say how much oplog it replays. */
export function replayTargetOf({ time, increment }: Pick<RestoreRequest, 'time' | 'increment'>): {
  readonly time?: Millis;
  readonly increment?: number;
} {
  if (time === null) return {};
  return increment === undefined ? { time } : { time, increment };
}

/** A Backup as the source of a restore. */
export function sourceOf(
  { namespace, name }: { readonly namespace: string; readonly name: string },
  backup: Pick<BackupRequest, 'spec' | 'status' | 'deleting'> | null,
): NonNullable<RestoreRequest['source']> {
  const title = `backup ${namespace}/${name}`;
  if (backup === null)
    return { unavailable: `${title} does not exist; see ${belay(namespace, 'get', 'backups')}` };
  if (backup.deleting) return { unavailable: `${title} is being deleted` };
  const { status } = backup;
  if (status.state !== 'Succeeded')
    return {
      unavailable: `${title} is ${status.state ?? 'Waiting'}; only a backup in state Succeeded can be restored`,
    };
  const { source, storage, prefix, restoreTo, restorableUntil, snapshot } = status;
  const storedName = storedNameOf(status);
  if (
    !source ||
    !storage ||
    prefix === undefined ||
    !storedName ||
    !restoreTo ||
    (backup.spec.type === 'snapshot' && !snapshot)
  )
    return { unavailable: `the status of ${title} does not say where its files are` };
  const partOf = (set: string): Pick<SourceSet, 'part'> => {
    const part = snapshot?.parts?.find(({ replicaSet }) => replicaSet === set);
    return part ? { part: { id: part.id, filesBytes: part.restoredBytes, oplog: part.oplogId } } : {};
  };
  return {
    namespace,
    name,
    ...withStoredName(storedName),
    physical: backup.spec.type === 'physical',
    ...(snapshot && { snapshot: { id: snapshot.id, filesBytes: snapshot.restoredBytes } }),
    ...(status.continuous && { continuous: true, ...(snapshot?.term && { term: snapshot.term }) }),
    ...(status.continues && { snapshotTime: Date.parse(status.continues.snapshotTime) }),
    storage,
    prefix,
    database: source.name,
    replicaSets: source.replicaSets.map((set) => ({
      name: set.name,
      shardIndex: set.shardIndex ?? null,
      ...(set.fileLayout && { fileLayout: set.fileLayout }),
      ...partOf(set.name),
    })),
    version: status.mongodbVersion ?? 'unknown',
    fcv: status.featureCompatibilityVersion ?? 'unknown',
    sizeBytes: status.sizeBytes ?? 0,
    restoreTo: Date.parse(restoreTo),
    ...(status.oplogPosition && { start: startPointOf(status) }),
    ...(status.latest && { latest: endPointOf(status) }),
    ...(status.uncertainTimes && { uncertain: uncertainPeriodsOf(status) }),
    ...(status.settings && { settings: status.settings }),
    ...(status.rangeEndReason && { rangeEndReason: status.rangeEndReason }),
    restorableUntil: restorableUntil === undefined ? null : Date.parse(restorableUntil),
  };
}

/** The Restore that first filled a clone. */
export const cloneRestoreName = ({ name, uid = '' }: { name: string; uid?: string | undefined }): string =>
  `${name}-clone-${uid.slice(0, 8)}`;

/** Whether Belay has created this Restore for the `spec.dataSource` of its database. */
export const isCloneRestore = (restore: {
  readonly metadata: { readonly name: string };
  readonly spec: { readonly mongodbResourceRef: { readonly name: string } };
}): boolean => restore.metadata.name.startsWith(cloneRestoreName(restore.spec.mongodbResourceRef));

export const formatTime = (time: Millis): string => new Date(time).toISOString().replace('.000Z', 'Z');

export function describeSource(
  source: RestoreSource,
  { time, increment, skipped }: Pick<RestoreRequest, 'time' | 'increment' | 'skipped'>,
): string {
  const backup = `backup ${source.name} of ${source.database}${skipped ? ` on ${source.storage}` : ''}`;
  if (time === null) return `${backup} as of ${formatTime(source.restoreTo)}`;
  return increment !== undefined && periodAround(source.uncertain ?? [], time)
    ? `${backup} before position ${time / SECOND}:${increment}`
    : `${backup} as of ${formatPoint({ time, increment })}`;
}

/** What the status of a Restore says about the storages that it reads and has given up. */
export const sourceStatusOf = ({ source, skipped = [] }: RestoreRequest): SourceStatus => ({
  ...(source && 'storage' in source && { backup: source.name, storage: source.storage }),
  ...(skipped.length > 0 && { skipped }),
});

/** Whether a restore of `selection` includes the namespace. An empty selection includes all. */
export const selects = (selection: readonly string[], namespace: string): boolean =>
  selection.length === 0 ||
  selection.includes(namespace) ||
  selection.includes(`${namespace.split('.')[0]}.*`);

/** Target replica set name to source name, for those that differ. */
export function replicaSetMapping(source: RestoreSource, desired: Desired): Readonly<Record<string, string>> {
  const pairs = source.replicaSets.flatMap(({ name, shardIndex }) => {
    const target = groupsOf(desired).find(
      (group) => group.role !== 'router' && group.shardIndex === shardIndex,
    );
    return target === undefined || target.name === name ? [] : [[target.name, name]];
  });
  return Object.fromEntries(pairs);
}

/** The backup is a copy of the data files. They have the cluster's settings and unfinished migrations, and no write block. */
export const hasDataFiles = ({ source }: ActiveRestore): boolean =>
  source?.snapshot !== undefined || source?.physical === true;

/** The name of the backup's files on its storage. */
export const filesNameOf = (source: RestoreSource): string => storedNameOf(source) ?? '';
