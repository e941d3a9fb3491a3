/** How far the oplog archive continues a snapshot. */
import { type RestorePoint, timestampOf } from '../../../../../base/oplogPosition.ts';
import { joinPeriods } from '../../../../../base/uncertainTimes.ts';
import { type Millis, SECOND } from '../../../../../base/units.ts';
import { otherEnd } from '../../../../../model/kinds/rangeEnd.ts';
import { isLaterHistory } from '../../../../../protocol/dataDirectory.ts';
import type { CheckedRanges, OplogRange } from '../../../../../protocol/oplogRanges.ts';
import { timeOf, timeText } from '../catalog/backups.ts';
import {
  compareEnds,
  endedBy,
  periodText,
  precedes,
  type RangeEnd,
  reportedEnd,
  startPointOf,
  uncertainPeriodsOf,
  withExactEnd,
} from '../catalog/restorePoints.ts';
import type { BackupStatus } from '../types.ts';

const NOT_ARCHIVED = endedBy(otherEnd('the archive lacks the oplog after the snapshot'));

/** Timestamps alone cannot tell. After a clock was ahead, all share one second, and a restore can take them back. */
function beginsBefore({ start, first }: OplogRange, point: RestorePoint, term: number | undefined): boolean {
  if (start > point.time) return false;
  if (first === undefined || term === undefined) return true;
  const isLaterInSecond =
    first.seconds * SECOND === point.time && first.increment >= (point.increment || Infinity);
  return !isLaterInSecond && !isLaterHistory(term, first.term);
}

function rangeOfSet(ranges: readonly OplogRange[], start: RestorePoint, term: number | undefined): RangeEnd {
  const range = ranges.findLast((each) => beginsBefore(each, start, term));
  if (range === undefined) return NOT_ARCHIVED;
  const { end, limit, writtenAt = end, uncertain = [] } = range;
  const isOfEarlierData = limit !== undefined && term !== undefined && isLaterHistory(limit.term, term);
  if (range === ranges.at(-1) && (end < start.time || isOfEarlierData)) return {};
  const ended = reportedEnd(range);
  if (isOfEarlierData) return ended;
  const endPoint = { time: end, increment: limit?.increment };
  const hasLaterWrites = precedes(start, endPoint) && timestampOf(start) < timestampOf(endPoint);
  const periods = uncertain.filter(({ to }) => to > start.time);
  return {
    ...ended,
    ...(end > start.time && { restorableUntil: timeText(end) }),
    ...(limit &&
      hasLaterWrites && {
        latest: { position: `${limit.seconds}:${limit.increment}`, time: timeText(writtenAt) },
      }),
    ...(periods.length > 0 && { uncertainTimes: periods.map(periodText) }),
  };
}

/** It ends with the replica set whose archive ends first, and a wrong clock in any of them concerns all. */
export function archiveRange({ archiveRanges = {} }: CheckedRanges, status: Partial<BackupStatus>): RangeEnd {
  const start = startPointOf(status);
  const ends = (status.replicaSets ?? []).map((set) => {
    const files = status.snapshot?.parts?.find(({ replicaSet }) => replicaSet === set) ?? status.snapshot;
    return rangeOfSet(archiveRanges[set] ?? [], start, files?.term);
  });
  const isOpen = (end: RangeEnd): number => Number(end.rangeEndReason === undefined);
  const [first = {}] = ends.toSorted((a, b) => compareEnds(a, b) || isOpen(a) - isOpen(b));
  const periods = joinPeriods(ends.flatMap(uncertainPeriodsOf));
  if (periods.length === 0) return first;
  const writtenAt: Millis = Math.min(...ends.map(({ latest }) => timeOf(latest?.time) || Infinity));
  const latest = first.latest && { ...first.latest, time: timeText(writtenAt) };
  return withExactEnd(
    { ...first, ...(latest && { latest }), uncertainTimes: periods.map(periodText) },
    start.time,
  );
}
