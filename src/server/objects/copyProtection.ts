/** Compares the protection of a database with that of the one whose backup it gets. */

import type { ObjectKey } from '../../engine/store.ts';
import type { MongoDBSpec } from '../../model/index.ts';
import { protectionOf } from '../../model/kinds/protection.ts';
import type { Restore } from '../../model/kinds/restore.ts';
import { storageKeyOf } from '../../mongodb/effects/protection/backup/catalog/objects.ts';
import { backupKeyOf } from '../../mongodb/effects/protection/restore/objects.ts';
import type { Request } from '../../mongodb/plan/losses/losses.ts';
import { isDirectoryOf } from '../../mongodb/plan/protection/backup/catalog/recoverySource.ts';
import {
  deletedSourceOf,
  encryptionProblems,
  sourceProtection,
} from '../../mongodb/plan/protection/restore/cloneSpec.ts';
import type { RestoreProblem } from '../../mongodb/plan/protection/restore/types.ts';
import type { ApiDeps } from '../deps.ts';

/** Refuses a database that could not open the encrypted files of the backup, or would store their data unencrypted. */
export async function unencryptedCopyProblems(
  { store }: Pick<ApiDeps, 'store'>,
  namespace: string,
  spec: MongoDBSpec,
  restore: Restore['spec'],
): Promise<readonly RestoreProblem[]> {
  const backup = await store.get(backupKeyOf(namespace, restore));
  if (!backup?.status?.source) return [];
  return encryptionProblems(await store.get(storageKeyOf(backup)), backup.status, spec);
}

/** Empty unless the backup is another database's. `path` is the request's field `allowLessProtection`. */
export async function copyRequests(
  { store }: Pick<ApiDeps, 'store'>,
  { namespace, name }: Omit<ObjectKey, 'kind'>,
  spec: MongoDBSpec,
  restore: Restore['spec'],
  path: string,
): Promise<readonly Request[]> {
  const { status, metadata } = (await store.get(backupKeyOf(namespace, restore))) ?? {};
  // The owner of a database may change its settings at any time, so its own backups are no copy.
  if (!metadata || !status?.source || isDirectoryOf(namespace, name, status.prefix ?? '')) return [];
  const live = await store.get({ kind: 'MongoDB', namespace: metadata.namespace, name: status.source.name });
  const sourceSpec =
    live?.metadata.uid === status.source.uid ? live.spec : deletedSourceOf(metadata.annotations)?.spec;
  const protection = sourceProtection(status, sourceSpec);
  if (protection === undefined) return [];
  const source = { name: status.source.name, protection };
  return [{ type: 'Copy', source, target: { name, protection: protectionOf(spec) }, path }];
}
