/** The restorable time that goes with deleted backups. */
import { formatMoment, type Millis } from '../../../base/units.ts';
import { usesFilesOf } from '../../../model/kinds/backup.ts';
import type { BackupStatus } from '../protection/backup/types.ts';

const NAMED = 20;

export interface Span {
  readonly from: Millis;
  readonly to: Millis;
}

export const without = (spans: readonly Span[], cut: Span): readonly Span[] =>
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

export const lostTimeText = (spans: readonly Span[]): readonly string[] =>
  spans.length === 0
    ? []
    : [
        `the restorable time from ${listed(spans.map(({ from, to }) => `${formatMoment(from)} to ${formatMoment(to)}`))}`,
      ];

interface Listed {
  readonly metadata: { readonly uid: string; readonly deletionTimestamp?: string | undefined };
  readonly status?: Partial<BackupStatus> | undefined;
}

const spansOf = ({
  state,
  problem,
  restoreTo = '',
  restorableUntil,
}: Partial<BackupStatus>): readonly Span[] =>
  state === 'Succeeded' && problem === undefined && restorableUntil !== undefined
    ? [{ from: Date.parse(restoreTo), to: Date.parse(restorableUntil) }]
    : [];

/** The parts of a backup's range that none of the others restores. */
function uncovered({ status = {} }: Listed, others: readonly Listed[]): readonly Span[] {
  const covered = others.flatMap(({ status: other = {} }) => {
    // The status of an older snapshot follows the archive with a delay.
    const grows = other.continuous && other.storage === status.storage && !other.rangeEndReason;
    const spans = other.prefix === status.prefix ? spansOf(other) : [];
    return spans.map((span) => (grows ? { ...span, to: Number.POSITIVE_INFINITY } : span));
  });
  return covered.reduce(without, spansOf(status));
}

/** The part of an archive that only this snapshot and its continuations can restore. Undefined if there is none. */
export function timeLostWith(backup: Listed, backups: readonly Listed[]): string | undefined {
  if (!backup.status?.continuous) return undefined;
  const { lost = [], kept = [] } = Object.groupBy(
    backups.filter(({ metadata }) => metadata.uid !== backup.metadata.uid && !metadata.deletionTimestamp),
    ({ status }) => (usesFilesOf(status, backup.status) ? 'lost' : 'kept'),
  );
  return lostTimeText([backup, ...lost].flatMap((each) => uncovered(each, kept)))[0];
}
