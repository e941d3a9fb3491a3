/** The drops and bursts that a restore would bring back, because they precede its moment. */
import type { WriteRow } from '../../api/oplogSearch.ts';
import { byPosition, describeRow, selectorOf } from '../../model/display/destructiveWrites.ts';
import { databaseOf, isWholeDatabase } from '../../model/kinds/restoreNames.ts';
import type { ChosenWrite } from './restoreForm.ts';

/** Whether a name or a `db.*` has a collection in common with the selection. */
function overlapWith(selection: readonly string[]): (selector: string) => boolean {
  const [names, databases] = [new Set(selection), new Set(selection.map(databaseOf))];
  return (selector) =>
    isWholeDatabase(selector)
      ? databases.has(databaseOf(selector))
      : names.has(selector) || names.has(`${databaseOf(selector)}.*`);
}

/** Oldest first. A run is reduced to its selected collections. Without a selection, the whole database is restored. */
export function damageBefore(
  position: string,
  rows: readonly WriteRow[],
  selection?: readonly string[],
): readonly ChosenWrite[] {
  const isSelected = selection ? overlapWith(selection) : () => true;
  const damage = rows.flatMap((row): readonly ChosenWrite[] => {
    const collections = (row.collections ?? [row]).filter(
      (each) => byPosition(each, { position }) < 0 && isSelected(selectorOf(row.kind, each.namespace)),
    );
    const [first] = collections;
    if (first === undefined) return [];
    const description = describeRow({
      ...first,
      kind: row.kind,
      ...(collections.length > 1 && { collections }),
    });
    const backup = first.position === row.position ? row.backup : undefined;
    return [{ position: first.position, time: first.time, description, ...(backup && { backup }) }];
  });
  return damage.sort(byPosition);
}
