/** What the deletion of a database loses. It is for the volumes, and not for writes that a recovery window should have. */
import type { Loss } from '../../../base/lossKinds.ts';
import { formatList } from '../../../base/units.ts';
import { isBackupsOnlySpec } from '../../../model/kinds/backupsOnly.ts';
import { windowOf } from '../../../model/kinds/recoveryWindow.ts';
import { isWatched } from '../../../model/kinds/watch.ts';
import type { State } from '../core/types.ts';
import { backupState } from '../protection/backup/state.ts';
import { fileLosses } from './backupDeletion.ts';
import { archiveFailureOf, type Database, type ListedBackup, mayHaveWrites } from './objects.ts';

export interface DatabaseDeletion {
  readonly database: Database;
  readonly state: State;
  /** The Backups of its namespace. */
  readonly all: readonly ListedBackup[];
  /** Its own Backups, if the request deletes them too. */
  readonly deleted?: readonly ListedBackup[] | undefined;
  /** The restores that can still be undone. */
  readonly undoable: readonly string[];
}

export function databaseDeletionLosses(deletion: DatabaseDeletion): readonly Loss[] {
  const { database, all, deleted, undoable } = deletion;
  if (isWatched(database)) return [];
  const name = `${database.metadata.namespace}/${database.metadata.name}`;
  const backups = deleted ? fileLosses({ deleted, all, keepsFiles: false }) : [];
  // The owner's members keep the data.
  if (isBackupsOnlySpec(database.spec))
    return [
      { kind: 'protection', description: `all further backups of ${name}`, intended: true },
      ...backups,
    ];
  const undo = `the data for an undo of restore ${formatList(undoable)}`;
  const everyWrite: Loss = { kind: 'writes', description: `every write to ${name}`, intended: true };
  return [
    { kind: 'data', description: `the volumes of ${name} with all their data`, intended: true },
    ...(undoable.length > 0 ? [{ kind: 'undo', description: undo, intended: true } as const] : []),
    ...(deleted ? [everyWrite] : unarchivedWrites(deletion)),
    ...backups,
  ];
}

function unarchivedWrites({ database, state }: DatabaseDeletion): readonly Loss[] {
  const { metadata, spec, status } = database;
  if (windowOf(spec) === undefined || !mayHaveWrites(database, state)) return [];
  // A deletion that has begun makes the last upload by itself.
  if (metadata.deletionTimestamp && !backupState(state).archive?.holdsDeletion) return [];
  const { restorable = [], archive, pitr, latestPosition } = status?.backup ?? {};
  const last = restorable.at(-1);
  const failure = archiveFailureOf(database);
  const runs = pitr === (status?.phase === 'Suspended' ? 'Starting' : 'Running');
  const follows = failure === undefined && (runs || archive?.previousStorage !== undefined);
  const isOpen = latestPosition !== undefined || (last !== undefined && last.endReason === undefined);
  if (follows && isOpen && !metadata.deletionTimestamp) return [];
  const cause =
    failure ??
    status?.conditions?.find(({ type, status }) => type === 'BackupReady' && status !== 'True')?.message;
  return [
    {
      kind: 'writes',
      description: `the writes to ${metadata.name}${last ? ` after ${last.to}` : ''}, which cannot be restored${cause ? `: ${cause}` : ' yet'}`,
      intended: false,
      remedy: 'wait until BackupReady is True and the status has a restorable range',
    },
  ];
}
