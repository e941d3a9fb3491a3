/** Lets the control plane reach a storage while no pod can, as in a new cluster that has only the bucket. */

import { credentialsSecretOf } from '../../../model/kinds/storageTypes.ts';
import type { LocalAccess } from '../../../mongodb/effects/protection/backup/storage/storages.ts';
import { managerOf } from '../../objects/managed.ts';

export const LOCAL_ACCESS: LocalAccess = {
  // The control plane's own files and cloud identity are never used.
  serves: (storage) => managerOf(storage) !== undefined && credentialsSecretOf(storage.spec) !== undefined,
  run: async (command, timeoutMillis) =>
    (await import('../../../backup/stored/run.ts')).runStorageCommand(command, timeoutMillis),
};
