/** The moment that a restore returns to, and the backup that reaches it. */
import type { WriteRow } from '../../api/oplogSearch.ts';
import { parsePosition } from '../../base/oplogPosition.ts';
import { definedFields } from '../../base/records.ts';
import { err, ok, type Result } from '../../base/result.ts';
import { formatMoment, type Millis, SECOND } from '../../base/units.ts';
import { describeRow } from '../../model/display/destructiveWrites.ts';
import { isBackupsOnlySpec } from '../../model/kinds/backupsOnly.ts';
import { type Loose, mapAt } from '../../model/schema/paths.ts';
import {
  type Candidate,
  type RestoreTarget,
  reachOf,
  selectBackup,
} from '../../mongodb/plan/protection/backup/catalog/selection.ts';
import { specForBackup } from '../../mongodb/plan/protection/restore/cloneSpec.ts';
import type { Backup, MongoDB } from '../api/types.ts';
import { databaseUrl, inputTime, utc } from '../ui/format.ts';
import { type ChosenWrite, type Moment, momentParameters } from './restoreForm.ts';

/** A backup that can be restored, and the time of its data. */
export interface Point extends Required<Candidate> {
  readonly at: Millis;
}

export const atTime = (time: Millis | string): Moment => ({ kind: 'time', time: inputTime(time) });

export const beforeRow = (row: WriteRow): Moment => ({
  kind: 'write',
  write: { position: row.position, time: row.time, backup: row.backup, description: describeRow(row) },
});

/** The writes of one transaction share their position. */
export const isRowOf = (write: ChosenWrite | undefined, row: WriteRow): boolean =>
  write?.position === row.position && write.description === describeRow(row);

export const isSnapshot = ({ type }: Point): boolean => type === 'snapshot';

/** Newest first. */
export const pointsOf = (database: MongoDB, backups: readonly Backup[]): readonly Point[] =>
  backups
    .filter(
      ({ metadata }) => metadata.namespace === database.metadata.namespace && !metadata.deletionTimestamp,
    )
    .flatMap(({ metadata, spec, status }) =>
      status?.state === 'Succeeded' && status.restoreTo
        ? { name: metadata.name, type: spec.type, status, at: Date.parse(status.restoreTo) }
        : [],
    )
    .sort((a, b) => b.at - a.at);

/** The address of the guided restore, which can name the moment. */
export const restoreUrl = ({ metadata }: MongoDB, moment?: Moment): string =>
  databaseUrl(metadata, 'restore') + (moment ? `?${new URLSearchParams(momentParameters(moment))}` : '');

export interface Source {
  /** The fields of the Restore. Absent for the latest data, whose target the control plane chooses. */
  readonly target?: RestoreTarget & { readonly backup: string };
  readonly at: Millis;
  /** The restored data has the writes before this oplog position. */
  readonly position: string;
  /** Completes "Restore it …". */
  readonly text: string;
}

/** The error says what is missing, or why the moment cannot be restored. */
export function sourceOf(
  { metadata }: MongoDB,
  points: readonly Point[],
  moment: Moment,
): Result<Source, string> {
  const select = (
    wanted: object,
    rest: Omit<Source, 'target'> & { target: RestoreTarget },
    from = points,
  ): Result<Source, string> => {
    const found = selectBackup(from, { database: metadata.name, uid: metadata.uid, ...wanted });
    return found.ok ? ok({ ...rest, target: { backup: found.value.name, ...rest.target } }) : found;
  };
  const startOf = (second: Millis): string => `${Math.floor(second / SECOND)}:0`;
  if (moment.kind === 'latest') {
    if (points.length === 0) return err('There is no backup.');
    const at = Math.max(...points.map(reachOf));
    return ok({
      at,
      position: startOf(at + SECOND),
      text: `with its latest writes (saved until ${utc(at)} UTC)`,
    });
  }
  if (moment.kind === 'backup') {
    const at = points.find(({ name }) => name === moment.backup)?.at ?? 0;
    const text = `as it was at ${utc(at)} UTC`;
    return select({ backup: moment.backup }, { target: {}, at, position: startOf(at + SECOND), text });
  }
  if (moment.kind === 'time') {
    const at = Date.parse(`${moment.time}Z`);
    if (Number.isNaN(at)) return err('Enter a date and time.');
    const target = { pointInTime: formatMoment(at) };
    return select({ time: at }, { target, at, position: startOf(at), text: `as it was at ${utc(at)} UTC` });
  }
  const point = parsePosition(moment.write?.position ?? '');
  if (moment.write === undefined || point === undefined) return err('Search the oplog, and select a write.');
  const { description, time, position, backup } = moment.write;
  const text = `as it was just before the ${description} at ${utc(time)} UTC`;
  return select(
    { backup, ...point },
    { target: { oplogPosition: position }, at: Date.parse(time), position, text },
    points.filter(isSnapshot),
  );
}

/** The members, volumes and memory of a database or of one of its parts. */
function sizeOf(part: unknown): Loose {
  const { members, memberConfig, resources, storage } = mapAt(part);
  return definedFields({ members, memberConfig, resources, storage });
}

/** The spec of a clone that is as large as its source. The backup decides the number of shards. */
export function cloneSpecOf({ spec }: MongoDB, backup: Point, dataSource: Loose): Loose {
  // The spec describes only Belay's hidden member.
  if (isBackupsOnlySpec(spec))
    return specForBackup(backup, undefined, spec, { storage: spec.storage, dataSource });
  const sharded = spec.type === 'ShardedCluster' && {
    mongodsPerShardCount: spec.mongodsPerShardCount,
    configServerCount: spec.configServerCount,
    mongosCount: spec.mongosCount,
    shard: sizeOf(spec.shard),
    configSrv: sizeOf(spec.configSrv),
    mongos: sizeOf(spec.mongos),
  };
  const members = spec.type === 'ReplicaSet' ? spec.members : 1;
  return specForBackup(backup, sharded ? undefined : members, spec, {
    ...sizeOf(spec),
    ...sharded,
    dataSource,
  });
}
