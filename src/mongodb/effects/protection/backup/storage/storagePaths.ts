import { isDedicatedHost } from '../../../../../channel/dedicatedHosts.ts';
import type { Informer } from '../../../../../engine/informer.ts';
import type { StoredObject } from '../../../../../engine/store.ts';
import type { Configured } from '../../../../plan/core/cluster.ts';
import type { ObservedBackups } from '../../../../plan/protection/backup/types.ts';
import type { StorageObject } from '../catalog/objects.ts';
import { folderOf, identityOf, markerFileOf } from './storages.ts';

/** The directories that a database's pbm-agents may use: its own, and the source's during a restore. */
export function observeDirectories(
  { informer }: { readonly informer: Informer },
  { desired, state }: Configured,
  own: readonly StorageObject[],
): Pick<ObservedBackups, 'storagePaths' | 'storageMarkers'> {
  const source = state.restore?.active?.source;
  const borrowed =
    source && informer.get({ kind: 'BackupStorage', namespace: source.namespace, name: source.storage });
  // A restore configures PBM for its source, instead of the database's main storage.
  const isMain = ({ metadata }: StoredObject): boolean =>
    !source && metadata.name === desired.backup?.storage;
  const directories = [
    ...own.map((storage) => ({ storage, prefix: state.backupPrefix, main: isMain(storage) })),
    ...(borrowed ? [{ storage: borrowed, prefix: source.prefix, main: true }] : []),
  ].flatMap(({ storage, prefix, main }) => {
    const folder = folderOf(storage.spec, prefix);
    return folder.type === 'filesystem' ? { storage, path: folder.path, main } : [];
  });
  const storageMarkers = directories
    .flatMap(({ storage, path, main }) => {
      const file = markerFileOf(storage);
      // The markers stay fixed during a restore, and one that is not confirmed may still move.
      return file === undefined || (source && !identityOf(storage)?.confirmed) ? [] : { path, file, main };
    })
    .sort((a, b) => (a.file < b.file ? -1 : Number(a.file > b.file)));
  // A dedicated host has nothing to hide.
  const begins =
    state.members.length > 0 && state.members.every(({ host }) => host !== null && !isDedicatedHost(host));
  // The first paths restart pbm-agent, so they wait for a running job.
  if (state.backup?.storagePaths === undefined && (!begins || state.backup?.job)) return { storageMarkers };
  return { storageMarkers, storagePaths: [...new Set(directories.map(({ path }) => path))].sort() };
}
