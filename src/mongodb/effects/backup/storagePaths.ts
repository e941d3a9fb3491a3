import type { Agents } from '../../../channel/agents.ts';
import { isDedicatedHost } from '../../../channel/dedicatedHosts.ts';
import type { Informer } from '../../../engine/informer.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { supports } from '../../../protocol/features.ts';
import type { ObservedBackups } from '../../plan/backup/types.ts';
import type { State } from '../../plan/index.ts';
import { folderOf, storageSpecOf } from './storages.ts';

/** The directories that a database's pbm-agents may use: its own, and the source's during a restore. */
export function storagePathsOf(
  { agents, informer }: { readonly agents: Agents; readonly informer: Informer },
  state: State,
  own: readonly StoredObject[],
): Pick<ObservedBackups, 'storagePaths'> {
  // An older agent would drop the paths from its goal, and lack them after its upgrade. A dedicated host has nothing to hide.
  const confines = (host: string): boolean =>
    !isDedicatedHost(host) && supports(agents.host(host)?.facts, 'confinePbm');
  const begins = state.members.length > 0 && state.members.every(({ host }) => confines(host ?? ''));
  // The first paths restart pbm-agent, so they wait for a running job.
  if (state.backup?.storagePaths === undefined && (!begins || state.backup?.job)) return {};
  const source = state.restore?.active?.source;
  const borrowed =
    source && informer.get({ kind: 'BackupStorage', namespace: source.namespace, name: source.storage });
  const paths = [
    ...own.map((storage) => folderOf(storageSpecOf(storage), state.backupPrefix)),
    ...(borrowed ? [folderOf(storageSpecOf(borrowed), source.prefix)] : []),
  ].flatMap((folder) => (folder.type === 'filesystem' ? folder.path : []));
  return { storagePaths: [...new Set(paths)].sort() };
}
