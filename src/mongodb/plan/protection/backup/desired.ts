import { MINUTE } from '../../../../base/units.ts';
import { type MongoDBSpec, parseDuration } from '../../../../model/index.ts';
import type { DesiredBackup } from './types.ts';

/** On a MongoDB that is being deleted: its backups stay. */
export const KEEP_BACKUPS_ANNOTATION = 'belay.dev/keep-backups';

export const keepsBackups = (
  annotations: Readonly<Record<string, string>> = {},
): { readonly keepBackups?: true } =>
  annotations[KEEP_BACKUPS_ANNOTATION] === undefined ? {} : { keepBackups: true };

export function desiredBackup({ backup }: MongoDBSpec): { readonly backup?: DesiredBackup } {
  if (backup?.enabled !== true) return {};
  const { storage, schedules, compression, pitr, maxWriteStall, replacePbmConfig } = backup;
  const span = parseDuration(pitr.oplogSpan);
  const oplogSpan = span.ok ? span.value : 10 * MINUTE;
  return {
    backup: {
      storage,
      schedules,
      compression,
      pitr: pitr.enabled,
      oplogSpan,
      ...(maxWriteStall && { maxWriteStall }),
      ...(replacePbmConfig && { replacePbmConfig }),
    },
  };
}
