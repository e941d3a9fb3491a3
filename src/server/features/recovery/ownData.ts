/** Finds the data of a new database whose `spec.dataSource` is optional. */

import { permanent } from '../../../base/error.ts';
import type { FindOwnData } from '../../../mongodb/effects/core/work.ts';
import { latestTargetOf } from '../../../mongodb/plan/protection/backup/catalog/selection.ts';
import type { ApiDeps } from '../../deps.ts';
import { prepareInheritance, restoreGeneratedPasswords, restoreSecrets } from './inheritance.ts';
import { findRecoverySource, importSource } from './source.ts';

export const ownDataFinder =
  (deps: Pick<ApiDeps, 'store' | 'secrets' | 'agents'>): FindOwnData =>
  async ({ desired: { namespace, name, kubernetes }, reading }, storageName) => {
    const storage = await deps.store.get({ kind: 'BackupStorage', namespace, name: storageName });
    if (storage === null) throw permanent('StorageNotFound', 'it does not exist');
    const hosts = reading.hosts.map((host) => host.name);
    const found = await findRecoverySource(deps, storage, { namespace, name, hosts });
    if (!found.ok) throw permanent('BackupNotRestorable', found.error.cause);
    const source = found.value;
    if (source === null) return null;
    // In Kubernetes, the original names belong to the Backup resources.
    const backup = await importSource(deps, source, { keepsNames: kubernetes !== undefined });
    const { record } = source;
    if (kubernetes === undefined && typeof record !== 'string') {
      await restoreSecrets(deps, namespace, record);
      await restoreGeneratedPasswords(deps, { namespace, name }, record);
      await prepareInheritance(deps, { namespace, name }, { backup, ports: 'same' }, record);
    }
    return { backup, ...latestTargetOf(source.backup) };
  };
