/** The rules for deleting a database that the server, the CLI and the operator share. */
import { refused } from '../../base/error.ts';
import type { Backup } from './backup.ts';
import type { MongoDBSpec } from './mongodb.ts';

/** On the Backups that outlive a database with a recovery window: its labels and spec, as JSON. */
export const DELETED_SOURCE_ANNOTATION = 'belay.dev/deleted-source';

/** `backups` are the database's own. */
export const keepsBackupsByDefault = (
  { backup }: MongoDBSpec,
  backups: readonly { readonly status?: Partial<Backup['status']> | null }[],
): boolean => backup?.recoveryWindow !== undefined || backups.some(({ status }) => status?.continuous);

export const protectedText = (name: string): string => `MongoDB ${name} is protected from deletion`;

export const UNPROTECT = 'to delete it, first set spec.deletionProtection to false';

/** In pods, the removal from the automation config is refused instead. After that, the spec can no longer be changed. */
export function refuseProtected(name: string, { deletionProtection, kubernetes }: MongoDBSpec): void {
  if (deletionProtection && kubernetes === undefined) throw refused(protectedText(name), UNPROTECT);
}
