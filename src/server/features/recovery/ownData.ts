/** Finds the data of a new database whose `spec.dataSource` is optional. */

import { asBelayError, permanent } from '../../../base/error.ts';
import type { FindOwnData } from '../../../mongodb/effects/core/work.ts';
import { byReach, latestTargetOf } from '../../../mongodb/plan/protection/backup/catalog/selection.ts';
import { copiesOf } from '../../../mongodb/plan/protection/backup/destinations.ts';
import type { ApiDeps } from '../../deps.ts';
import { prepareInheritance, restoreGeneratedPasswords, restoreSecrets } from './inheritance.ts';
import { findRecoverySource, importSource, type RecoverySource } from './source.ts';

type Deps = Pick<ApiDeps, 'store' | 'secrets' | 'agents'>;
type Search = Parameters<FindOwnData>[0];

async function findOn(
  deps: Deps,
  { desired: { namespace, name }, reading }: Search,
  storageName: string,
): Promise<RecoverySource | null> {
  const storage = await deps.store.get({ kind: 'BackupStorage', namespace, name: storageName });
  if (storage === null) throw permanent('StorageNotFound', 'it does not exist');
  const hosts = reading.hosts.map((host) => host.name);
  const found = await findRecoverySource(deps, storage, { namespace, name, hosts });
  if (!found.ok) throw permanent('BackupNotRestorable', found.error.cause);
  return found.value;
}

/** A copy has later data if the main storage was down or has been replaced. One that cannot be read prevents only an empty start. */
async function findLatest(deps: Deps, search: Search, mainStorage: string): Promise<RecoverySource | null> {
  let latest = await findOn(deps, search, mainStorage);
  let failure: Error | undefined;
  for (const copy of copiesOf(search))
    try {
      const found = await findOn(deps, search, copy);
      if (found !== null && (latest === null || byReach(found.backup, latest.backup) > 0)) latest = found;
    } catch (error) {
      const { code, message } = asBelayError(error);
      failure = permanent(code, `it has no backups, and its copy ${copy} cannot be searched: ${message}`);
    }
  if (latest === null && failure !== undefined) throw failure;
  return latest;
}

export const ownDataFinder =
  (deps: Deps): FindOwnData =>
  async (search, storageName) => {
    const { namespace, name, kubernetes } = search.desired;
    const source = await findLatest(deps, search, storageName);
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
