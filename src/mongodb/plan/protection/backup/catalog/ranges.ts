/** The times to which a database can be restored. */

import { timestampOf } from '../../../../../base/oplogPosition.ts';
import type { Millis } from '../../../../../base/units.ts';
import type { MongoDBStatus } from '../../../../../model/index.ts';
import { endFields, type KnownRangeEnd, knownEnd, otherEnd } from '../../../../../model/kinds/rangeEnd.ts';
import { type BackupInfo, topologyOf } from '../../../../../protocol/backupInfo.ts';
import { defaultWriteConcern } from '../../../../../protocol/databaseSettings.ts';
import type { CheckedRanges, OplogRange } from '../../../../../protocol/oplogRanges.ts';
import type { PbmInventory } from '../../../../../protocol/pbm/contract.ts';
import type { StoredBackups } from '../../../../../protocol/storageCommands.ts';
import { awaitsArchive } from '../../../core/activity/backup.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import { isArchivedTo, reportedArchive } from '../archive/archive.ts';
import { archiveRange } from '../archive/archiveRange.ts';
import { inventoryOf } from '../goals.ts';
import { isContinuous } from '../policy.ts';
import { backupState } from '../state.ts';
import type { BackupRequest, BackupStatus } from '../types.ts';
import {
  allStoredBackups,
  hasArchive,
  isEarlier,
  storageOf,
  succeededStatus,
  timeOf,
  timeText,
} from './backups.ts';
import {
  compareEnds,
  endedBy,
  endPointOf,
  exactPeriodsOf,
  periodText,
  type RangeEnd,
  rangeFieldsOf,
  reportedEnd,
  startPointOf,
  uncertainPeriodsOf,
  withExactEnd,
  withoutFuture,
} from './restorePoints.ts';

type Range = NonNullable<MongoDBStatus['backup']>['restorable'][number];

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

const SHARD_REMOVED = endedBy(knownEnd('ShardRemoved'));
/** The reasons for which Belay stops an archive. A last upload can still extend a range that has one of them. */
const STOP_CODES: readonly KnownRangeEnd[] = ['ShardRemoved', 'StorageChanged', 'WindowRemoved'];

const removedShardsOf = ({ state }: PlannerInput, { status }: BackupRequest): readonly string[] =>
  (status.source?.replicaSets ?? [])
    .filter(
      ({ shardIndex }) =>
        shardIndex !== undefined && !state.replicaSets.some((set) => set.shardIndex === shardIndex),
    )
    .map(({ name }) => name)
    .filter((name) => !awaitsArchive(state, name));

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

/** Of a backup in the listing of a storage. An older agent does not list the archive. */
export function listedRangeOf(
  folder: Omit<StoredBackups, 'prefix' | 'backups'>,
  backup: BackupInfo,
): RangeEnd {
  const sets = backup.replicaSets.map(({ name }) => name);
  if (!backup.snapshot?.source.continuous) {
    const earlier = folder.earlierTopologies?.[topologyOf(backup)];
    const range = rangeOf(earlier ?? folder, backup);
    // The oplog of the config servers records an addition. That of a removed shard just ends.
    const ended = earlier && range.restorableUntil && sets.length > 1;
    return ended ? { ...SHARD_REMOVED, ...range } : range;
  }
  return folder.archiveRanges === undefined ? {} : archiveRange(folder, succeededStatus(backup));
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

export const withRange = (
  {
    restorableUntil: _until,
    rangeEndReason: _reason,
    rangeEndCode: _code,
    latest: _latest,
    uncertainTimes: _uncertain,
    ...status
  }: Partial<BackupStatus>,
  range: RangeEnd,
): Partial<BackupStatus> => ({ ...status, ...range });

/** PBM's inventory, if it describes the database's own folder on this storage. */
export function inventoryOn(input: PlannerInput, storage: string | undefined): PbmInventory | null {
  const { applied, job } = backupState(input.state);
  const inventory = inventoryOf(input);
  const current = applied !== null && applied.config.storage === storage && job?.task.kind !== 'configure';
  return current && inventory?.storage === storageOf(input, storage)?.location ? inventory : null;
}

export function rangeEndOf(input: PlannerInput, backup: BackupRequest): RangeEnd {
  const range = withReplayLimit(
    withoutFuture(reportedRangeEnd(input, backup), backup.status, input.now),
    backup,
  );
  if (range.restorableUntil && !range.rangeEndReason && removedShardsOf(input, backup).length > 0)
    return { ...range, ...SHARD_REMOVED };
  if (range.rangeEndCode !== 'NotSaved') return range;
  // A shard that was added again has a gap since its removal.
  if (backup.status.rangeEndCode === 'ShardRemoved') return { ...range, ...SHARD_REMOVED };
  const end = timeOf(range.restorableUntil ?? backup.status.restoreTo);
  const restore = backupState(input.state).restores?.find((time) => time >= end);
  // A backup between the two began another range, and that is the one which the restore ended.
  const isBetween = ({ status }: BackupRequest): boolean =>
    timeOf(status.startedAt) > end && timeOf(status.startedAt) < (restore ?? 0);
  return restore === undefined || allStoredBackups(input).some(isBetween)
    ? range
    : { ...range, ...endedBy(knownEnd('Restored')) };
}

/** From PBM or, while it cannot report, from the storage. */
function reportedRangeEnd(input: PlannerInput, backup: BackupRequest): RangeEnd {
  const { uid, spec, status } = backup;
  if (status.state !== 'Succeeded') return {};
  const pitr = isEarlier(input, backup) ? undefined : inventoryOn(input, status.storage)?.pitr;
  const listed = storageOf(input, status.storage)?.findings?.find((finding) => finding.uid === uid);
  if (hasArchive(backup)) return archivedRangeEnd(input, backup, listed);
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

function archivedRangeEnd(input: PlannerInput, backup: BackupRequest, listed: RangeEnd = {}): RangeEnd {
  const { status } = backup;
  if (isEarlier(input, backup)) return withListedRange(status, listed);
  const restoreTo = timeOf(status.restoreTo);
  if (restoreTo < (backupState(input.state).archive?.pruned[status.storage ?? '']?.before ?? 0)) return {};
  const location = storageOf(input, status.storage)?.location;
  const sets = status.replicaSets ?? [];
  const active = sets.length > 0 && reportedArchive(input, location, 'active', sets);
  if (active) return withListedRange(archiveRange(active, status), listed);
  const stopped = reportedArchive(input, location, 'stopped', sets);
  const last = archiveRange(stopped ?? { ranges: [] }, status);
  const earlierStop = STOP_CODES.find((code) => code === status.rangeEndCode);
  const known = earlierStop ? withoutReason(status) : status;
  const isLater = compareEnds(last, known) > 0;
  const range = withListedRange(isLater ? withListedRange(known, last) : known, listed);
  if (range.rangeEndReason !== undefined) return range;
  const stop = earlierStop ?? stopCode(input, backup, location);
  return stop === undefined ? range : { ...range, ...endedBy(knownEnd(stop)) };
}

const withoutReason = ({ rangeEndReason: _, ...range }: RangeEnd): RangeEnd => rangeFieldsOf(range);

/** Why the members no longer archive the oplog that would continue this snapshot. */
function stopCode(
  input: PlannerInput,
  backup: BackupRequest,
  location: string | undefined,
): KnownRangeEnd | undefined {
  if (removedShardsOf(input, backup).length > 0) return 'ShardRemoved';
  if (isArchivedTo(input, location)) return undefined;
  return isContinuous(input) ? 'StorageChanged' : 'WindowRemoved';
}

/** Data files need as many shards as they were taken from, and PBM needs the same feature compatibility version. */
function isCloneOnly({ state, desired }: PlannerInput, { spec, status }: BackupRequest): boolean {
  const shards = status.source?.replicaSets.filter(({ role }) => role === 'shardServer').length;
  const count = desired.sharded?.shardCount ?? 0;
  if (shards && (spec.type === 'logical' ? shards > count : shards !== count)) return true;
  const fcv = state.replicaSets.find(({ role }) => role !== 'shardServer')?.fcv;
  return spec.type !== 'snapshot' && fcv != null && (status.featureCompatibilityVersion ?? fcv) !== fcv;
}

export function restorableRanges(input: PlannerInput): readonly Range[] {
  const parts: Range[] = [];
  let firstGrowing = Number.POSITIVE_INFINITY;
  for (const backup of allStoredBackups(input).filter(({ status }) => status.problem === undefined)) {
    const status = withRange(backup.status, rangeEndOf(input, backup));
    const { rangeEndCode: code = 'Other', rangeEndReason: reason } = status;
    const ended = reason === undefined ? isEarlier(input, backup) && knownEnd('OtherData') : { code, reason };
    if (status.restorableUntil && !ended && hasArchive(backup) === isContinuous(input))
      firstGrowing = Math.min(firstGrowing, timeOf(status.restoreTo));
    const cloneOnly = isCloneOnly(input, backup);
    const uncertain = uncertainPeriodsOf(status);
    for (const period of exactPeriodsOf(status)) {
      const isLast = period.to === timeOf(status.restorableUntil);
      const cause =
        (isLast && ended) || (uncertain.some(({ from }) => from === period.to) && knownEnd('WrongClock'));
      const range = {
        ...periodText(period),
        ...(cause && endFields(cause)),
        ...(cloneOnly && { cloneOnly }),
      };
      parts.push(range);
    }
  }
  const ranges: Range[] = [];
  for (const range of parts.toSorted((a, b) => timeOf(a.from) - timeOf(b.from))) {
    const last = ranges.at(-1);
    if (last === undefined || timeOf(range.from) > timeOf(last.to) || last.cloneOnly !== range.cloneOnly)
      ranges.push(range);
    else if (timeOf(range.to) > timeOf(last.to)) ranges[ranges.length - 1] = { ...range, from: last.from };
  }
  // The last upload to the old storage can be the latest for a moment, although its successor continues the range.
  return ranges.map((range) => {
    const { endCode, endReason: _, ...open } = range;
    const handedOver = endCode === 'StorageChanged' || endCode === 'WindowRemoved';
    return handedOver && range === ranges.at(-1) && firstGrowing <= timeOf(range.to) ? open : range;
  });
}
