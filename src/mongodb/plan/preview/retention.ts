/** The backups and restorable times that retention deletes because of a change to `spec.backup`. */
import { formatCount } from '../../../base/units.ts';
import type { PlannerInput } from '../core/planner.ts';
import type { Desired } from '../core/types.ts';
import { archiveStart } from '../protection/backup/archive/retention.ts';
import { goodBackups, hasArchive, mainBackups, storedBackups } from '../protection/backup/catalog/backups.ts';
import { rangeEndOf } from '../protection/backup/catalog/ranges.ts';
import { timeOf } from '../protection/backup/catalog/restorePoints.ts';
import { expiredOn, oldestBase } from '../protection/backup/catalog/retention.ts';
import { destinationsOf } from '../protection/backup/destinations.ts';
import type { BackupRequest } from '../protection/backup/types.ts';
import { listed, lostTimeText, type Span, without } from './lostTime.ts';

/** Ignores what only delays a deletion: a storage that is down, a running restore, and the wait for the next oplog chunk. */
function retained(input: PlannerInput): {
  readonly backups: readonly BackupRequest[];
  readonly spans: readonly Span[];
} {
  const main = mainBackups(input);
  const newest = [main.at(-1), main.findLast(({ status }) => status.problem === undefined)];
  const safeguards = { confirmed: goodBackups(input), held: input.desired.backup?.pitr ? newest : [] };
  const expired = new Set(expiredOn(input, safeguards));
  const archivedFrom = archiveStart(input, safeguards);
  const oplogStart = input.desired.backup?.continuous
    ? 0
    : timeOf(oldestBase(input, safeguards)?.status.restoreTo);
  const backups = storedBackups(input).filter((backup) => !expired.has(backup));
  const spans: Span[] = [];
  for (const backup of backups) {
    const [from, to] = [timeOf(backup.status.restoreTo), timeOf(rangeEndOf(input, backup).restorableUntil)];
    const pruned = hasArchive(backup) ? from < archivedFrom : from < oplogStart && main.includes(backup);
    if (to <= from || backup.status.problem || pruned) continue;
    const joined = from <= (spans.at(-1)?.to ?? 0) ? spans.pop() : undefined;
    spans.push({ from: joined?.from ?? from, to: Math.max(to, joined?.to ?? 0) });
  }
  return { backups, spans };
}

/** Completes "This change deletes …". Undefined if it deletes nothing. */
export function retentionLoss(input: PlannerInput, desired: Desired): string | undefined {
  const before = destinationsOf(input).map(retained);
  const after = destinationsOf({ ...input, desired }).map(retained);
  const kept = new Set(after.flatMap(({ backups }) => backups.map(({ uid }) => uid)));
  const names = before.flatMap(({ backups }) =>
    backups.flatMap(({ uid, name }) => (kept.has(uid) ? [] : name)),
  );
  // Each time counts once, also if several destinations lose it.
  const spans: Span[] = [];
  for (const each of before) spans.push(...spans.reduce(without, each.spans));
  const losses = [
    ...(names.length === 0 ? [] : [`${formatCount(names.length, 'backup')} (${listed(names)})`]),
    ...lostTimeText(after.flatMap(({ spans }) => spans).reduce(without, spans)),
  ];
  return losses.join(' and ') || undefined;
}
