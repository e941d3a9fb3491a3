/**
 * Finds the backups that are missing after the control plane's store went back in time. A state restore causes a search of the
 * storages. PBM's inventory also covers a rollback that was not detected.
 */
import type { Millis } from '../../../../../base/units.ts';
import type { BackupInfo } from '../../../../../protocol/backupInfo.ts';
import { parseDirectory } from '../../../core/backupDirectory.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import type { State } from '../../../core/types.ts';
import { withResult } from '../jobs.ts';
import { storageObstacle } from '../pbm/config.ts';
import { backupState, withBackup, withUsedStorage } from '../state.ts';
import type { BackupStep, StorageSearch } from '../types.ts';
import { backupsOf, unfinishedBackups } from './backups.ts';
import { withDirectory } from './histories.ts';
import { inventoryOn } from './ranges.ts';

/** Oldest first; null while that cannot be told. Earlier backups without an object were removed from the catalog on purpose. */
export function unknownBackups(input: PlannerInput): readonly BackupInfo[] | null {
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

/** The storages that have been searched since the last state restore. */
function searchedStorages(state: State): readonly string[] {
  const { searched } = backupState(state);
  return searched !== undefined && searched.restoredAtVersion === state.restoredAtVersion
    ? searched.storages
    : [];
}

/** After a state restore, each storage is searched once, including those that only the current spec names. */
export function storageSearchSteps(input: PlannerInput): readonly BackupStep[] {
  const { state, observed } = input;
  if (state.restoredAtVersion === undefined || state.restore?.active !== undefined) return [];
  return [...(observed.backup?.storages.keys() ?? [])]
    .filter(
      (storage) => !searchedStorages(state).includes(storage) && storageObstacle(input, storage) === null,
    )
    .map((storage) => ({ kind: 'searchStorage', storage }));
}

export function withStorageSearched(
  before: State,
  storage: string,
  { directory, finished }: StorageSearch,
  now: Millis,
): State {
  const { job } = backupState(before);
  const hasMoved = parseDirectory(directory).since > parseDirectory(before.backupPrefix).since;
  const jobHasEnded = finished.some(({ uid }) => job?.task.kind === 'backup' && job.task.uid === uid);
  const moved = hasMoved ? withDirectory(before, directory) : before;
  const state = finished.reduce((next, { uid, status }) => withResult(next, uid, status, now), moved);
  return withBackup(withUsedStorage(state, storage), {
    searched: {
      restoredAtVersion: state.restoredAtVersion ?? 0,
      storages: [...searchedStorages(state), storage],
    },
    ...((hasMoved || jobHasEnded) && { job: null }),
  });
}

export const storageSearchWarnings = ({ state }: PlannerInput): readonly string[] =>
  state.retries
    .filter(({ action }) => action === 'searchStorage')
    .map(
      ({ member: storage, message }) =>
        `backups that are newer than the restored state may be missing from the list, because the search of BackupStorage ${storage} failed, and is retried: ${message}`,
    );
