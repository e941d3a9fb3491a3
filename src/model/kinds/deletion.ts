/** The rules for deleting a database that the server, the CLI and the operator share. */
import { refused } from '../../base/error.ts';
import type { MongoDBSpec } from './mongodb.ts';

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
