import type { Agents } from '../../../../../channel/agents.ts';
import { isDedicatedHost } from '../../../../../channel/dedicatedHosts.ts';
import type { Informer } from '../../../../../engine/informer.ts';
import type { StoredObject } from '../../../../../engine/store.ts';
import { supports } from '../../../../../protocol/features.ts';
import type { StorageMarker } from '../../../../../protocol/storage.ts';
import type { State } from '../../../../plan/core/types.ts';
import type { ObservedBackups } from '../../../../plan/protection/backup/types.ts';
import { folderOf, identityOf, markerFileOf } from './storages.ts';

/** The directories that a database's pbm-agents may use: its own, and the source's during a restore. */
export function storagePathsOf(
  { agents, informer }: { readonly agents: Agents; readonly informer: Informer },
  state: State,
  own: readonly StoredObject<'BackupStorage'>[],
): Pick<ObservedBackups, 'storagePaths'> {
  // An older agent would drop the paths from its goal, and lack them after its upgrade. A dedicated host has nothing to hide.
  const confines = (host: string): boolean =>
    !isDedicatedHost(host) && supports(agents.host(host)?.facts, 'confinePbm');
  const begins = state.members.length > 0 && state.members.every(({ host }) => confines(host ?? ''));
  // The first paths restart pbm-agent, so they wait for a running job.
  if (state.backup?.storagePaths === undefined && (!begins || state.backup?.job)) return {};
  return { storagePaths: [...new Set(directoriesOf(informer, state, own).map(({ path }) => path))].sort() };
}

/** `main` names the database's main storage. A restore configures PBM for its source instead. */
export function storageMarkersOf(
  informer: Informer,
  state: State,
  own: readonly StoredObject<'BackupStorage'>[],
  main: string | undefined,
): readonly StorageMarker[] {
  const restoring = state.restore?.active?.source != null;
  return directoriesOf(informer, state, own)
    .flatMap(({ storage, path, isSource }) => {
      const file = markerFileOf(storage);
      // The markers stay fixed during a restore, and one that is not confirmed may still move.
      if (file === undefined || (restoring && !identityOf(storage)?.confirmed)) return [];
      return { path, file, main: restoring ? isSource : storage.metadata.name === main };
    })
    .sort((a, b) => (a.file < b.file ? -1 : Number(a.file > b.file)));
}

interface Directory {
  readonly storage: StoredObject<'BackupStorage'>;
  readonly path: string;
  readonly isSource: boolean;
}

function directoriesOf(
  informer: Informer,
  state: State,
  own: readonly StoredObject<'BackupStorage'>[],
): readonly Directory[] {
  const directory = (
    storage: StoredObject<'BackupStorage'>,
    prefix: string,
    isSource: boolean,
  ): Directory[] => {
    const folder = folderOf(storage.spec, prefix);
    return folder.type === 'filesystem' ? [{ storage, path: folder.path, isSource }] : [];
  };
  const source = state.restore?.active?.source;
  const borrowed =
    source && informer.get({ kind: 'BackupStorage', namespace: source.namespace, name: source.storage });
  return [
    ...own.flatMap((storage) => directory(storage, state.backupPrefix, false)),
    ...(borrowed ? directory(borrowed, source.prefix, true) : []),
  ];
}
