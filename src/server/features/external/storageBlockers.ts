/** Checks the storage for a replica set that Belay is to back up. */
import type { DiscoveryRequest, Finding } from '../../../api/external.ts';
import { belay } from '../../../base/commandLine.ts';
import { blocker } from '../../../base/findings.ts';
import { formatList } from '../../../base/units.ts';
import { listAll } from '../../../engine/listAll.ts';
import { textAt } from '../../../model/schema/paths.ts';
import { namedSecret } from '../../../mongodb/effects/core/names.ts';
import type { ExistingDatabase } from '../../../mongodb/plan/external/discovery/types.ts';
import type { ApiDeps } from '../../deps.ts';

const NEW_STORAGE = 'for a new one, pass --backup-dir, or --bucket and --credentials-file';

export async function storageBlockers(
  { store, secrets }: ApiDeps,
  namespace: string,
  requested: NonNullable<DiscoveryRequest['backupsOnly']>,
  existing: ExistingDatabase | undefined,
): Promise<readonly Finding[]> {
  if (requested.isNew) return [];
  const name = requested.storage ?? textAt(existing?.document, 'spec', 'backup', 'storage');
  const storages = await listAll(store, 'BackupStorage', { namespace });
  const storage = storages.find(({ metadata }) => metadata.name === name);
  if (name === undefined || storage === undefined) {
    const names = formatList(storages.map(({ metadata }) => metadata.name));
    return [
      blocker(
        'StorageMissing',
        name === undefined
          ? 'the backups need a storage'
          : `BackupStorage ${namespace}/${name} does not exist`,
        storages.length === 0 ? NEW_STORAGE : `pass one of ${names} with --storage; ${NEW_STORAGE}`,
      ),
    ];
  }
  const password = storage.spec.encryption?.passwordSecretKeyRef;
  if (password === undefined)
    return [
      blocker(
        'StoragePasswordMissing',
        `snapshots are encrypted, and BackupStorage ${name} has no password`,
        `apply a Secret with the key password, and name it in spec.encryption.passwordSecretKeyRef with ${belay(namespace, 'edit', 'backupstorage', name)}`,
      ),
    ];
  if ((await secrets.get(namedSecret(namespace, password.name, password.key))) !== null) return [];
  return [
    blocker(
      'StoragePasswordMissing',
      `the password of BackupStorage ${name} does not exist`,
      `apply the Secret ${password.name} with the key ${password.key}`,
    ),
  ];
}
