/** Decides what the record of a database's backups keeps, and what its report shows. */

import type { BackupTest, ReportedPeriod } from '../../../api/backupReport.ts';
import { definedFields } from '../../../base/records.ts';
import { formatMoment, HOUR, type Millis } from '../../../base/units.ts';
import type { StoredObject } from '../../../engine/store.ts';

/** The limits are numbers and not ages, so that a wrong clock deletes no evidence. */
const MAX_RANGES = 5_000;
/** For each kind, the failures and the other results have this limit. A month then stays below 2 MiB. */
const MAX_TESTS_A_DAY = 50;
const MAX_MESSAGE = 200;
/** The newest writes are not archived yet, which is no gap. */
const ARCHIVE_DELAY: Millis = HOUR;

export interface Range {
  readonly from: Millis;
  readonly to: Millis;
  readonly reason?: string;
}

const shortened = (message: string | undefined): string | undefined => message?.slice(0, MAX_MESSAGE);

export const rangesOf = (database: StoredObject<'MongoDB'> | null): readonly Range[] =>
  (database?.status?.backup?.restorable ?? []).map(({ from, to, endReason }) => ({
    from: Date.parse(from),
    to: Date.parse(to),
    ...definedFields({ reason: shortened(endReason) }),
  }));

/** The current ranges replace the record from their start on, so a gap that is found later is listed. */
export function withRanges(recorded: readonly Range[], current: readonly Range[]): readonly Range[] {
  const [first, ...others] = current;
  if (first === undefined) return recorded;
  const continued = recorded.find(({ from, to }) => from < first.from && first.from <= to);
  const earlier = recorded.filter(({ to }) => to < first.from);
  return [...earlier, { ...first, from: continued?.from ?? first.from }, ...others].slice(-MAX_RANGES);
}

/** The finished test that an object's status has. */
export function testOf(object: StoredObject<'Backup'> | StoredObject<'RestoreDrill'>): readonly BackupTest[] {
  if (object.kind === 'Backup') {
    const { proof, storage } = object.status ?? {};
    if (proof === undefined) return [];
    const message = proof.state === 'Proven' ? undefined : shortened(proof.message);
    const details = definedFields({ storage, message });
    return [{ kind: 'Proof', at: proof.at, result: proof.state, backup: object.metadata.name, ...details }];
  }
  const { state, checkedAt, finishedAt, backup, recoveryMillis, failure } = object.status ?? {};
  const at = checkedAt ?? finishedAt;
  if (at === undefined || (state !== 'Succeeded' && state !== 'Failed')) return [];
  const details = { backup, storage: object.spec.storage, recoveryMillis, message: shortened(failure) };
  return [{ kind: 'Drill', at, result: state, ...definedFields(details) }];
}

/** Oldest first, and each test once. */
export function withTests(
  recorded: readonly BackupTest[],
  current: readonly BackupTest[],
): readonly BackupTest[] {
  const byId = new Map(
    [...recorded, ...current].map((test) => [[test.at, test.kind, test.backup].join(), test]),
  );
  const all = [...byId.keys()].sort().map((id) => byId.get(id)!);
  const groups = Map.groupBy(
    all,
    ({ at, kind, result }) => `${at.slice(0, 10)} ${kind} ${result === 'Failed'}`,
  );
  const kept = new Set([...groups.values()].flatMap((group) => group.slice(0, MAX_TESTS_A_DAY)));
  return all.filter((test) => kept.has(test));
}

/** The ranges, and the gaps after each, as far as they are between `since` and `until`. */
export function periodsOf(
  ranges: readonly Range[],
  { since, until, now }: Readonly<Record<'since' | 'until' | 'now', Millis>>,
): readonly ReportedPeriod[] {
  return ranges
    .flatMap(({ from, to, reason }, index) => {
      const isOpen = reason === undefined && now - to < ARCHIVE_DELAY;
      const next = ranges[index + 1]?.from ?? (isOpen ? to : now);
      return [
        { from, to, restorable: true },
        { from: to, to: next, restorable: false, ...definedFields({ reason }) },
      ];
    })
    .map((period) => ({ ...period, from: Math.max(period.from, since), to: Math.min(period.to, until) }))
    .filter(({ from, to }) => from < to)
    .map((period) => ({ ...period, from: formatMoment(period.from), to: formatMoment(period.to) }));
}
