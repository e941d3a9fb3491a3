import { belay } from '../../../../base/commandLine.ts';
import type { BackupRequest } from '../backup/types.ts';
import type { RestoreRequest } from './types.ts';

/** A Backup as the source of a restore. */
export function sourceOf(
  { namespace, name }: { readonly namespace: string; readonly name: string },
  backup: Pick<BackupRequest, 'spec' | 'status' | 'deleting'> | null,
): NonNullable<RestoreRequest['source']> {
  const title = `backup ${namespace}/${name}`;
  if (backup === null)
    return { unavailable: `${title} does not exist; see ${belay(namespace, 'get', 'backups')}` };
  if (backup.deleting) return { unavailable: `${title} is being deleted` };
  const { status } = backup;
  if (status.state !== 'Succeeded')
    return {
      unavailable: `${title} is ${status.state ?? 'Waiting'}; only a backup in state Succeeded can be restored`,
    };
  const { source, storage, prefix, pbmName, restoreTo, restorableUntil, snapshot } = status;
  if (
    !source ||
    !storage ||
    prefix === undefined ||
    !pbmName ||
    !restoreTo ||
    (backup.spec.type === 'snapshot' && !snapshot)
  )
    return { unavailable: `the status of ${title} does not say where its files are` };
  return {
    namespace,
    name,
    pbmName,
    physical: backup.spec.type === 'physical',
    ...(snapshot && { snapshot: { id: snapshot.id, filesBytes: snapshot.restoredBytes } }),
    storage,
    prefix,
    database: source.name,
    replicaSets: source.replicaSets.map((set) => ({
      name: set.name,
      shardIndex: set.shardIndex ?? null,
      ...(set.fileLayout && { fileLayout: set.fileLayout }),
    })),
    version: status.mongodbVersion ?? 'unknown',
    fcv: status.featureCompatibilityVersion ?? 'unknown',
    sizeBytes: status.sizeBytes ?? 0,
    restoreTo: Date.parse(restoreTo),
    ...(status.settings && { settings: status.settings }),
    ...(status.rangeEndReason && { rangeEndReason: status.rangeEndReason }),
    restorableUntil: restorableUntil === undefined ? null : Date.parse(restorableUntil),
  };
}
