/** Marks a backup whose contents made a restore fail. */
import { pointOf } from '../../../../base/oplogPosition.ts';
import { type Informer, keyOf } from '../../../../engine/informer.ts';
import type { Store, StoredObject } from '../../../../engine/store.ts';
import { timeOf } from '../../../plan/protection/backup/catalog.ts';
import { markAfter, type RestoreMark } from '../../../plan/protection/backup/failedRestores.ts';
import { selectBackup } from '../../../plan/protection/backup/selection.ts';
import type { BackupRequest } from '../../../plan/protection/backup/types.ts';
import { DRILL_FAILURE_ANNOTATION } from '../../core/names.ts';

const ANNOTATION = 'belay.dev/restore-result';

type Backup = StoredObject<'Backup'>;

function markOf({ metadata }: Backup): RestoreMark | undefined {
  const text = metadata.annotations[ANNOTATION];
  return text === undefined ? undefined : JSON.parse(text);
}

export const failuresOf = (
  backup: Backup,
): Pick<BackupRequest, 'drillFailure' | 'restoreFailure' | 'replayLimit'> => ({
  drillFailure: backup.metadata.annotations[DRILL_FAILURE_ANNOTATION],
  restoreFailure: markOf(backup)?.failure?.message,
  replayLimit: markOf(backup)?.replayLimit,
});

/** Returns whether the Backup has changed. The users of another namespace can only read it, so their restores do not count. */
export async function updateMark(
  store: Store,
  backup: Backup,
  restores: readonly StoredObject<'Restore'>[],
): Promise<boolean> {
  const { namespace, creationTimestamp, annotations, resourceVersion } = backup.metadata;
  const results = restores
    .filter(
      ({ metadata }) => metadata.namespace === namespace && metadata.creationTimestamp >= creationTimestamp,
    )
    .map(({ metadata: { name }, spec, status }) => ({
      name,
      spec,
      time: pointOf(spec)?.time ?? 0,
      restoreTo: timeOf(backup.status?.restoreTo),
      status: status ?? {},
    }));
  const text = JSON.stringify(markAfter(markOf(backup), results));
  if (text === annotations[ANNOTATION]) return false;
  await store.update(keyOf(backup), { annotations: { ...annotations, [ANNOTATION]: text } }, resourceVersion);
  return true;
}

/** The newest other backup of the same database that has no problem and reaches `time`. */
export function nextBase(informer: Informer, backup: Backup, time: number | undefined): string | undefined {
  const source = backup.status?.source;
  const others = [...informer.all('Backup')].flatMap(({ metadata: { name, namespace }, status }) =>
    namespace === backup.metadata.namespace && name !== backup.metadata.name && status && !status.problem
      ? { name, status }
      : [],
  );
  const chosen = source && selectBackup(others, { database: source.name, uid: source.uid, time });
  return chosen?.ok ? chosen.value.name : undefined;
}
