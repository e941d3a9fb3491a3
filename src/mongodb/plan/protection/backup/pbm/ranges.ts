/** How far PBM's oplog chunks continue a backup. */
import type { Millis } from '../../../../../base/units.ts';
import { knownEnd, otherEnd } from '../../../../../model/kinds/rangeEnd.ts';
import { type BackupInfo, topologyOf } from '../../../../../protocol/backupInfo.ts';
import { defaultWriteConcern } from '../../../../../protocol/databaseSettings.ts';
import type { CheckedRanges, OplogRange } from '../../../../../protocol/oplogRanges.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import { isEarlier } from '../catalog/backups.ts';
import {
  endedBy,
  type RangeEnd,
  removedShardsOf,
  reportedEnd,
  SHARD_REMOVED,
  startPointOf,
  timeOf,
  timeText,
  withListedRange,
} from '../catalog/restorePoints.ts';
import type { ListedRanges } from '../method.ts';
import { backupState } from '../state.ts';
import type { BackupRequest } from '../types.ts';
import { inventoryOn } from './agents.ts';

const rangesFor = (
  { ranges, snapshotRanges, physicalRanges }: CheckedRanges,
  type: string,
): readonly OplogRange[] =>
  (type === 'snapshot' && snapshotRanges) || (type === 'physical' && physicalRanges) || ranges;

function rangeAfter(ranges: readonly OplogRange[], restoreTo: Millis): RangeEnd {
  const range = ranges.findLast(({ start }) => start <= restoreTo);
  if (range === undefined || (range === ranges.at(-1) && range.end < restoreTo)) return {};
  return {
    ...(range.end > restoreTo && { restorableUntil: timeText(range.end) }),
    ...reportedEnd(range),
  };
}

/** PBM replays the oplog onto a physical backup in a replica set of one member, with the backup's default write concern. */
export function physicalReplayProblem(settings: BackupInfo['settings']): string | null {
  const w = String(defaultWriteConcern(settings?.cluster)?.['w'] ?? 1);
  return w === '1' || w === 'majority'
    ? null
    : `PBM cannot replay the oplog onto a physical backup whose default write concern is ${w}`;
}

/** The saved oplog of a removed shard can end before the removal. */
function withRemovedShards(
  range: RangeEnd,
  { removedShards }: CheckedRanges,
  shards: readonly string[],
  restoreTo: Millis,
): RangeEnd {
  return shards
    .map((shard) => ({
      ...rangeAfter(removedShards?.[shard] ?? [], restoreTo),
      ...SHARD_REMOVED,
    }))
    .reduce<RangeEnd>((a, b) => (timeOf(b.restorableUntil) < timeOf(a.restorableUntil) ? b : a), range);
}

export function rangeOf(
  ranges: CheckedRanges,
  {
    type,
    restoreTo,
    settings,
  }: Pick<BackupInfo, 'type' | 'restoreTo'> & { readonly settings?: BackupInfo['settings'] },
): RangeEnd {
  const range = rangeAfter(rangesFor(ranges, type), restoreTo);
  const problem = type === 'physical' && range.restorableUntil && physicalReplayProblem(settings);
  return problem ? endedBy(otherEnd(problem)) : range;
}

export function listedPbmRangeEnd(folder: ListedRanges, backup: BackupInfo): RangeEnd {
  const earlier = folder.earlierTopologies?.[topologyOf(backup)];
  const range = rangeOf(earlier ?? folder, backup);
  // The oplog of the config servers records an addition. That of a removed shard just ends.
  const hasEnded = earlier && range.restorableUntil && backup.replicaSets.length > 1;
  return hasEnded ? { ...SHARD_REMOVED, ...range } : range;
}

/** From PBM or, while it cannot report, from the storage. */
export function pbmRangeEnd(
  input: PlannerInput,
  backup: BackupRequest,
  listed: RangeEnd | undefined,
): RangeEnd {
  const { spec, status } = backup;
  const pitr = isEarlier(input, backup) ? undefined : inventoryOn(input, status.storage)?.pitr;
  if (pitr === undefined || pitr.unchecked) return withListedRange(status, listed);
  const restoreTo = startPointOf(status).time;
  const removed = [
    ...removedShardsOf(input, backup),
    ...(status.replicaSets ?? []).filter((set) => pitr.removedShards?.[set]),
  ];
  const range = rangeOf(pitr, { type: spec.type, restoreTo, settings: status.settings });
  const reported = withRemovedShards(range, pitr, removed, restoreTo);
  const earlier = rangeBeforeNewShard(input, backup, reported, listed);
  if (timeOf(earlier.restorableUntil) > timeOf(reported.restorableUntil)) return earlier;
  return timeOf(listed?.restorableUntil) > timeOf(reported.restorableUntil)
    ? reported
    : withListedRange(reported, listed);
}

/** PBM's inventory omits the periods in which a current shard was absent. The status has them until the storage is listed. */
function rangeBeforeNewShard(
  { state, desired }: PlannerInput,
  { status }: BackupRequest,
  reported: RangeEnd,
  listed: RangeEnd = {},
): RangeEnd {
  if (desired.sharded === null || timeOf(status.restoreTo) < backupState(state).oplogPrunedTo) return {};
  // The inventory can show the shard before the state does.
  const added = state.replicaSets.some(
    ({ name, role, registered }) =>
      role === 'shardServer' &&
      (registered || !reported.restorableUntil) &&
      status.replicaSets?.includes(name) === false,
  );
  if (listed.rangeEndReason && (added || !reported.restorableUntil)) return withListedRange({}, listed);
  return added ? { ...endedBy(knownEnd('ShardAdded')), ...withListedRange(status) } : {};
}
