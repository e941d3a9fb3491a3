/** The times to which a database can be restored, and those that damage or a wrong clock leaves out. */

import { perObject } from '../../../../../base/memo.ts';
import { joinPeriods, type Period } from '../../../../../base/uncertainTimes.ts';
import { MINUTE, type Millis } from '../../../../../base/units.ts';
import type { MongoDBStatus } from '../../../../../model/index.ts';
import { clockSkewText } from '../../../../../model/kinds/clockSkew.ts';
import { endFields, knownEnd } from '../../../../../model/kinds/rangeEnd.ts';
import type { BackupInfo } from '../../../../../protocol/backupInfo.ts';
import { memberWithOtherIcu } from '../../../core/collation.ts';
import { type PlannerInput, perInput } from '../../../core/planner.ts';
import { destinationsOf } from '../destinations.ts';
import type { ListedRanges } from '../method.ts';
import { oplogMethodOf } from '../methods.ts';
import { backedUpSets, backupState, isContinuous } from '../state.ts';
import type { BackupRequest, BackupStatus } from '../types.ts';
import {
  allStoredBackups,
  goodBackups,
  hasArchive,
  isContinuation,
  isEarlier,
  precedesRestore,
  startingPoints,
  storageOf,
} from './backups.ts';
import { untilFork } from './forks.ts';
import { hasOnlyOplog, withOtherArchives } from './otherArchives.ts';
import { wasLeftByOutdatedData } from './outdatedData.ts';
import { failedReplayAfter, hasFailedProof, replayableUntil, unrestorable } from './proofs.ts';
import {
  compareEnds,
  endedBy,
  endPointOf,
  exactPeriodsOf,
  periodText,
  type RangeEnd,
  removedShardsOf,
  SHARD_REMOVED,
  startPointOf,
  timeOf,
  uncertainPeriodsOf,
  withoutFuture,
  withRange,
  withReplayLimit,
} from './restorePoints.ts';

type BackupSummary = NonNullable<MongoDBStatus['backup']>;
type Range = BackupSummary['restorable'][number];

/** The end of the range of a backup in the listing of a storage. */
export const listedRangeOf = (folder: ListedRanges, backup: BackupInfo): RangeEnd =>
  oplogMethodOf(backup.snapshot?.source ?? {}).listedRangeEnd(folder, backup);

function reportedRangeEnd(input: PlannerInput, backup: BackupRequest): RangeEnd {
  const { uid, status } = backup;
  if (status.state !== 'Succeeded') return {};
  const listed = storageOf(input, status.storage)?.findings?.find((finding) => finding.uid === uid);
  return oplogMethodOf(status).rangeEnd(input, backup, listed);
}

const rangeEnds = perInput((input) => perObject((backup: BackupRequest) => findRangeEnd(input, backup)));

export const rangeEndOf = (input: PlannerInput, backup: BackupRequest): RangeEnd => rangeEnds(input)(backup);

function findRangeEnd(input: PlannerInput, backup: BackupRequest): RangeEnd {
  const range = withReplayLimit(
    withoutFuture(
      untilFork(input.state, backup.status, reportedRangeEnd(input, backup)),
      backup.status,
      input.now,
    ),
    backup,
  );
  if (range.restorableUntil && !range.rangeEndReason && removedShardsOf(input, backup).length > 0)
    return { ...range, ...SHARD_REMOVED };
  if (range.rangeEndCode !== 'NotSaved') return range;
  // A shard that was added again has a gap since its removal.
  if (backup.status.rangeEndCode === 'ShardRemoved') return { ...range, ...SHARD_REMOVED };
  const end = timeOf(range.restorableUntil ?? backup.status.restoreTo);
  if (wasLeftByOutdatedData(input, backup, end)) return { ...range, ...endedBy(knownEnd('OtherData')) };
  const restore = backupState(input.state).restores?.find((time) => time >= end);
  // A backup between the two began another range, and that is the one which the restore ended.
  const isBetween = ({ status }: BackupRequest): boolean =>
    timeOf(status.startedAt) > end && timeOf(status.startedAt) < (restore ?? 0);
  return restore === undefined || allStoredBackups(input).some(isBetween)
    ? range
    : { ...range, ...endedBy(knownEnd('Restored')) };
}

/** The backup has collations that a member's build cannot open, because it has another ICU version. */
export const hasOtherIcu = (input: PlannerInput, { status }: BackupRequest): boolean =>
  memberWithOtherIcu(input, status.settings?.collation) !== undefined;

/** Data files need as many shards as they were taken from, and only a snapshot brings its own feature compatibility version. */
function isCloneOnly({ state, desired }: PlannerInput, { spec, status }: BackupRequest): boolean {
  const shards = status.source?.replicaSets.filter(({ role }) => role === 'shardServer').length;
  const count = desired.sharded?.shardCount ?? 0;
  if (shards && (spec.type === 'logical' ? shards > count : shards !== count)) return true;
  const fcv = state.replicaSets.find(({ role }) => role !== 'shardServer')?.fcv;
  return spec.type !== 'snapshot' && fcv != null && (status.featureCompatibilityVersion ?? fcv) !== fcv;
}

/** The backups without a known problem, each with the range that no proof has found faulty. */
function usableRanges(input: PlannerInput): readonly (readonly [BackupRequest, Partial<BackupStatus>])[] {
  const backups = allStoredBackups(input).filter(({ status }) => status.problem === undefined);
  const failed = backups.filter(({ status }) => hasFailedProof(status));
  const excluded = new Set([
    ...failed.filter(({ status }) => replayableUntil(status) === undefined),
    ...unrestorable(backups),
  ]);
  const statusOf = (backup: BackupRequest): Partial<BackupStatus> => {
    const { status } = backup;
    const later = failedReplayAfter(failed, backup);
    const replayLimit = later && {
      until: replayableUntil(later.status) ?? startPointOf(later.status).time,
      message: `the proof of snapshot ${later.name} could not replay the oplog`,
    };
    return withRange(status, withReplayLimit(rangeEndOf(input, backup), { status, replayLimit }));
  };
  const damaged = allStoredBackups(input)
    .filter(({ status }) => hasOnlyOplog(status))
    .map(statusOf);
  return backups
    .filter((backup) => !excluded.has(backup))
    .map((backup) => [backup, withOtherArchives(statusOf(backup), damaged)]);
}

export function restorableRanges(input: PlannerInput): readonly Range[] {
  const parts: Range[] = [];
  let firstGrowing = Number.POSITIVE_INFINITY;
  for (const [backup, status] of usableRanges(input)) {
    const { rangeEndCode: code = 'Other', rangeEndReason: reason } = status;
    const ended = reason === undefined ? isEarlier(input, backup) && knownEnd('OtherData') : { code, reason };
    if (status.restorableUntil && !ended && hasArchive(backup) === isContinuous(input))
      firstGrowing = Math.min(firstGrowing, timeOf(status.restoreTo));
    const cloneOnly = isCloneOnly(input, backup) || hasOtherIcu(input, backup);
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

/** Damage directly after a snapshot leaves no range that could show it. Names the first such snapshot between two ranges, unless the range before it ends at damage too. */
export function lostRanges(
  input: PlannerInput,
  ranges: BackupSummary['restorable'],
): Pick<BackupSummary, 'damagedAfter'> {
  const times = goodBackups(input).flatMap((backup) => {
    const { restorableUntil, rangeEndCode } = rangeEndOf(input, backup);
    return (restorableUntil === undefined && rangeEndCode === 'SegmentLost' && backup.status.restoreTo) || [];
  });
  const byRange = Map.groupBy(times, (time) => ranges.findLast(({ from }) => timeOf(from) <= timeOf(time)));
  const damagedAfter = [...byRange].flatMap(([before, after]) =>
    before?.endCode === 'SegmentLost' ? [] : after.slice(0, 1),
  );
  return damagedAfter.length === 0 ? {} : { damagedAfter };
}

/** A clock that was behind has no lasting effect, and would otherwise go unnoticed. */
const REPORTED_FOR: Millis = 2 * MINUTE;

/** The newest backup may have no oplog yet, so the one before it counts too. */
const newestRanges = (input: PlannerInput): readonly RangeEnd[] =>
  startingPoints(input)
    .slice(-2)
    .map((backup) => rangeEndOf(input, backup));

/** The last uncertain period of the oplog that is being saved, until shortly after the saved oplog has passed it. */
function clockSkewOf(input: PlannerInput): Period | undefined {
  const ranges = newestRanges(input).filter(({ rangeEndReason }) => rangeEndReason === undefined);
  const period = joinPeriods(ranges.flatMap(uncertainPeriodsOf)).at(-1);
  if (period === undefined) return undefined;
  const isPassed = ranges.some((range) => endPointOf(range).time >= period.to);
  return isPassed && input.now >= period.to + REPORTED_FOR ? undefined : period;
}

/** The fields of `status.backup` that say what can be restored whatever the clock says. */
export function positionSummary(input: PlannerInput): Pick<BackupSummary, 'latestPosition' | 'clockSkew'> {
  const open = destinationsOf(input)
    .flatMap((each) => newestRanges(each).findLast((range) => range.latest ?? range.rangeEndReason) ?? [])
    .filter(({ rangeEndReason }) => rangeEndReason === undefined);
  const latest = open.sort(compareEnds).at(-1)?.latest;
  const period = clockSkewOf(input);
  return {
    ...(latest && { latestPosition: latest.position }),
    ...(period && { clockSkew: periodText(period) }),
  };
}

export function clockWarnings(input: PlannerInput): readonly string[] {
  const period = clockSkewOf(input);
  return period === undefined
    ? []
    : [clockSkewText(periodText(period), input.desired.backup?.continuous !== undefined)];
}

/** Whether the continuation of the last restore reaches the new writes on this destination, so they need not wait for a base. */
export function continuesRestore(input: PlannerInput): boolean {
  const { storage } = input.desired.backup ?? {};
  const newest = usableRanges(input).findLast(
    ([backup]) => isContinuation(backup) && !isEarlier(input, backup) && backup.status.storage === storage,
  );
  if (newest === undefined || !isContinuous(input) || precedesRestore(input.state, newest[0].status))
    return false;
  const { restorableUntil, rangeEndReason, replicaSets = [] } = newest[1];
  const hasAllSets = backedUpSets(input).every(({ name }) => replicaSets.includes(name));
  return restorableUntil !== undefined && rangeEndReason === undefined && hasAllSets;
}
