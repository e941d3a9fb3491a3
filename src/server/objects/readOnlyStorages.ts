/** Refuses the documents that would make Belay write to a BackupStorage with `spec.readOnly`. */

import type { Problem } from '../../base/error.ts';
import { listAll } from '../../engine/listAll.ts';
import { isKind, type StoredObject } from '../../engine/store.ts';
import { booleanAt, textAt } from '../../model/schema/paths.ts';
import { BACKUP_FINALIZER } from '../../mongodb/effects/core/names.ts';
import {
  describeObject,
  sourceKeyOf,
  storageNamesOf,
} from '../../mongodb/effects/protection/backup/catalog/objects.ts';
import type { ApiDeps } from '../deps.ts';
import { backupsOn } from './backups.ts';

export async function readOnlyProblems(
  deps: ApiDeps,
  next: StoredObject | null,
  isNew: boolean,
): Promise<readonly Problem[]> {
  if (isKind(next, 'BackupStorage')) return next.spec.readOnly ? writersOf(deps, next) : [];
  const problems: Problem[] = [];
  const refuse = async (path: string, namespace: string, name: string, why: string): Promise<void> => {
    const storage =
      deps.pendingStorages?.find((pending) => textAt(pending, 'metadata', 'name') === name) ??
      (await deps.store.get({ kind: 'BackupStorage', namespace, name }));
    if (booleanAt(storage, 'spec', 'readOnly'))
      problems.push({ path, message: `${why}; remove spec.readOnly from BackupStorage ${name}` });
  };
  const needsWrites = 'backups need to write to their storage';
  if (isKind(next, 'MongoDB'))
    for (const name of new Set(storageNamesOf(next)))
      await refuse('spec.backup', next.metadata.namespace, name, needsWrites);
  if (isNew && isKind(next, 'Backup') && next.spec.storage !== undefined)
    await refuse('spec.storage', next.metadata.namespace, next.spec.storage, needsWrites);
  const key = isNew && (isKind(next, 'MongoDB') || isKind(next, 'Restore')) ? sourceKeyOf(next) : null;
  const source = key && (await deps.store.get(key));
  if (source?.status?.storage !== undefined && source.spec.type !== 'snapshot')
    await refuse(
      next?.kind === 'Restore' ? 'spec.backup' : 'spec.dataSource.backup',
      source.metadata.namespace,
      source.status.storage,
      `PBM writes to the storage when it restores a ${source.spec.type} backup`,
    );
  return problems;
}

/** A Backup that was not imported deletes its files when it expires. */
async function writersOf({ store }: ApiDeps, { metadata }: StoredObject): Promise<readonly Problem[]> {
  const databases = await listAll(store, 'MongoDB', { namespace: metadata.namespace });
  const writer =
    databases.find((database) => storageNamesOf(database).includes(metadata.name)) ??
    (await backupsOn(store, metadata)).find((backup) =>
      backup.metadata.finalizers.includes(BACKUP_FINALIZER),
    );
  if (writer === undefined) return [];
  const message = `cannot be set, because ${describeObject(writer)} changes the storage's files; create another BackupStorage with the same location`;
  return [{ path: 'spec.readOnly', message }];
}
