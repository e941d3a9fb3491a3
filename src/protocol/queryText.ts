/** How the command line and the console show queries, operations and suggested indexes. */
import { formatCount, formatDuration } from '../base/units.ts';
import type { IndexChange } from '../model/kinds/rehearsal.ts';
import type { CurrentOp, QueryPlan, SlowQuery, SuggestedIndex } from './queries.ts';

/** The plan, as tables show it. */
export const planText = ({ plan, inMemorySort }: SlowQuery | QueryPlan): string =>
  `${plan}${inMemorySort ? ' + SORT' : ''}` || '–';

/** One line for each plan of a shape that has had several, oldest first. */
export const planHistory = ({ plans = [] }: SlowQuery): readonly string[] =>
  plans
    .map(
      (each, at) =>
        `${at === 0 ? 'now' : 'before'}: ${planText(each)}, ${Math.round(each.examinedPerResult)} examined per result, ${formatDuration(each.meanMillis)} on average in ${formatCount(each.count, 'slow execution')}`,
    )
    .reverse();

export function stateOf({ internal, killPending, waitingForLock, transaction }: CurrentOp): string {
  if (killPending) return 'killing';
  if (waitingForLock) return 'waiting for lock';
  if (internal) return 'internal';
  return transaction?.idle ? 'idle in transaction' : 'running';
}

/** An operation as a phrase: `find on shop.orders`. */
export const operationText = ({ operation, namespace }: CurrentOp): string =>
  namespace === '' ? operation : `${operation} on ${namespace}`;

export const estimateText = ({ before, after }: NonNullable<SlowQuery['estimate']>): string =>
  `${before} documents examined; with the index, an estimated ${Math.max(1, after)} at most`;

/** The progress of an index build, or the age of a statement's transaction, which may hold locks from its earlier statements. */
export function progressText({ indexBuild, transaction }: CurrentOp): string {
  if (indexBuild !== undefined)
    return ` (${indexBuild.phase}${indexBuild.percent === undefined ? '' : `, ${indexBuild.percent} %`})`;
  return transaction?.idle === false
    ? ` (transaction open for ${formatDuration(transaction.openMillis)})`
    : '';
}

export const defaultIndexName = (key: readonly (readonly unknown[])[]): string => key.flat().join('_');

/** The options of a suggested index as JSON; undefined if there are none. The default name may belong to an index with other options. */
export function newIndexOptions({ name, key, collation }: SuggestedIndex): string | undefined {
  const isDefault = name === defaultIndexName(Object.entries(JSON.parse(key)));
  return isDefault && !collation ? undefined : JSON.stringify({ ...(!isDefault && { name }), collation });
}

/** What a rehearsal changes to verify the suggestions. A query with `$or` needs all of them. */
export const suggestedChanges = ({
  namespace: collection,
  indexes = [],
}: SlowQuery): readonly IndexChange[] =>
  indexes.map((index) => {
    const { name, key, unhide } = index;
    if (unhide) return { action: 'Unhide', collection, name };
    const options = newIndexOptions(index);
    return { action: 'Create', collection, key, ...(options && { options }) };
  });
