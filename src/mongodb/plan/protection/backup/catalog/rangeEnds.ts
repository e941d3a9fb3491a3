/** Combines what the members, the storage checks and failed restores show about the end of a range. */
import { timestampOf } from '../../../../../base/oplogPosition.ts';
import { knownEnd } from '../../../../../model/kinds/rangeEnd.ts';
import { awaitsArchive } from '../../../core/activity/backup.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import type { BackupRequest, BackupStatus } from '../types.ts';
import {
  compareEnds,
  endedBy,
  endPointOf,
  type RangeEnd,
  rangeFieldsOf,
  startPointOf,
  timeText,
  withExactEnd,
} from './restorePoints.ts';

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
