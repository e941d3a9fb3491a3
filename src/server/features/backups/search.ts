/** Finds the destructive writes of a period, and names the snapshot for each. */

import type { DestructiveWrites } from '../../../api/oplogSearch.ts';
import { parsePosition } from '../../../base/oplogPosition.ts';
import { periodAround, type Period as UncertainPeriod } from '../../../base/uncertainTimes.ts';
import type { ObjectKey, StoredObject } from '../../../engine/store.ts';
import { precedesRestore } from '../../../mongodb/plan/protection/backup/catalog/backups.ts';
import { historiesOf } from '../../../mongodb/plan/protection/backup/catalog/lineage.ts';
import { type Candidate, selectBackup } from '../../../mongodb/plan/protection/backup/catalog/selection.ts';
import { pointAt } from '../../../mongodb/plan/protection/collectionRestore/swaps.ts';
import { desiredFrom } from '../../../mongodb/plan/spec/desired.ts';
import { MAX_FOUND_WRITES, type SearchResult } from '../../../protocol/oplogSearch.ts';
import type { ApiDeps } from '../../deps.ts';
import { stateOf, swapsOf } from '../../objects/scene.ts';
import { type Filter, type Range, searchPeriod, type Wanted } from './searchPeriod.ts';
import { type FoundWrite, isPartOf, reportRows, swapRows } from './searchRows.ts';

function foundIn(
  { snapshots }: Range,
  { writes, smallWrites = [] }: SearchResult,
  database: string,
  uncertain: readonly UncertainPeriod[],
): readonly FoundWrite[] {
  return [...writes, ...smallWrites].map(({ writtenAt, ...write }, index) => {
    const { time = 0, increment } = parsePosition(write.position) ?? {};
    return {
      ...write,
      at: writtenAt ?? periodAround(uncertain, time)?.from ?? time,
      isSmall: index >= writes.length,
      findBackup: () => {
        const base = selectBackup(snapshots, { database, time, increment });
        return base.ok ? base.value.name : undefined;
      },
    };
  });
}

/** Ranges overlap while a database changes from oplog chunks to the archive. The later range's snapshots are preferred. */
function withoutDuplicates(found: readonly FoundWrite[]): readonly FoundWrite[] {
  const copies = Map.groupBy(found, ({ position, kind, namespace }) => `${position} ${kind} ${namespace}`);
  return [...copies.values()].map((all) => ({
    ...all.at(-1)!,
    findBackup: () => all.flatMap(({ findBackup }) => findBackup() ?? []).at(-1),
  }));
}

/**
 * Returns the function that finds a write's history. Until the data of the last restore has a backup,
 * the Backups do not show where it came from.
 */
async function historiesIn(
  deps: ApiDeps,
  database: StoredObject<'MongoDB'> | null,
  statuses: readonly Candidate['status'][],
): Promise<ReturnType<typeof historiesOf>> {
  const state = database && (await stateOf(deps, desiredFrom(database)));
  const isUntraced =
    state !== null && statuses.every((each) => !each.restoreTo || precedesRestore(state, each));
  return isUntraced ? () => 'earlier' : historiesOf(statuses);
}

export async function findDestructiveWrites(
  deps: ApiDeps,
  key: ObjectKey<'MongoDB'>,
  wanted: Wanted,
  filter: Filter,
): Promise<DestructiveWrites> {
  const { name } = key;
  // The limit applies to rows, and a run needs all of its writes.
  const searched = await searchPeriod(deps, key, wanted, { ...filter, limit: MAX_FOUND_WRITES });
  const { database, backups, results, uncertain, hasEarlierOplog, progress, warnings } = searched;
  const { since, until } = searched.read;
  const historyOf = await historiesIn(
    deps,
    database,
    backups.flatMap(({ status }) => (status.source?.name === name ? status : [])),
  );
  const swaps = await swapsOf(deps, database);
  const found = results
    .flatMap(({ range, result }) => foundIn(range, result, name, uncertain))
    .filter((write) => !swaps.some((swap) => isPartOf(swap, write)))
    .map((write) => ({ ...write, history: historyOf(pointAt(write.position)) }));
  const rows = reportRows(withoutDuplicates(found), filter.limit, {
    since: hasEarlierOplog ? since : undefined,
    until,
  });
  const recurring = results.reduce((sum, { result }) => sum + result.omitted, 0);
  return {
    ...progress,
    ...rows,
    ...(swaps.length > 0 && { swaps: swapRows(swaps, since, until, filter.collection) }),
    omitted: recurring + rows.omitted,
    recurring,
    warnings: [...warnings, ...rows.warnings],
  };
}
