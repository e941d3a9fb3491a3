/** Whether the archive can continue across a restore, and from where. */

import { databaseOf } from '../../../../protocol/backupDirectory.ts';
import { TRANSFORMED } from '../../../../protocol/recovery.ts';
import type { State } from '../../core/inputs/state.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { destinationNames } from '../backup/destinations.ts';
import { isContinuous, withBackup } from '../backup/state.ts';
import type { DataOrigin } from '../backup/types.ts';
import { filesNameOf, startOf } from './source.ts';
import type { AcceptedRestore, ActiveRestore, KeptDirectories, RestoreSource } from './types.ts';

/** Whether the source is a backup of this database, or of an earlier one with its name. */
export const isOwnData = ({ backupPrefix }: State, { prefix }: RestoreSource): boolean =>
  databaseOf(prefix) === databaseOf(backupPrefix);

/** Why the writes after a full restore can be restored only from a new snapshot; null if they need none. */
export function continuationObstacle(
  input: PlannerInput,
  { source, transform }: AcceptedRestore,
): string | null {
  if (source && !source.continuous) return `backup ${source.name} is not a snapshot of a recovery window`;
  // The other database's retention would have to keep it.
  if (source && !isOwnData(input.state, source)) return `backup ${source.name} belongs to another database`;
  return transform === undefined ? null : TRANSFORMED;
}

/**
 * Records where the restored data came from. `state` is that after the switch. `target` has the
 * prepared or kept directories, if the members get any.
 */
export function withOrigin(
  input: PlannerInput,
  state: State,
  restore: ActiveRestore,
  target: KeptDirectories | undefined,
): State {
  const { source, time, increment } = restore;
  const prefix = source?.prefix ?? target?.backupPrefix;
  if (!isContinuous(input) || prefix === undefined) return state;
  const obstacle = continuationObstacle(input, restore);
  const storages = obstacle === null && target !== undefined ? destinationNames(input) : [];
  const isCluster = source !== null && input.desired.sharded !== null;
  const origin: DataOrigin = {
    epoch: state.restore?.epoch ?? 0,
    prefix,
    ...(source && { backup: filesNameOf(source) }),
    ...(isCluster && { cut: { time: time ?? startOf(source).time, ...(increment && { increment }) } }),
    storages,
    pending: storages,
    ...(obstacle && { obstacle }),
  };
  return withBackup(state, { origin });
}
