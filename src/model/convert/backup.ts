/** `spec.backup` of a mongodb.com/v1 MongoDB: the operator's `mode`, and Belay's own fields beside it. */
import { booleanAt } from '../schema/paths.ts';
import type { Conversion } from './conversion.ts';
import { BACKUP_EXTENSIONS } from './mongodbComSchema.ts';
import type { Spec } from './read.ts';

export function convertBackup(spec: Spec, conversion: Conversion, stored: unknown): void {
  const { backup = {} } = spec;
  const { mode } = backup;
  if (backup.storage !== undefined) {
    for (const key of BACKUP_EXTENSIONS) conversion.set(`backup.${key}`, backup[key]);
    if (mode !== undefined) conversion.set('backup.enabled', mode === 'enabled', 'backup.mode');
    if (mode === 'terminated')
      conversion.warn('backup.mode', 'stops backups but deletes none; delete them with belay backup delete');
    return;
  }
  const disables = mode === 'disabled' || mode === 'terminated' || backup.enabled === false;
  if (!disables && booleanAt(stored, 'spec', 'backup', 'enabled') === true)
    conversion.problem(
      'backup.storage',
      'is missing, which would turn off the backups of this database; copy spec.backup from belay get mongodb NAME -o yaml, or set spec.backup.mode to disabled',
    );
  conversion.ignored(
    'backup',
    spec.backup,
    'no backups are taken without spec.backup.storage; name a BackupStorage with a password there, or remove spec.backup',
  );
}
