/** Chooses a backup to restore, and the shape of a database that can hold it. */

import { pointOf, type RestorePoint, timestampOf } from '../../../../../base/oplogPosition.ts';
import { err, ok, type Result } from '../../../../../base/result.ts';
import { joinPeriods, periodAround } from '../../../../../base/uncertainTimes.ts';
import { formatMoment, type Millis, SECOND } from '../../../../../base/units.ts';
import type { Backup } from '../../../../../model/kinds/backup.ts';
import { WRONG_CLOCK } from '../../../../../model/kinds/clockSkew.ts';
import { copiesCollections } from '../../../../../model/kinds/restoreNames.ts';
import { isLaterHistory } from '../../../../../protocol/dataDirectory.ts';
import { hasOnlyOplog, sharesOplog, withOtherArchives } from './otherArchives.ts';
import { hasFailedProof } from './proofs.ts';
import {
  endPointOf,
  exactPeriodsOf,
  precedes,
  startPointOf,
  uncertainPeriodsOf,
  uncertainTimeProblem,
} from './restorePoints.ts';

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
  /** With `time`, an oplog position. */
  readonly increment?: number | undefined;
  /** Instead of `time`: the backup whose oplog reaches furthest, which is not always the newest. */
  readonly latest?: boolean;
  /** Lets the choice fall on a backup with a known problem, which is otherwise the last resort, unless a restore of it has failed. */
  readonly retest?: boolean;
}

/** The fields of a Restore or a data source that say how much oplog is replayed. */
export interface RestoreTarget {
  readonly pointInTime?: string | undefined;
  readonly oplogPosition?: string | undefined;
}

const dataTimeOf = ({ status }: Candidate): Millis => Date.parse(status.restoreTo ?? '');
const restorableUntilOf = ({ status }: Candidate): Millis => Date.parse(status.restorableUntil ?? '');

/** Restores all the oplog that follows a backup. Empty if none does. Only the archive knows its end within a second. */
export function latestTargetOf({ status }: Pick<Candidate, 'status'>): RestoreTarget {
  if (status.latest !== undefined) return { oplogPosition: status.latest.position };
  return endPointOf(status).time > startPointOf(status).time
    ? { pointInTime: status.restorableUntil }
    : { pointInTime: undefined };
}

export const hasOplog = (backup: Candidate): boolean => pointOf(latestTargetOf(backup)) !== undefined;

/** Why the latest target would leave out saved writes; null if it has them all. */
export function latestProblem({ name, status }: Candidate): string | null {
  if (status.latest !== undefined) return null;
  const [start, end] = [startPointOf(status).time, endPointOf(status).time];
  if (!status.continuous && end <= start && start > Date.parse(status.restoreTo ?? ''))
    return `the end of the oplog after backup ${name} is unknown, because ${WRONG_CLOCK}; restore that backup without a time, or take a new one`;
  const period = uncertainPeriodsOf(status).find(({ from, to }) => from >= Math.max(start, end) && to > end);
  return period === undefined
    ? null
    : `the oplog of backup ${name} continues after ${formatMoment(period.from)}, but ${WRONG_CLOCK}; restore to that time, take a new backup, or wait until ${formatMoment(period.to)}`;
}

/** Why the backup that reaches furthest is no default: its database has continued with other data. Null if it is one. */
export const replacedDataProblem = ({ name, status }: Candidate): string | null =>
  ['Restored', 'OtherData', 'Forked'].includes(status.rangeEndCode ?? '')
    ? `the current data of ${status.source?.name} has no backup yet, and the oplog of backup ${name} ends because ${status.rangeEndReason}`
    : null;

/** The time of day of the last data that a backup restores. */
export const reachOf = (backup: Candidate): Millis =>
  Math.max(
    dataTimeOf(backup),
    restorableUntilOf(backup) || 0,
    Date.parse(backup.status.latest?.time ?? '') || 0,
  );

const lastTimestampOf = (backup: Candidate): bigint =>
  timestampOf(hasOplog(backup) ? endPointOf(backup.status) : startPointOf(backup.status));

/** A restore to a time before a clock's jump continues with earlier timestamps than the data that it replaced. */
function byHistory({ status: a }: Candidate, { status: b }: Candidate): number {
  const [termA, termB] = [a.snapshot?.term, b.snapshot?.term];
  if (termA === undefined || termB === undefined || a.source?.uid !== b.source?.uid) return 0;
  return Number(isLaterHistory(termB, termA)) - Number(isLaterHistory(termA, termB));
}

export const byReach = (a: Candidate, b: Candidate): number =>
  byHistory(a, b) ||
  Number(lastTimestampOf(a) - lastTimestampOf(b)) ||
  Number(hasFailedProof(b.status)) - Number(hasFailedProof(a.status)) ||
  dataTimeOf(a) - dataTimeOf(b);

/** The candidate with the range that it has if the archives of `others` are read too. */
export function continuedBy(others: readonly Status[], candidate: Candidate): Candidate {
  const status = withOtherArchives(candidate.status, others);
  return status === candidate.status ? candidate : { ...candidate, status };
}

/** In the last second of a range, the agents check a position. */
function reachesPoint({ status }: Candidate, point: RestorePoint): boolean {
  if (!precedes(startPointOf(status), point) || point.time > endPointOf(status).time) return false;
  return point.increment !== undefined || periodAround(uncertainPeriodsOf(status), point.time) === undefined;
}

/** The named backup, or the newest one of the database that can reach `time`. */
export function selectBackup(
  all: readonly Candidate[],
  { database, uid, backup, time, increment, latest = false, retest = false }: Wanted,
): Result<Candidate, string> {
  const damaged = retest ? [] : all.map(({ status }) => status).filter(hasOnlyOplog);
  const named = all
    .filter(
      ({ status }) =>
        status.state === 'Succeeded' && status.phase !== 'Deleting' && status.source?.name === database,
    )
    .filter(({ name }) => backup === undefined || name === backup)
    // Without its oplog, a continuation has only the data of an earlier restore.
    .filter(({ status }) => status.continues === undefined || latest || (backup ?? time) !== undefined)
    .map((each) => continuedBy(damaged, each))
    .sort(latest ? byReach : (a, b) => dataTimeOf(a) - dataTimeOf(b));
  const own = named.filter(({ status }) => status.source?.uid === uid);
  const second = Math.floor((time ?? 0) / SECOND) * SECOND;
  const reaches = (each: Candidate): boolean =>
    time === undefined || reachesPoint(each, { time: second, increment });
  // A time before the database's first backup may be covered by an earlier database of the same name.
  const earlier = latest
    ? own.length === 0
    : time !== undefined &&
      own.every(({ status }) => !precedes(startPointOf(status), { time: second, increment }));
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
  const usable = reaching.filter(({ status }) => retest || status.problem === undefined);
  // Every backup that reaches a time restores the same data, so a doubtful one can be avoided.
  const trusted = usable.filter(
    ({ status }) => time === undefined || (status.suspect === undefined && !hasFailedProof(status)),
  );
  const found = trusted.at(-1) ?? usable.at(-1) ?? reaching.at(-1);
  if (found?.status.problem?.reason === 'RestoreFailed' && !retest && backup === undefined)
    return err(
      `${database} has no usable backup${time === undefined ? '' : ' for that time'}; to try ${found.name} again, specify it (${found.status.problem.message})`,
    );
  if (found !== undefined) return ok(found);
  const hasPositions = good.some(({ status }) => status.latest !== undefined);
  const uncertain = joinPeriods(good.flatMap(({ status }) => uncertainPeriodsOf(status)));
  const wrongClock = increment === undefined ? uncertainTimeProblem(uncertain, second, hasPositions) : null;
  if (wrongClock !== null)
    return err(`${database} cannot be restored to ${formatMoment(second)}: ${wrongClock}`);
  const ranges = good
    .filter(
      (each, i) =>
        restorableUntilOf(each) > dataTimeOf(each) &&
        good.findIndex((other) => restorableUntilOf(other) === restorableUntilOf(each)) === i,
    )
    .flatMap(({ status }) =>
      exactPeriodsOf(status).map(({ from, to }) => {
        const reason = uncertain.some((period) => period.from === to) ? WRONG_CLOCK : status.rangeEndReason;
        return `${formatMoment(Math.min(from + SECOND, to))} to ${formatMoment(to)}${reason ? ` (then ${reason})` : ''}`;
      }),
    );
  const available = ranges.length === 0 ? 'no oplog has been saved' : `restorable: ${ranges.join(', ')}`;
  return err(`${database} cannot be restored to ${formatMoment(second)}; ${available}`);
}

/** For each other storage, the snapshot of the same history from which the oplog reaches the point. */
export function twinsOf(
  all: readonly Candidate[],
  own: Status,
  point: RestorePoint | undefined,
): readonly Candidate[] {
  const { source } = own;
  if (source === undefined || point === undefined) return [];
  const statuses = all.map(({ status }) => status);
  const others = all
    .filter(({ status }) => sharesOplog(own, status) && !status.problem)
    .map((each) => continuedBy(statuses, each));
  return [...Map.groupBy(others, ({ status }) => status.storage).values()].flatMap((snapshots) => {
    const chosen = selectBackup(snapshots, { database: source.name, ...point });
    return chosen.ok ? chosen.value : [];
  });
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

/** Prefers a suitable backup to a newer one of another type. Admission refuses that type with the reason. */
const preferring =
  (isSuitable: (backup: Candidate) => boolean): typeof selectBackup =>
  (all, wanted) => {
    const chosen = selectBackup(all.filter(isSuitable), wanted);
    return chosen.ok ? chosen : selectBackup(all, wanted);
  };

export const selectSnapshot: typeof selectBackup = preferring(({ status }) => status.snapshot !== undefined);

/** Only a snapshot restores to a position or copies collections. Other restores of collections need a logical backup. */
export function selectorFor(restore: {
  namespaces?: unknown;
  restoreAs?: unknown;
  replace?: unknown;
  revert?: unknown;
  users?: unknown;
  oplogPosition?: unknown;
}): typeof selectBackup {
  if (copiesCollections(restore) || restore.oplogPosition !== undefined) return selectSnapshot;
  const isSelective = Array.isArray(restore.namespaces) && restore.namespaces.length > 0;
  return isSelective ? preferring(({ type }) => type === 'logical') : selectBackup;
}
