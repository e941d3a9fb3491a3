/** Turns the writes that agents have found into the rows of a report: runs across collections, and single writes. */

import type { DestructiveWrites, SwapRow, WriteItem, WriteRun } from '../../../api/oplogSearch.ts';
import { formatMoment, type Millis, SECOND } from '../../../base/units.ts';
import { byPosition, describeRow } from '../../../model/display/destructiveWrites.ts';
import type { History } from '../../../model/kinds/continuation.ts';
import { isInside, pointAt, touches } from '../../../mongodb/plan/protection/collectionRestore/swaps.ts';
import type { Swap } from '../../../mongodb/plan/protection/collectionRestore/types.ts';
import { type DestructiveWrite, mostNotable } from '../../../protocol/oplogSearch.ts';
import { groupRuns } from '../../../protocol/writeRuns.ts';

/** A run counts as ended after twice its longest pause, and at least after this time. */
const MIN_QUIET: Millis = 5 * SECOND;

export interface FoundWrite extends DestructiveWrite {
  readonly at: Millis;
  readonly history?: History;
  readonly sweep?: string;
  /** The write is listed only because of its sweep. */
  readonly isSmall: boolean;
  /** Chooses the snapshot. That is slow, so it is done only for the writes that are shown. */
  readonly findBackup: () => string | undefined;
}

type Group = readonly [FoundWrite, ...FoundWrite[]];

const timeOf = ({ at }: FoundWrite): Millis => at;
const totalOf = (writes: readonly FoundWrite[]): number => writes.reduce((sum, { count }) => sum + count, 0);

function itemOf({ at, sweep: _, isSmall: __, findBackup, ...write }: FoundWrite): WriteItem {
  const backup = findBackup();
  return { ...write, time: formatMoment(at), ...(backup !== undefined && { backup }) };
}

function runOf(group: Group): WriteRun {
  const [first] = group;
  const collections = [...Map.groupBy(group, ({ namespace }) => namespace)].map(([namespace, writes]) => ({
    namespace,
    count: totalOf(writes),
    position: writes[0]!.position,
    time: formatMoment(writes[0]!.at),
  }));
  const hasThreshold = first.kind === 'update' || first.kind === 'delete';
  const ends = group.flatMap(({ until }) => (until ? { position: until } : [])).sort(byPosition);
  const sources = [...new Set(group.flatMap((write) => write.sources ?? []))];
  return {
    ...itemOf(first),
    ...(ends.length > 0 && { until: ends.at(-1)!.position, sources }),
    count: totalOf(group),
    ...(group.some(({ buckets }) => buckets) && { buckets: true }),
    collections,
    complete: !hasThreshold || group.every(({ sweep }) => sweep !== undefined),
  };
}

/** Warns of a run that may go on outside the searched period. `since` is undefined if no earlier oplog is saved. */
function edgeWarnings(
  group: Group,
  run: WriteRun,
  since: Millis | undefined,
  until: Millis,
): readonly string[] {
  if (run.recurring) return [];
  const pauses = group.slice(1).map(({ at }, index) => at - group[index]!.at);
  const quiet = pauses.reduce((longest, pause) => Math.max(longest, 2 * pause), MIN_QUIET);
  const mayBeginEarlier = since !== undefined && group[0].at - since < quiet;
  const mayContinue = until - group.at(-1)!.at < quiet;
  return [
    mayBeginEarlier && 'may have begun before the searched period; search again from an earlier time',
    mayContinue && 'may continue after the searched period; search again up to a later time',
  ].flatMap((text) => (text ? `the ${describeRow(run)} ${text}` : []));
}

/** `limit` applies to the rows, and also to `items`, which begin with the first write of each row. */
export function reportRows(
  found: readonly FoundWrite[],
  limit: number,
  period: { readonly since: Millis | undefined; readonly until: Millis },
): Pick<DestructiveWrites, 'items' | 'omitted' | 'cut' | 'warnings'> & {
  readonly runs: readonly WriteRun[];
} {
  const writes = found.toSorted(byPosition);
  // A run never spans a restore.
  const histories = [...Map.groupBy(writes, ({ history }) => history).values()];
  const groups = histories.flatMap((own) => groupRuns(own, timeOf)).sort((a, b) => byPosition(a[0], b[0]));
  const rows = groups.map((group) => ({ ...group[0], count: totalOf(group), group }));
  const chosen = new Set(mostNotable(rows, limit));
  const shown = rows.filter((row) => chosen.has(row)).map(({ group }) => group);
  const cut = rows.filter((row) => !chosen.has(row));

  const runGroups = shown.filter((group) => group.length > 1);
  const runs = runGroups.map(runOf);
  const inRuns = new Set(runGroups.flat());
  const laterBursts = runGroups.flatMap((group) => group.slice(1)).filter(({ isSmall }) => !isSmall);
  const listed = new Set([
    ...shown.map(([first]) => first),
    ...mostNotable(laterBursts, limit - shown.length),
  ]);
  return {
    items: writes
      .filter((write) => listed.has(write))
      .map((write) => ({ ...itemOf(write), ...(inRuns.has(write) && { inRun: true }) })),
    runs,
    omitted: writes.filter((write) => !write.isSmall && !listed.has(write)).length,
    ...(cut[0] && { cut: { rows: cut.length, earliest: formatMoment(cut[0].at) } }),
    warnings: runGroups.flatMap((group, index) =>
      edgeWarnings(group, runs[index]!, period.since, period.until),
    ),
  };
}

/**
 * Whether a destructive write is part of a swap. A swap drops views and moves buckets. Other deletes
 * and updates in its time are an application's.
 */
export const isPartOf = (swap: Swap, { kind, buckets, namespace, position }: DestructiveWrite): boolean =>
  (kind === 'drop' || buckets === true) && touches(swap, namespace) && isInside(swap, pointAt(position));

/** The rows for the swaps. `collection` is the name of a database or of a collection. */
export const swapRows = (
  swaps: readonly Swap[],
  since: Millis,
  until: Millis,
  collection: string | undefined,
): readonly SwapRow[] =>
  swaps
    .filter((swap) => since <= pointAt(swap.until).time && pointAt(swap.from).time <= until)
    .filter(
      (swap) =>
        collection === undefined || touches(swap, collection.includes('.') ? collection : `${collection}.*`),
    )
    .map(({ from, until: endPosition, ...swap }) => ({
      ...swap,
      time: formatMoment(pointAt(from).time),
      position: from,
      endPosition,
    }));
