/** Collects what the present knows about the users in the data of a restore. */

import { REVOCATION_KIND } from '../../../../base/revocations.ts';
import type { Informer } from '../../../../engine/informer.ts';
import { databaseOf } from '../../../../protocol/backupDirectory.ts';
import { userName } from '../../../plan/protection/restore/returningUsers.ts';
import type { KnownAccess } from '../../../plan/protection/restore/types.ts';
import { type Named, pathOf } from '../../core/objectIndex.ts';
import { type BackupObject, databaseKeyOf } from '../backup/catalog/objects.ts';

/** `backup` is null for an undo. */
export function knownAccess(
  informer: Pick<Informer, 'get' | 'all'>,
  target: Named,
  backup: BackupObject | null,
): KnownAccess {
  const sourceKey = backup && databaseKeyOf(backup);
  // An imported backup may have its name in another namespace than its directory.
  const databases = [pathOf(sourceKey ?? target), databaseOf(backup?.status?.prefix ?? '')];
  const revocations = informer
    .all(REVOCATION_KIND)
    .filter(({ spec }) => spec.database !== undefined && databases.includes(spec.database))
    .map(({ spec: { barred: _, ...record } }) => record);
  const { uid, managedUsers: managed = [] } = backup?.status?.source ?? {};
  const source = sourceKey && informer.get(sourceKey);
  if (!source || source.metadata.uid !== uid) return { revocations, managed };
  const declaredBySource = informer
    .all('MongoDBUser')
    .filter((user) => user.metadata.deletionTimestamp === null)
    .filter((user) => pathOf(databaseKeyOf(user)) === pathOf(source.metadata))
    // A lock-out marks a user with a certificate by its uid.
    .filter(({ metadata }) => !revocations.some(({ lockedOut }) => lockedOut === metadata.uid))
    .map(({ spec }) => userName(spec));
  return { revocations, managed, declaredBySource };
}
