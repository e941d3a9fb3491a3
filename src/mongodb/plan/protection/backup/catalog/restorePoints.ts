/** The oplog positions and the times of day that a backup restores. They differ after a clock was wrong. */

import { parsePosition, type RestorePoint, timestampOf } from '../../../../../base/oplogPosition.ts';
import {
  CLOCK_TOLERANCE,
  joinPeriods,
  type Period,
  periodAround,
} from '../../../../../base/uncertainTimes.ts';
import { formatMoment, type Millis, SECOND } from '../../../../../base/units.ts';
import type { Backup } from '../../../../../model/kinds/backup.ts';
import { WRONG_CLOCK } from '../../../../../model/kinds/clockSkew.ts';
import { type EndCause, knownEnd } from '../../../../../model/kinds/rangeEnd.ts';
import type { OplogRange } from '../../../../../protocol/oplogRanges.ts';
import { awaitsArchive } from '../../../core/activity/backup.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import type { BackupRequest, BackupStatus } from '../types.ts';

type Status = Partial<NonNullable<Backup['status']>>;

/** How far the oplog continues a backup. */
export type RangeEnd = Pick<
  Status,
  'restorableUntil' | 'rangeEndReason' | 'rangeEndCode' | 'latest' | 'uncertainTimes'
>;

/** The time of a timestamp in a status; 0 without one. */
export const timeOf = (text: string | undefined): Millis => (text === undefined ? 0 : Date.parse(text));
export const timeText = (time: Millis): string => new Date(time).toISOString();

/** Where the backup's own data ends in the oplog. Without an increment, only the second is known. */
export const startPointOf = ({ oplogPosition = '', restoreTo }: Status): RestorePoint =>
  parsePosition(oplogPosition) ?? { time: timeOf(restoreTo) };

export const endPointOf = ({ latest, restorableUntil }: RangeEnd): RestorePoint =>
  parsePosition(latest?.position ?? '') ?? { time: timeOf(restorableUntil) };

/** Negative if `a` ends earlier in the oplog than `b`. */
export const compareEnds = (a: RangeEnd, b: RangeEnd): number =>
  Number(timestampOf(endPointOf(a)) - timestampOf(endPointOf(b)));

/** Whether the backup's own data is known to have no write at or after the point. */
export const precedes = (start: RestorePoint, point: RestorePoint): boolean =>
  start.increment === undefined || point.increment === undefined
    ? start.time < point.time
    : timestampOf(start) <= timestampOf(point);

export const rangeFieldsOf = ({
  restorableUntil,
  rangeEndReason,
  rangeEndCode = 'Other',
  latest,
  uncertainTimes,
}: RangeEnd): RangeEnd => ({
  ...(restorableUntil && { restorableUntil }),
  ...(rangeEndReason && { rangeEndReason, rangeEndCode }),
  ...(latest && { latest }),
  ...(uncertainTimes && { uncertainTimes }),
});

/** The cause in the fields of a backup's range. */
export const endedBy = ({ code, reason }: EndCause): RangeEnd => ({
  rangeEndReason: reason,
  rangeEndCode: code,
});

/** The `RangeEnd` of a range that an agent reports. Empty if that range can still grow. */
export const reportedEnd = ({
  endCode = 'Other',
  endReason,
}: Pick<OplogRange, 'endCode' | 'endReason'>): RangeEnd =>
  endReason === undefined ? {} : endedBy({ code: endCode, reason: endReason });

export const uncertainPeriodsOf = ({ uncertainTimes = [] }: RangeEnd): readonly Period[] =>
  joinPeriods(uncertainTimes.map(({ from, to }) => ({ from: timeOf(from), to: timeOf(to) })));

export const periodText = ({ from, to }: Period): { readonly from: string; readonly to: string } => ({
  from: timeText(from),
  to: timeText(to),
});

/** The parts of a backup's range that can be restored by the time of day. */
export function exactPeriodsOf(status: Status): readonly Period[] {
  const end = timeOf(status.restorableUntil);
  const exact: Period[] = [];
  let next = startPointOf(status).time;
  for (const { from, to } of uncertainPeriodsOf(status).filter(({ from }) => from < end)) {
    if (from > next) exact.push({ from: next, to: from });
    next = Math.max(next, to);
  }
  return status.restorableUntil !== undefined && next <= end ? [...exact, { from: next, to: end }] : exact;
}

/** Moves `restorableUntil` back to the last time that is exact. `start` is the second of the backup's own data. */
export function withExactEnd({ restorableUntil, ...range }: RangeEnd, start: Millis): RangeEnd {
  const end = timeOf(restorableUntil);
  const exact = periodAround(uncertainPeriodsOf(range), end)?.from ?? end;
  return { ...range, ...(exact > start && { restorableUntil: timeText(exact) }) };
}

/**
 * Compares a range with the control plane's clock. The oplog itself does not show a clock that is still ahead, and neither do
 * oplog chunks. The times since the backup's last exact one stay uncertain, also after the clock has passed them.
 */
export function withoutFuture(range: RangeEnd, known: Status, now: Millis): RangeEnd {
  const start = startPointOf(known).time;
  const end = endPointOf(range).time;
  const remembered = known.uncertainTimes?.filter(({ seenInFuture }) => seenInFuture) ?? [];
  const isFuture = (time: Millis): boolean => time > now + CLOCK_TOLERANCE;
  // The control plane has passed an exact time before, so its own clock has gone back. If the members' did too, the archive shows it.
  const isOwnClockBehind = known.continuous === true && isFuture(timeOf(known.restorableUntil));
  const isAhead = isFuture(end) && !isOwnClockBehind;
  if (end === 0 || (remembered.length === 0 && !isAhead)) return range;
  const fromOplog = range.uncertainTimes?.filter(({ seenInFuture }) => !seenInFuture) ?? [];
  const isExplained = periodAround(uncertainPeriodsOf({ uncertainTimes: fromOplog }), end) !== undefined;
  const lastExact = Math.min(timeOf(known.restorableUntil ?? known.restoreTo), now - (now % SECOND));
  const ahead = joinPeriods([
    ...uncertainPeriodsOf({ uncertainTimes: remembered }),
    ...(isAhead && !isExplained ? [{ from: lastExact, to: end + SECOND }] : []),
  ]);
  const uncertainTimes = [
    ...fromOplog,
    ...ahead.map((each) => ({ ...periodText(each), seenInFuture: true })),
  ];
  const { latest } = range;
  const archivedAt = latest?.position === known.latest?.position ? timeOf(known.latest?.time) : now;
  const dated = latest &&
    isFuture(timeOf(latest.time)) && { ...latest, time: timeText(Math.min(archivedAt, now)) };
  return withExactEnd({ ...range, uncertainTimes, ...(dated && { latest: dated }) }, start);
}

/** Why a time in an uncertain period is refused, and what works instead; null for any other time. */
export function uncertainTimeProblem(
  periods: readonly Period[],
  time: Millis,
  hasPositions: boolean,
): string | null {
  const period = periodAround(periods, time);
  if (period === undefined) return null;
  const [from, to] = [formatMoment(period.from), formatMoment(period.to)];
  const instead = hasPositions
    ? 'to latest, or to an oplog position from belay restore find'
    : 'or restore a newer backup without a time';
  return `between ${from} and ${to}, ${WRONG_CLOCK}; restore to a time outside that period, ${instead}`;
}

export const SHARD_REMOVED = endedBy(knownEnd('ShardRemoved'));

export const removedShardsOf = ({ state }: PlannerInput, { status }: BackupRequest): readonly string[] =>
  (status.source?.replicaSets ?? [])
    .filter(
      ({ shardIndex }) =>
        shardIndex !== undefined && !state.replicaSets.some((set) => set.shardIndex === shardIndex),
    )
    .map(({ name }) => name)
    .filter((name) => !awaitsArchive(state, name));

/** Combines what is known with the last listing of the storage, which may be older but shows missing files. */
export function withListedRange(known: RangeEnd, listed: RangeEnd = {}): RangeEnd {
  const order = compareEnds(listed, known);
  const preferListed =
    order > 0
      ? known.rangeEndReason === undefined
      : listed.rangeEndReason !== undefined && (known.rangeEndReason === undefined || order !== 0);
  return rangeFieldsOf(preferListed ? listed : known);
}

/** Updates the range in a status from a new listing. If an earlier listing has ended the range at missing segments, they may be back. */
export function withRelistedRange(status: Status, listed: RangeEnd = {}): RangeEnd {
  const mayReturn = status.continuous && ['SegmentLost', 'Other'].includes(status.rangeEndCode ?? '');
  return withListedRange(mayReturn && compareEnds(listed, status) > 0 ? {} : status, listed);
}

export function withReplayLimit(
  range: RangeEnd,
  { status, replayLimit }: Pick<BackupRequest, 'status' | 'replayLimit'>,
): RangeEnd {
  if (replayLimit === undefined || timestampOf(endPointOf(range)) <= timestampOf({ time: replayLimit.until }))
    return range;
  const { until, message, damagedUntil } = replayLimit;
  const code = status.continuous && damagedUntil !== undefined ? 'SegmentLost' : 'Other';
  const { latest: _, ...times } = range;
  return withExactEnd(
    { ...times, restorableUntil: timeText(until), ...endedBy({ code, reason: message }) },
    startPointOf(status).time,
  );
}

export function withRange(status: Partial<BackupStatus>, range: RangeEnd): Partial<BackupStatus> {
  const { restorableUntil, rangeEndReason, rangeEndCode, latest, uncertainTimes, ...others } = status;
  return { ...others, ...range };
}
