/** Finds the folder of a BackupStorage that has the state backups. */

import type { StateSchedule } from '../../../api/state.ts';
import { belay } from '../../../base/commandLine.ts';
import { notFound, refused, usage } from '../../../base/error.ts';
import type { Secret } from '../../../base/secret.ts';
import type { BackupStorage, Validation } from '../../../model/index.ts';
import { namedSecret } from '../../../mongodb/effects/core/names.ts';
import {
  folderOf,
  keySecretsOf,
  markerFileOf,
  withKeys,
} from '../../../mongodb/effects/protection/backup/storage/storages.ts';
import { STATE_FOLDER } from '../../../protocol/backupDirectory.ts';
import type { StorageTarget } from '../../../protocol/storage.ts';
import type { ApiDeps } from '../../deps.ts';

/** The control plane's own cloud identity is never used, because other roles can edit a storage. */
export const needsIdentity = (spec: BackupStorage['spec']): boolean =>
  spec.type === 'S3' && spec.credentialsSecretRef === undefined;

async function resolve(
  storage: Parameters<typeof keySecretsOf>[0],
  read: (secret: string) => Promise<Secret<string> | null>,
  fix: string,
): Promise<StorageTarget> {
  if (needsIdentity(storage.spec))
    throw refused('state backups need a BackupStorage with keys', 'set spec.credentialsSecretRef');
  const keys = keySecretsOf(storage).map(async (secret) => {
    const [, namespace, name, key] = secret.split('/');
    const value = await read(secret);
    if (value === null) throw refused(`Secret ${namespace}/${name} with key ${key} is missing`, fix);
    return value;
  });
  return withKeys(folderOf(storage.spec, STATE_FOLDER), await Promise.all(keys));
}

export async function stateFolder(
  { store, secrets }: Pick<ApiDeps, 'store' | 'secrets'>,
  { namespace, storage: name }: Pick<StateSchedule, 'namespace' | 'storage'>,
): Promise<StorageTarget> {
  const storage = await store.get({ kind: 'BackupStorage', namespace, name });
  if (storage === null)
    throw notFound(`BackupStorage ${namespace}/${name} does not exist`, 'see: belay get backupstorages -A');
  const folder = await resolve(storage, (secret) => secrets.get(secret), 'apply it');
  if (folder.type !== 'filesystem') return folder;
  // Without the mount, the backups would go to the control plane's own disk.
  const marker = markerFileOf(storage);
  if (marker !== undefined) return { ...folder, marker };
  throw refused(
    `no host has checked BackupStorage ${namespace}/${name} yet`,
    `see: ${belay(namespace, 'describe', 'backupstorage', name)}`,
  );
}

/** For a machine that has no store. */
export function declaredFolder(documents: readonly Validation[]): Promise<StorageTarget> {
  const storages = documents.flatMap(({ object }) => (object?.kind === 'BackupStorage' ? [object] : []));
  const [storage] = storages;
  if (storage === undefined || storages.length > 1)
    throw usage(
      `the files declare ${storages.length} BackupStorages`,
      'pass only the one with the state backups',
    );
  const values = new Map(
    documents
      .flatMap(({ secret }) => secret ?? [])
      .flatMap(({ namespace, name, values }) =>
        Object.entries(values).map(([key, value]) => [namedSecret(namespace, name, key), value] as const),
      ),
  );
  return resolve(storage, async (secret) => values.get(secret) ?? null, 'add its file with -f');
}
