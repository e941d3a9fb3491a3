/**
 * The end of an open range is a heartbeat: it advances every few seconds, and needs no decision. These functions recognize
 * such a report, and apply it to a stored status. They only move the end of a range that the planner has found open.
 */
import { equalValues } from '../../../../../base/equal.ts';
import { CLOCK_TOLERANCE } from '../../../../../base/uncertainTimes.ts';
import type { Millis } from '../../../../../base/units.ts';
import type { MongoDBStatus } from '../../../../../model/index.ts';
import { type ArchiveFacts, archiveFields, archivesIn } from '../../../../../protocol/archive.ts';
import type { MemberFacts } from '../../../../../protocol/facts.ts';
import type { OplogRange } from '../../../../../protocol/oplogRanges.ts';
import { compareEnds, type RangeEnd, timeOf, timeText } from '../catalog/restorePoints.ts';
import type { BackupStatus } from '../types.ts';
import { archiveRange } from './archiveRange.ts';

type Status = Partial<BackupStatus>;
type Summary = NonNullable<MongoDBStatus['backup']>;

/** The ranges of one directory, by replica set. */
export type SetRanges = Readonly<Record<string, readonly OplogRange[]>>;

/** Whether the range can grow, and no clock is wrong. */
export const isRoutine = ({ end, endReason, writtenAt }: OplogRange, now: Millis): boolean =>
  endReason === undefined && writtenAt === undefined && end <= now + CLOCK_TOLERANCE;

function onlyAdvanced(
  { ranges: earlier = [], written: _, ...before }: ArchiveFacts,
  { ranges = [], written: __, ...after }: ArchiveFacts,
  now: Millis,
): boolean {
  if (!equalValues(before, after)) return false;
  // The ranges of a standby count only while no member is active.
  if (after.state === 'standby') return true;
  const [was, is] = [earlier.at(-1), ranges.at(-1)];
  if (after.state !== 'active' || was === undefined || is === undefined) return equalValues(earlier, ranges);
  const movedBack = [...ranges.slice(0, -1), { ...is, end: was.end, limit: was.limit }];
  return is.end >= was.end && isRoutine(is, now) && equalValues(earlier, movedBack);
}

/** Whether two reports of a member differ at most in how far its archives reach. */
export function isHeartbeat(before: MemberFacts, after: MemberFacts, now: Millis): boolean {
  const [earlier, archives] = [archivesIn(before.backup), archivesIn(after.backup)];
  return (
    archives.length > 0 &&
    archives.length === earlier.length &&
    archives.every((archive, i) => onlyAdvanced(earlier[i] as ArchiveFacts, archive, now)) &&
    equalValues(before, { ...after, backup: { ...after.backup, ...archiveFields(earlier) } })
  );
}

/** Where the reported ranges put the end of this snapshot's range. Undefined if only the planner can tell. */
export function reportedOpenEnd(status: Status, archiveRanges: SetRanges | undefined): RangeEnd | undefined {
  const isOpen = (range: RangeEnd): boolean =>
    range.restorableUntil !== undefined &&
    range.rangeEndReason === undefined &&
    !range.uncertainTimes?.some(({ to }) => timeOf(to) > timeOf(status.restorableUntil));
  if (!archiveRanges || !status.continuous || status.state !== 'Succeeded' || !isOpen(status))
    return undefined;
  const reported = archiveRange({ ranges: [], archiveRanges }, status);
  const { uncertainTimes: _, ...end } = reported;
  return isOpen(reported) && Boolean(end.latest) === Boolean(status.latest) ? end : undefined;
}

const furthest = (snapshots: readonly Status[]): Status | undefined => snapshots.toSorted(compareEnds).at(-1);

function extendRanges(ranges: Summary['restorable'], snapshots: readonly Status[]): Summary['restorable'] {
  const last = ranges.at(-1);
  if (last === undefined || last.endReason !== undefined) return ranges;
  const to = furthest(
    snapshots.filter(({ restoreTo }) => timeOf(restoreTo) <= timeOf(last.to)),
  )?.restorableUntil;
  return to !== undefined && timeOf(to) > timeOf(last.to) ? ranges.with(-1, { ...last, to }) : ranges;
}

/** Extends the ranges of a backup summary. `snapshots` are the newest of each storage, with their current ranges. */
export function extendSummary(summary: Summary, snapshots: readonly Status[], now: Millis): Summary {
  const saved = (known: string | undefined, among: readonly Status[]): { savedUntil?: string } => {
    const until = Math.min(timeOf(furthest(among)?.restorableUntil), now);
    return until > timeOf(known) ? { savedUntil: timeText(until) } : {};
  };
  const { archive, destinations, latestPosition: position } = summary;
  const { latest } = furthest(snapshots) ?? {};
  const isLater = position && latest && compareEnds({ latest }, { latest: { ...latest, position } }) > 0;
  return {
    ...summary,
    restorable: extendRanges(summary.restorable, snapshots),
    ...(isLater && { latestPosition: latest.position }),
    ...(archive && { archive: { ...archive, ...saved(archive.savedUntil, snapshots) } }),
    ...(destinations && {
      destinations: destinations.map((each) => {
        const own = snapshots.filter(({ storage }) => storage === each.storage);
        return { ...each, ...saved(each.savedUntil, own), restorable: extendRanges(each.restorable, own) };
      }),
    }),
  };
}
