/** The rules for deleting a database that the server, the CLI and the operator share. */
import { refused } from '../../base/error.ts';
import { isBackupsOnlySpec } from './backupsOnly.ts';
import type { MongoDBSpec } from './mongodb.ts';
import type { MongoDBStatus } from './mongodbStatus.ts';
import { problemInfo } from './problemTable.ts';

/** On the Backups that outlive a database: its labels and spec, as JSON. */
export const DELETED_SOURCE_ANNOTATION = 'belay.dev/deleted-source';

export const BACKUPS_ONLY_DELETION =
  "Belay removes its hidden member with that copy of the data, and its user. The replica set's other members and their data stay as they are.";

export const protectedText = (name: string): string => `MongoDB ${name} is protected from deletion`;

export const UNPROTECT = 'to delete it, first set spec.deletionProtection to false';

/** In pods, the removal from the automation config is refused instead. After that, the spec can no longer be changed. */
export function refuseProtected(name: string, { deletionProtection, kubernetes }: MongoDBSpec): void {
  if (deletionProtection && kubernetes === undefined) throw refused(protectedText(name), UNPROTECT);
}

interface Database {
  readonly metadata: { readonly name: string; readonly deletionTimestamp?: unknown };
  readonly spec: MongoDBSpec;
  readonly status?: Partial<MongoDBStatus> | null;
}

/** Why a recovery window would not bring the database back as it is now; null if it would, or if there is none. */
export function unsavedWritesText({ metadata, spec, status }: Database): string | null {
  if (!spec.backup?.enabled || !spec.backup.recoveryWindow || metadata.deletionTimestamp) return null;
  const last = status?.backup?.restorable.at(-1);
  const previousStorage = status?.backup?.archive?.previousStorage;
  const problem = status?.problems?.find(({ code }) => problemInfo(code)?.alert === 'ArchiveBehind');
  const runs = status?.backup?.pitr === (status?.phase === 'Suspended' ? 'Starting' : 'Running');
  const follows = problem === undefined && (runs || previousStorage !== undefined);
  const isOpen =
    status?.backup?.latestPosition !== undefined || (last !== undefined && last.endReason === undefined);
  if (follows && isOpen) return null;
  const cause =
    problem ?? status?.conditions?.find(({ type, status }) => type === 'BackupReady' && status !== 'True');
  return `the writes to ${metadata.name}${last ? ` after ${last.to}` : ''} cannot be restored${cause ? `: ${cause.message}` : ' yet'}`;
}

/** For a deletion that makes no choice about the backups. */
export function refuseUnsavedWrites(database: Database): void {
  // The owner's members keep the data.
  if (isBackupsOnlySpec(database.spec)) return;
  const text = unsavedWritesText(database);
  if (text !== null)
    throw refused(
      text,
      'wait until BackupReady is True and the status has a restorable range; to lose these writes, add --keep-backups or --delete-backups',
    );
}
