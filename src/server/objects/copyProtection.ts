/** Refuses to restore a backup into a database that is less protected than the one that it comes from. */

import type { ObjectKey } from '../../engine/store.ts';
import type { MongoDBSpec } from '../../model/index.ts';
import { missingProtection, protectionOf } from '../../model/kinds/protection.ts';
import type { Restore } from '../../model/kinds/restore.ts';
import { storageKeyOf } from '../../mongodb/effects/protection/backup/catalog/objects.ts';
import { backupKeyOf } from '../../mongodb/effects/protection/restore/objects.ts';
import { isDirectoryOf } from '../../mongodb/plan/protection/backup/catalog/recoverySource.ts';
import {
  deletedSourceOf,
  encryptionProblems,
  sourceProtection,
} from '../../mongodb/plan/protection/restore/cloneSpec.ts';
import type { RestoreProblem } from '../../mongodb/plan/protection/restore/types.ts';
import type { ApiDeps } from '../deps.ts';

export async function protectionProblems(
  { store }: Pick<ApiDeps, 'store'>,
  { namespace, name }: Omit<ObjectKey, 'kind'>,
  spec: MongoDBSpec,
  restore: Restore['spec'],
): Promise<readonly RestoreProblem[]> {
  const backup = await store.get(backupKeyOf(namespace, restore));
  const { status, metadata } = backup ?? {};
  if (!backup || !metadata || !status?.source) return [];
  const unencrypted = encryptionProblems(await store.get(storageKeyOf(backup)), status, spec);
  // The owner of a database may change its settings at any time, so its own backups are no copy.
  if (restore.allowLessProtection || isDirectoryOf(namespace, name, status.prefix ?? '')) return unencrypted;
  const live = await store.get({ kind: 'MongoDB', namespace: metadata.namespace, name: status.source.name });
  const sourceSpec =
    live?.metadata.uid === status.source.uid ? live.spec : deletedSourceOf(metadata.annotations)?.spec;
  const source = sourceProtection(status, sourceSpec);
  const changes = source === undefined ? [] : missingProtection(source, protectionOf(spec));
  if (changes.length === 0) return unencrypted;
  const message = `must be true (--allow-less-protection), because ${name} is less protected than ${status.source.name}, whose data it would get; or ${changes.join(', and ')} in MongoDB ${name}`;
  return [...unencrypted, { field: 'allowLessProtection', message }];
}
