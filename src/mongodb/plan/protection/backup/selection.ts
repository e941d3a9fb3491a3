/** Chooses a backup to restore, and the shape of a database that can hold it. */

import { err, ok, type Result } from '../../../../base/result.ts';
import { formatMoment, type Millis, SECOND } from '../../../../base/units.ts';
import type { MongoDBStatus } from '../../../../model/index.ts';
import type { Backup } from '../../../../model/kinds/backup.ts';

type Status = Partial<NonNullable<Backup['status']>>;

export interface Candidate {
  readonly name: string;
  readonly type?: Backup['spec']['type'];
  readonly status: Status;
}

/** `uid` is absent if the database no longer exists. */
export interface Wanted {
  readonly database: string;
  readonly uid?: string | undefined;
  readonly backup?: string | undefined;
  readonly time?: Millis | undefined;
  /** Instead of `time`: the backup whose oplog reaches furthest, which is not always the newest. */
  readonly latest?: boolean;
  /** Also chooses a backup with a known problem, which is otherwise the last resort, unless a restore of it has failed. */
  readonly retest?: boolean;
}

const startOf = ({ status }: Candidate): Millis => Date.parse(status.restoreTo ?? '');
const endOf = ({ status }: Candidate): Millis => Date.parse(status.restorableUntil ?? '');

/** The last time that a backup restores. Undefined if no oplog follows it. */
export const latestTimeOf = (backup: Candidate): string | undefined =>
  endOf(backup) > startOf(backup) ? backup.status.restorableUntil : undefined;

export const reachOf = (backup: Candidate): Millis => Math.max(startOf(backup), endOf(backup) || 0);

export const byReach = (a: Candidate, b: Candidate): number =>
  reachOf(a) - reachOf(b) || startOf(a) - startOf(b);

/** The named backup, or the newest one of the database that can reach `time`. */
export function selectBackup(
  all: readonly Candidate[],
  { database, uid, backup, time, latest = false, retest = false }: Wanted,
): Result<Candidate, string> {
  const named = all
    .filter(
      ({ status }) =>
        status.state === 'Succeeded' && status.phase !== 'Deleting' && status.source?.name === database,
    )
    .filter(({ name }) => backup === undefined || name === backup)
    .sort(latest ? byReach : (a, b) => startOf(a) - startOf(b));
  const own = named.filter(({ status }) => status.source?.uid === uid);
  const second = Math.floor((time ?? 0) / SECOND) * SECOND;
  const reaches = (each: Candidate): boolean =>
    time === undefined || (startOf(each) < second && second <= endOf(each));
  // A time before the database's first backup may be covered by an earlier database of the same name.
  const earlier = latest
    ? own.length === 0
    : time !== undefined && own.every((each) => second <= startOf(each));
  const good = uid === undefined || backup !== undefined || earlier ? named : own;
  if (good.length === 0)
    return err(`${database} has no successful backup${backup === undefined ? '' : ` named ${backup}`}`);
  const reaching = good.filter(reaches);
  const sources = new Map(
    reaching.map(({ name, status }) => [status.source?.uid, `${name} in ${status.prefix}`]),
  );
  if (sources.size > 1)
    return err(
      `there are backups of several databases named ${database}; specify the backup, such as ${[...sources.values()].join(' or ')}`,
    );
  const found = reaching.findLast(({ status }) => retest || status.problem === undefined) ?? reaching.at(-1);
  if (found?.status.problem?.reason === 'RestoreFailed' && !retest && backup === undefined)
    return err(
      `${database} has no usable backup${time === undefined ? '' : ' for that time'}; to try ${found.name} again, specify it (${found.status.problem.message})`,
    );
  if (found !== undefined) return ok(found);
  const ranges = good
    .filter(
      (each, i) =>
        endOf(each) > startOf(each) && good.findIndex((other) => endOf(other) === endOf(each)) === i,
    )
    .map(
      (each) =>
        `${formatMoment(startOf(each) + SECOND)} to ${formatMoment(endOf(each))}${each.status.rangeEndReason ? ` (then ${each.status.rangeEndReason})` : ''}`,
    );
  const available = ranges.length === 0 ? 'no oplog has been saved' : `restorable: ${ranges.join(', ')}`;
  return err(`${database} cannot be restored to ${formatMoment(second)}; ${available}`);
}

/** The topology and version fields of a clone's spec. */
export function cloneShape(
  { source, featureCompatibilityVersion: version }: Status,
  members: number,
): Readonly<Record<string, unknown>> {
  const shardCount = source?.replicaSets.filter(({ role }) => role === 'shardServer').length ?? 0;
  // A single member cannot be restarted without downtime.
  const common = { version, ...(members === 1 && { maintenance: { interruption: 'Allowed' } }) };
  return shardCount === 0
    ? { type: 'ReplicaSet', ...common, members }
    : {
        type: 'ShardedCluster',
        ...common,
        shardCount,
        mongodsPerShardCount: members,
        configServerCount: members,
        mongosCount: Math.min(members, 2),
      };
}

/** The text that follows the times of a restorable range. */
export const rangeNote = ({
  endReason,
  cloneOnly,
}: NonNullable<MongoDBStatus['backup']>['restorable'][number]): string =>
  `${cloneOnly ? ', only as a clone' : ''}${endReason ? `; then ${endReason}` : ''}`;

/** Prefers a suitable backup to a newer one of another type. Admission refuses that type with the reason. */
const preferring =
  (isSuitable: (backup: Candidate) => boolean): typeof selectBackup =>
  (all, wanted) => {
    const chosen = selectBackup(all.filter(isSuitable), wanted);
    return chosen.ok ? chosen : selectBackup(all, wanted);
  };

export const selectSnapshot: typeof selectBackup = preferring(({ status }) => status.snapshot !== undefined);

/** Only a snapshot restores to a position or under a new name, and only a logical backup restores a collection in place. */
export function selectorFor(restore: {
  namespaces?: unknown;
  restoreAs?: unknown;
  oplogPosition?: unknown;
}): typeof selectBackup {
  if ((restore.restoreAs ?? restore.oplogPosition) !== undefined) return selectSnapshot;
  const isSelective = Array.isArray(restore.namespaces) && restore.namespaces.length > 0;
  return isSelective ? preferring(({ type }) => type === 'logical') : selectBackup;
}
