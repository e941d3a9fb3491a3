/** Refuses documents that would need PBM on a storage that it cannot use. The planner reports a storage that is applied later. */
import type { Problem } from '../../../base/error.ts';
import type { ObjectKey, Store } from '../../../engine/store.ts';
import { withBackupDefaults } from '../../../model/kinds/backupDefaults.ts';
import { withoutPbmText, worksWithPbm } from '../../../model/kinds/storageTypes.ts';
import { type Loose, listAt, mapAt, textAt } from '../../../model/schema/paths.ts';

/** `document` has not been validated yet. */
export async function storageTypeProblems(
  store: Store,
  key: ObjectKey | null,
  document: unknown,
  isNew: boolean,
): Promise<readonly Problem[]> {
  if (key === null || !(key.kind === 'MongoDB' || (key.kind === 'Backup' && isNew))) return [];
  const { kind, namespace } = key;
  const spec = mapAt(document, 'spec');
  const name = textAt(spec, 'mongodbResourceRef', 'name') ?? '';
  const policy: Loose = mapAt(
    kind === 'MongoDB'
      ? withBackupDefaults(mapAt(document))
      : await store.get({ kind: 'MongoDB', namespace, name }),
    'spec',
    'backup',
  );
  if (policy['enabled'] === false) return [];
  const backups: readonly (readonly [path: string, backup: unknown])[] =
    kind === 'Backup'
      ? [['spec.type', spec]]
      : [
          ['spec.backup.storage', { type: 'snapshot' }],
          ...listAt(policy, 'schedules').map(
            (schedule, i) => [`spec.backup.schedules[${i}]`, schedule] as const,
          ),
        ];
  for (const [path, backup] of backups) {
    if ((textAt(backup, 'type') ?? 'snapshot') === 'snapshot' && policy['recoveryWindow'] !== undefined)
      continue;
    // PBM needs the main storage even to write to another.
    for (const name of [backup, policy].flatMap((user) => textAt(user, 'storage') ?? [])) {
      const storage = await store.get({ kind: 'BackupStorage', namespace, name });
      if (storage !== null && !worksWithPbm(storage.spec)) return [{ path, message: withoutPbmText(name) }];
    }
  }
  return [];
}
