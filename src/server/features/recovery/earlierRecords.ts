/** Removes the Secrets of storages from the records of 0.6.0 that no database updates, such as those of deleted databases. */

import { equalValues } from '../../../base/equal.ts';
import { asBelayError } from '../../../base/error.ts';
import { waitingPeriod } from '../../../base/periods.ts';
import { MINUTE, type Millis } from '../../../base/units.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { BACKUP_FINALIZER } from '../../../mongodb/effects/core/names.ts';
import { storageNamesOf } from '../../../mongodb/effects/protection/backup/catalog/objects.ts';
import type { RunningProvider } from '../../../mongodb/effects/setup.ts';
import { desiredFrom } from '../../../mongodb/plan/spec/desired.ts';
import type { ApiDeps } from '../../deps.ts';
import { stateOf } from '../../objects/scene.ts';
import { repeatEvery } from './background.ts';
import { isRecorded, withoutStorageSecrets } from './recordContent.ts';
import { readRecord, writeRecord } from './recordFile.ts';

interface Deps extends Pick<ApiDeps, 'store' | 'secrets' | 'informer' | 'clock' | 'log'> {
  readonly provider: Pick<RunningProvider, 'storages'>;
}

const INTERVAL: Millis = waitingPeriod(MINUTE);

async function cleanStorage(deps: Deps, storage: StoredObject<'BackupStorage'>): Promise<void> {
  const { store, informer } = deps;
  const { storages } = deps.provider;
  const { namespace, name, uid } = storage.metadata;
  const setting = `recordsCleaned/${uid}`;
  if ((await store.getSetting(setting)) !== null) return;
  // An imported backup has no finalizer, and its directory may belong to another installation.
  const own = informer
    .all('Backup')
    .filter(
      ({ metadata, status }) =>
        metadata.namespace === namespace &&
        status?.storage === name &&
        metadata.finalizers.includes(BACKUP_FINALIZER),
    );
  const directories = new Set(own.flatMap(({ status }) => status?.prefix ?? []));
  for (const database of informer.all('MongoDB'))
    if (
      database.metadata.namespace === namespace &&
      isRecorded(database) &&
      storageNamesOf(database).includes(name)
    )
      directories.delete((await stateOf(deps, desiredFrom(database))).backupPrefix);
  for (const directory of directories) {
    const place = { ...(await storages.resolveRepository(namespace, name, directory)), storages, hosts: [] };
    const record = await readRecord(place);
    if (typeof record === 'string') continue;
    const secrets = await withoutStorageSecrets(deps, namespace, record.secrets);
    if (!equalValues(secrets, record.secrets)) await writeRecord(place, { ...record, secrets });
  }
  await store.initSetting(setting, 'true');
}

/** Cleans each storage once. Returns a function that stops it. */
export function cleanEarlierRecords(deps: Deps): () => void {
  const cleaned = new Set<string>();
  return repeatEvery(deps.clock, INTERVAL, async () => {
    for (const storage of deps.informer.all('BackupStorage')) {
      const { metadata, spec, status } = storage;
      if (cleaned.has(metadata.uid) || !spec.encryption || spec.readOnly || status?.phase !== 'Ready')
        continue;
      await cleanStorage(deps, storage).then(
        () => cleaned.add(metadata.uid),
        (error) => deps.log.debug('cannot clean earlier records', { error: asBelayError(error).message }),
      );
    }
  });
}
