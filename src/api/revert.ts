/** The Restore that takes back a row of the search, for the command line and the console. */
import { equalValues } from '../base/equal.ts';
import { selectorsOf } from '../model/display/destructiveWrites.ts';
import type { Restore } from '../model/kinds/restore.ts';
import {
  databaseOf,
  isOneCollection,
  isWholeDatabase,
  MAX_NAMESPACES,
  OLD_NAMES,
} from '../model/kinds/restoreNames.ts';
import type { Client } from './client.ts';
import type { ApiObject } from './objects.ts';
import type { WriteRow } from './oplogSearch.ts';

export type RevertSpec = Pick<
  Restore['spec'],
  'namespaces' | 'oplogPosition' | 'pointInTime' | 'restoreAs' | 'revert'
>;

const isDrop = ({ kind }: WriteRow): boolean => kind === 'drop' || kind === 'dropDatabase';

/** Why the row cannot be taken back by itself; null if it can. */
export function revertObstacle(row: WriteRow, isSharded: boolean): string | null {
  if (row.backup === undefined) return 'no usable snapshot precedes it';
  if (row.history === 'replaced') return 'a restore has already undone it';
  if (selectorsOf(row).length > MAX_NAMESPACES) return `it has more than ${MAX_NAMESPACES} collections`;
  if (isDrop(row))
    return isSharded && row.collections ? 'a sharded cluster takes back only one drop at a time' : null;
  if (row.kind !== 'delete' && row.kind !== 'update') return `a ${row.kind} replaces a whole collection`;
  if (row.buckets) return 'it concerns a time series collection';
  if (isSharded) return 'single writes cannot be taken back in a sharded cluster';
  return row.until === undefined ? 'the agent that searched the oplog needs an upgrade' : null;
}

async function areFree(
  call: Client,
  params: { readonly ns: string; readonly name: string },
  namespaces: readonly string[],
): Promise<boolean> {
  for (const [database, own] of Map.groupBy(namespaces, databaseOf)) {
    const { items } = await call('GET namespaces/{ns}/mongodb/{name}/collections', {
      params,
      query: { database },
    });
    if (items.some((name) => own.some((each) => isWholeDatabase(each) || each === name))) return false;
  }
  return true;
}

/**
 * The collections of one drop are copied back whole while their names are free; that restore fails if a name is taken meanwhile.
 * Otherwise their documents are inserted like deleted ones. `namespaces` and `filter` narrow the row.
 */
export async function revertOfRow(
  call: Client,
  database: { readonly ns: string; readonly name: string },
  row: WriteRow,
  {
    namespaces = selectorsOf(row),
    filter,
  }: { readonly namespaces?: readonly string[] | undefined; readonly filter?: string | undefined } = {},
): Promise<RevertSpec> {
  const { position: oplogPosition, kind, until, sources } = row;
  if (kind === 'delete' || kind === 'update')
    return { oplogPosition, namespaces, revert: { until, writes: [kind], sources, filter } };
  const lastDrop = row.collections?.at(-1)?.position;
  if ((filter ?? lastDrop) !== undefined || !(await areFree(call, database, namespaces)))
    return { oplogPosition, namespaces, revert: { dropped: true, until: lastDrop, filter } };
  const isOne = isOneCollection({ from: namespaces, to: '' });
  return { oplogPosition, namespaces, restoreAs: isOne ? namespaces[0] : OLD_NAMES };
}

type Known = ApiObject<'Restore'>;

const hasSucceeded = ({ status }: Known): boolean => status?.state === 'Succeeded';

const isUndone = (all: readonly Known[], { metadata }: Known): boolean =>
  all.some((each) => each.spec.undo === metadata.name && hasSucceeded(each) && !isUndone(all, each));

const selectionIn = ({ namespaces, oplogPosition, pointInTime, revert }: RevertSpec): unknown =>
  JSON.parse(JSON.stringify({ namespaces, oplogPosition, pointInTime, revert }));

/** The Restore that has taken back these writes. A second one could take a later write for the mistake's value. */
export const earlierRevert = (all: readonly Known[], database: string, spec: RevertSpec): Known | undefined =>
  all.find(
    (each) =>
      each.spec.revert !== undefined &&
      each.spec.mongodbResourceRef.name === database &&
      equalValues(selectionIn(each.spec), selectionIn(spec)) &&
      hasSucceeded(each) &&
      !isUndone(all, each),
  );
