/** The deletions of a database's Backups that keep failing. The Backups' own reconciler runs them. */
import type { StoredObject } from '../../../../../engine/store.ts';
import type { Observed } from '../../../../plan/core/types.ts';
import type { BackupDeps } from '../observe.ts';

export function observeDeletions(
  { backupIndex }: BackupDeps,
  database: StoredObject,
): Pick<Observed, 'failedDeletions'> {
  const failedDeletions = backupIndex
    .backupsNaming(database.metadata)
    .flatMap(({ metadata: { name }, status }) =>
      status?.deletionError
        ? { backup: name, storage: status.storage ?? '', error: status.deletionError }
        : [],
    );
  return failedDeletions.length === 0 ? {} : { failedDeletions };
}
