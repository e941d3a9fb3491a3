/** Lists all writes of a period. */

import type { Writes } from '../../../api/oplogSearch.ts';
import { refused } from '../../../base/error.ts';
import { parsePosition } from '../../../base/oplogPosition.ts';
import { formatMoment } from '../../../base/units.ts';
import type { ObjectKey } from '../../../engine/store.ts';
import { byPosition } from '../../../model/display/destructiveWrites.ts';
import { MAX_FOUND_WRITES, type WriteCount } from '../../../protocol/oplogSearch.ts';
import type { ApiDeps } from '../../deps.ts';
import { searchPeriod, type Wanted } from './searchPeriod.ts';

const timeAt = (position: string): string => formatMoment(parsePosition(position)?.time ?? 0);

function total(namespace: string, counts: readonly WriteCount[]): Writes['collections'][number] {
  const sum = (name: 'inserts' | 'updates' | 'deletes'): number =>
    counts.reduce((all, count) => all + count[name], 0);
  const positions = counts
    .flatMap(({ first, last }) => [{ position: first }, { position: last }])
    .sort(byPosition);
  const [first, last] = [positions[0]!.position, positions.at(-1)!.position];
  const numbers = { inserts: sum('inserts'), updates: sum('updates'), deletes: sum('deletes') };
  return { namespace, ...numbers, first, last, firstTime: timeAt(first), lastTime: timeAt(last) };
}

export async function listWrites(
  deps: ApiDeps,
  key: ObjectKey<'MongoDB'>,
  wanted: Wanted,
  collection: string | undefined,
): Promise<Writes> {
  const filter = { tally: true, all: true, limit: MAX_FOUND_WRITES, ...(collection && { collection }) };
  const { results, progress, warnings } = await searchPeriod(deps, key, wanted, filter);
  if (results.some(({ result }) => result.done && result.tally === undefined))
    throw refused('the agent that has read the oplog cannot list all writes', 'upgrade the agents');
  const tallies = results.flatMap(({ result }) => result.tally ?? []);
  const counts = Map.groupBy(
    tallies.flatMap(({ collections }) => collections),
    ({ namespace }) => namespace,
  );
  return {
    ...progress,
    collections: [...counts.keys()].sort().map((namespace) => total(namespace, counts.get(namespace)!)),
    changes: tallies
      .flatMap(({ changes }) => changes)
      .sort(byPosition)
      .map((change) => ({ ...change, time: timeAt(change.position) })),
    warnings,
  };
}
