import {
  dependsOnOldDefaults,
  OLD_DEFAULTS,
  withoutEmptySchedules,
} from '../../model/kinds/backupDefaults.ts';
import { isMap } from '../../model/schema/paths.ts';
import type { Rewrite } from './stored.ts';

/** Marks a `spec.backup` that takes no backups, or logical ones, without its user having had to say so. */
export const markBackupDefaults: Rewrite = (stored) => {
  const { kind, metadata, spec } = stored;
  const { backup } = spec;
  if (kind !== 'MongoDB' || !isMap(backup)) return stored;
  const annotations = { ...metadata.annotations, ...(dependsOnOldDefaults(backup) && OLD_DEFAULTS) };
  return {
    ...stored,
    metadata: { ...metadata, annotations },
    spec: { ...spec, backup: withoutEmptySchedules(backup) },
  };
};
