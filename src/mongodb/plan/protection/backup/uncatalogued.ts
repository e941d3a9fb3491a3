/** Creates the Backup objects that are missing after the control plane's store was restored from an older copy. */
import type { PbmBackup } from '../../../../protocol/pbm.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { State } from '../../core/types.ts';
import { backupsOf, unfinishedBackups } from './catalog.ts';
import { inventoryOn } from './ranges.ts';
import { backupState, withBackup } from './state.ts';

/** Oldest first; null while that cannot be told. Earlier backups without an object were removed from the catalog on purpose. */
export function unknownBackups(input: PlannerInput): readonly PbmBackup[] | null {
  const { job, idleSince, cataloguedUntil = idleSince } = backupState(input.state);
  const inventory = inventoryOn(input, input.desired.backup?.storage);
  if (inventory === null || job !== null || unfinishedBackups(input).length > 0) return null;
  if (inventory.operations.some(({ stale }) => !stale)) return null;
  const known = new Set(backupsOf(input).map(({ status }) => status.pbmName));
  return inventory.backups
    .filter(
      ({ name, state, startedAt }) =>
        state === 'succeeded' && startedAt > cataloguedUntil && !known.has(name),
    )
    .reverse();
}

export function updateCatalogued(input: PlannerInput): State {
  const { idleSince, cataloguedUntil = idleSince } = backupState(input.state);
  const listed =
    unknownBackups(input)?.length === 0 ? inventoryOn(input, input.desired.backup?.storage)?.backups : [];
  const newest = listed?.find(({ state }) => state === 'succeeded')?.startedAt ?? 0;
  return withBackup(input.state, { cataloguedUntil: Math.max(cataloguedUntil, newest) });
}
