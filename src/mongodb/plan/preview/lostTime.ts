/** The restorable time that goes with deleted backups. */
import { joinPeriods, type Period } from '../../../base/uncertainTimes.ts';
import { formatMoment } from '../../../base/units.ts';
import { dependentsOf, type Listed } from '../protection/backup/catalog/needs.ts';
import { isSound, replayableUntil } from '../protection/backup/catalog/proofs.ts';
import { exactPeriodsOf, timeOf, timeText } from '../protection/backup/catalog/restorePoints.ts';
import type { BackupStatus } from '../protection/backup/types.ts';

const NAMED = 20;

export const without = (spans: readonly Period[], cut: Period): readonly Period[] =>
  spans
    .flatMap(({ from, to }) => [
      { from, to: Math.min(to, cut.from) },
      { from: Math.max(from, cut.to), to },
    ])
    .filter(({ from, to }) => from < to);

export const listed = (items: readonly string[]): string =>
  items.length > NAMED
    ? `${items.slice(0, NAMED - 1).join(', ')}, and ${items.length - NAMED + 1} more up to ${items.at(-1)}`
    : items.join(', ');

export const lostTimeText = (spans: readonly Period[]): readonly string[] =>
  spans.length === 0
    ? []
    : [
        `the restorable time from ${listed(spans.map(({ from, to }) => `${formatMoment(from)} to ${formatMoment(to)}`))}`,
      ];

interface Deletable extends Listed {
  readonly metadata: {
    readonly deletionTimestamp?: string | null | undefined;
    readonly finalizers?: readonly string[] | undefined;
  };
}

/** A snapshot whose replay has failed still offers the times that earlier nights have proven. */
function offeredBy(status: Partial<BackupStatus>): readonly Period[] {
  if (isSound(status)) return exactPeriodsOf(status);
  const until = status.state === 'Succeeded' && !status.problem ? replayableUntil(status) : undefined;
  return until ? exactPeriodsOf(status).map(({ from, to }) => ({ from, to: Math.min(to, until) })) : [];
}

/** The offered times of these backups, in order. */
export const offeredTimes = (statuses: readonly Partial<BackupStatus>[]): readonly Period[] =>
  joinPeriods(statuses.flatMap(offeredBy)).filter(({ from, to }) => from < to);

/** The backups that can no longer be restored after a deletion. The files stay if a Backup was imported, or with `keepsFiles`. */
export function backupsLostWith<T extends Deletable>(
  deleted: readonly T[],
  all: readonly T[],
  keepsFiles = false,
): readonly T[] {
  const destroyed = deleted.filter(({ metadata }) => !keepsFiles && metadata.finalizers?.length);
  return [...new Set([...deleted, ...dependentsOf(destroyed, all)])];
}

/** The times, in order, that only the deleted backups and their continuations restore. `all` includes the deleted ones. */
export function timesLostWith<T extends Deletable>(
  deleted: readonly T[],
  all: readonly T[],
  keepsFiles = false,
): readonly Period[] {
  const live = all.filter(({ metadata }) => !metadata.deletionTimestamp);
  const lost = new Set(backupsLostWith(deleted, live, keepsFiles));
  const directories = Map.groupBy(live, ({ status }) => status?.prefix);
  return joinPeriods(
    [...directories.values()].flatMap((backups) => {
      const statusesOf = (isLost: boolean): readonly Partial<BackupStatus>[] =>
        backups.flatMap((backup) => (lost.has(backup) === isLost && backup.status) || []);
      const gone = statusesOf(true);
      // The status of an older snapshot follows the archive with a delay.
      const withDelayedEnd = (kept: Partial<BackupStatus>): Partial<BackupStatus> => {
        const ends = gone.filter(
          (each) => each.storage === kept.storage && each.continuous === kept.continuous,
        );
        if (!kept.restorableUntil || kept.rangeEndReason) return kept;
        const end = Math.max(...[kept, ...ends].map(({ restorableUntil }) => timeOf(restorableUntil)));
        return { ...kept, restorableUntil: timeText(end) };
      };
      return offeredTimes(statusesOf(false).map(withDelayedEnd)).reduce(without, offeredTimes(gone));
    }),
  );
}
