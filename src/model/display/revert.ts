/** The words for a revert, in its status, on the command line and in the console. */
import { formatCount, formatList } from '../../base/units.ts';
import type { RevertResult, SelectedWrites } from '../kinds/revert.ts';

export const SIMILAR_WRITES =
  "the oplog does not say which statement made a write, so the selection can include the application's own similar writes in that period";

const [WHOLE, ABSENT] = ['(document)', '(absent)'];

type Example = Readonly<
  Record<'namespace' | 'id' | 'field', string> & Record<'before' | 'after', string | null>
>;

const listOf = (counts: readonly (readonly [number, string])[]): string =>
  counts.flatMap(([count, text]) => (count > 0 ? text : [])).join(', ');

function describeSelected({ inserts, updates, deletes, collections }: SelectedWrites): string {
  if (collections.length === 0) return 'no write matches the selection';
  const counts = Object.entries({ insert: inserts, update: updates, delete: deletes });
  const writes = listOf(counts.map(([kind, count]) => [count, formatCount(count, kind)]));
  return `selected ${writes} of ${formatList(collections.map(({ namespace }) => namespace))}`;
}

export function describeRevert({ selected, documents, conflictsIn = [] }: RevertResult): string {
  const { updated = 0, reinserted = 0, removed = 0, unchanged = 0, conflicts = 0 } = documents ?? {};
  const of = (count: number): string => formatCount(count, 'document');
  const done = listOf([
    [updated, `gave ${of(updated)} earlier values back`],
    [reinserted, `inserted ${of(reinserted)} again`],
    [removed, `deleted ${of(removed)}`],
    [unchanged, `found ${of(unchanged)} as before`],
  ]);
  const conflictNote = `${formatList(conflictsIn)} lists the conflicts in ${of(conflicts)}`;
  return [selected && describeSelected(selected), done || 'changed nothing', conflicts > 0 && conflictNote]
    .filter(Boolean)
    .join('; ');
}

/** The rows of a table with the columns collection, write, field and count. */
export const selectedCells = ({ collections }: SelectedWrites): readonly (readonly string[])[] =>
  collections.flatMap(({ namespace, inserts, updates, deletes, fields }) =>
    [
      ['insert', '', inserts] as const,
      ['delete', '', deletes] as const,
      ['update', '', updates] as const,
      ...fields.map((field) => ['update', field.name, field.updates] as const),
    ].flatMap(([kind, field, count]) =>
      count > 0 ? [[namespace, kind, field || WHOLE, String(count)]] : [],
    ),
  );

/** A row of a table with the columns collection, `_id`, field, before and after. */
export const exampleCells = ({ namespace, id, field, before, after }: Example): readonly string[] => [
  namespace,
  id,
  field || WHOLE,
  before ?? ABSENT,
  after ?? ABSENT,
];
