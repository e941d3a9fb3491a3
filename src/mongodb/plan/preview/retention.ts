/** The backups and restorable times that retention deletes because of a change to `spec.backup`. */
import { joinPeriods, type Period } from '../../../base/uncertainTimes.ts';
import type { PlannerInput } from '../core/planner.ts';
import type { Desired } from '../core/types.ts';
import { archiveStart } from '../protection/backup/archive/retention.ts';
import {
  goodBackups,
  hasArchive,
  isContinuation,
  mainBackups,
  startingPoints,
  storedBackups,
} from '../protection/backup/catalog/backups.ts';
import { rangeEndOf } from '../protection/backup/catalog/ranges.ts';
import { timeOf, withRange } from '../protection/backup/catalog/restorePoints.ts';
import { expiredOn, oldestBase } from '../protection/backup/catalog/retention.ts';
import { destinationsOf } from '../protection/backup/destinations.ts';
import type { BackupRequest } from '../protection/backup/types.ts';
import { offeredTimes, without } from './lostTime.ts';

/** Ignores what only delays a deletion: a storage that is down, a running restore, and the wait for the next oplog chunk. */
function retained(input: PlannerInput): {
  readonly backups: readonly BackupRequest[];
  readonly spans: readonly Period[];
} {
  const main = mainBackups(input);
  const newest = [main.at(-1), main.findLast(({ status }) => status.problem === undefined)];
  const safeguards = { confirmed: goodBackups(input), held: input.desired.backup?.pitr ? newest : [] };
  const expired = new Set(expiredOn(input, safeguards));
  const { backup: observed } = input.observed;
  const released = [...expired].filter(isContinuation).map(({ uid }) => uid);
  // Once a continuation has gone, its snapshot and its oplog can expire too.
  if (observed && released.length > 0) {
    const backups = observed.backups.filter(({ uid }) => !released.includes(uid));
    return retained({ ...input, observed: { ...input.observed, backup: { ...observed, backups } } });
  }
  const archivedFrom = archiveStart(input, safeguards);
  const oplogStart = input.desired.backup?.continuous
    ? 0
    : timeOf(oldestBase(input, safeguards)?.status.restoreTo);
  const isPruned = (backup: BackupRequest): boolean => {
    const from = timeOf(backup.status.restoreTo);
    return hasArchive(backup) ? from < archivedFrom : from < oplogStart && main.includes(backup);
  };
  const ranges = startingPoints(input)
    .filter((backup) => !expired.has(backup) && !isPruned(backup))
    .map((backup) => withRange(backup.status, rangeEndOf(input, backup)));
  return {
    backups: storedBackups(input).filter((backup) => !expired.has(backup)),
    spans: offeredTimes(ranges),
  };
}

/** The names of the backups, and the restorable times, that a change of retention deletes. */
export function retentionLoss(
  input: PlannerInput,
  desired: Desired,
): { readonly backups: readonly string[]; readonly times: readonly Period[] } {
  const before = destinationsOf(input).map(retained);
  const after = destinationsOf({ ...input, desired }).map(retained);
  const kept = new Set(after.flatMap(({ backups }) => backups.map(({ uid }) => uid)));
  const names = before.flatMap(({ backups }) =>
    backups.flatMap(({ uid, name }) => (kept.has(uid) ? [] : name)),
  );
  // Each time counts once, also if several destinations lose it.
  const spans = joinPeriods(before.flatMap((each) => each.spans));
  return { backups: names, times: after.flatMap(({ spans }) => spans).reduce(without, spans) };
}
