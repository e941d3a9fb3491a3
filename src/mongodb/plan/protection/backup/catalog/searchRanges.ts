/** The parts of the saved oplog that a search reads: those that a snapshot can be restored into. */

import { joinPeriods, type Period } from '../../../../../base/uncertainTimes.ts';
import { formatMoment, type Millis, SECOND } from '../../../../../base/units.ts';
import { WRONG_CLOCK } from '../../../../../model/kinds/clockSkew.ts';
import { endPointOf, startPointOf, timeOf, uncertainPeriodsOf } from './restorePoints.ts';
import { byReach, type Candidate, hasOplog } from './selection.ts';

/** One history in one directory and format, by the seconds of its timestamps. */
export interface SearchRange<T> {
  readonly from: Millis;
  readonly to: Millis;
  readonly snapshots: readonly [T, ...T[]];
}

const oplogOf = ({ status: { storage, prefix, continuous, source } }: Candidate): string =>
  JSON.stringify([storage, prefix, continuous, source?.replicaSets.map(({ name }) => name)]);

const isSnapshotOf = (database: string, { status }: Candidate): boolean =>
  status.state === 'Succeeded' && status.snapshot !== undefined && status.source?.name === database;

/** The snapshot whose range an upload of the database's newest writes extends. No oplog need follow it yet. */
export const snapshotToExtend = <T extends Candidate>(
  all: readonly T[],
  database: string,
  uid?: string,
): T | undefined =>
  all
    .filter((backup) => isSnapshotOf(database, backup) && backup.status.source?.uid === uid)
    .sort(byReach)
    .at(-1);

/** Oldest first. `uid` is absent if the database no longer exists. */
export function searchRanges<T extends Candidate>(
  all: readonly T[],
  database: string,
  uid?: string,
): readonly SearchRange<T>[] {
  const named = all
    .filter((backup) => isSnapshotOf(database, backup) && hasOplog(backup))
    .sort((a, b) => timeOf(a.status.restoreTo) - timeOf(b.status.restoreTo));
  const first = named.find(({ status }) => status.source?.uid === uid);
  const ranges: SearchRange<T>[] = [];
  for (const snapshot of named) {
    const [from, to] = [startPointOf(snapshot.status).time, endPointOf(snapshot.status).time];
    // Another database of this name counts only as a predecessor.
    if (first && snapshot.status.source?.uid !== uid && to > startPointOf(first.status).time) continue;
    const index = ranges.findLastIndex(
      (range) => from <= range.to && oplogOf(range.snapshots[0]) === oplogOf(snapshot),
    );
    const range = ranges[index];
    if (range === undefined) ranges.push({ from, to, snapshots: [snapshot] });
    else ranges[index] = { ...range, to: Math.max(range.to, to), snapshots: [...range.snapshots, snapshot] };
  }
  return ranges;
}

/** Names the parts of a period that are in no range. */
export function gapWarnings(
  ranges: readonly SearchRange<unknown>[],
  since: Millis,
  until: Millis,
): readonly string[] {
  let covered = since;
  return ranges.flatMap(({ from, to }) => {
    const [start, end] = [covered, Math.min(from, until)];
    covered = Math.max(covered, to);
    return start < end
      ? `${formatMoment(start)} to ${formatMoment(end)} is not searched, because no snapshot restores to that period`
      : [];
  });
}

/** The periods of a wrong clock that overlap the searched one. */
export const uncertainPeriodsIn = (
  ranges: readonly SearchRange<Candidate>[],
  since: Millis,
  until: Millis,
): readonly Period[] =>
  joinPeriods(
    ranges.flatMap(({ snapshots }) => snapshots.flatMap(({ status }) => uncertainPeriodsOf(status))),
  ).filter(({ from, to }) => from < until && since < to);

export const uncertainPeriodWarning = ({ from, to }: Period): string =>
  `between ${formatMoment(from)} and ${formatMoment(to)}, ${WRONG_CLOCK}; all of that period is searched, its times are approximate, and its deletes or updates of one collection may count as one`;

/** Its first and its last second. */
interface Seconds {
  readonly since: Millis;
  readonly until: Millis;
}

/** The parts of a period that none of the others has. */
export const uncoveredParts = (period: Seconds, others: readonly Seconds[]): readonly Seconds[] =>
  others.reduce<readonly Seconds[]>(
    (parts, other) =>
      parts
        .flatMap(({ since, until }) => [
          { since, until: Math.min(until, other.since - SECOND) },
          { since: Math.max(since, other.until + SECOND), until },
        ])
        .filter(({ since, until }) => since <= until),
    [period],
  );
