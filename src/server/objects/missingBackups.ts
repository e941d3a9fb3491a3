/** Checks the storage of a Missing backup again when a restore asks for it. */
import { pause } from '../../base/clock.ts';
import type { Millis } from '../../base/units.ts';
import { SECOND } from '../../base/units.ts';
import type { ObjectKey, StoredObject } from '../../engine/store.ts';
import { timeOf, timeText } from '../../mongodb/plan/protection/backup/catalog/restorePoints.ts';
import type { ApiDeps } from '../deps.ts';

/** Any change of a BackupStorage's annotations starts a check. */
const CHECK_ANNOTATION = 'belay.dev/check-requested';
/** Shorter than the timeouts of clients. A longer check continues, and a later request sees its result. */
const CHECK_WAIT: Millis = 10 * SECOND;
const POLL: Millis = 100;

export async function recheckedBackup(
  { store, clock }: Pick<ApiDeps, 'store' | 'clock'>,
  key: ObjectKey<'Backup'>,
): Promise<StoredObject<'Backup'> | null> {
  const isMissing = (one: StoredObject<'Backup'> | null): boolean => one?.status?.state === 'Missing';
  let backup = await store.get(key);
  if (backup === null || !isMissing(backup)) return backup;
  const { uid } = backup.metadata;
  const storageKey = { ...key, kind: 'BackupStorage', name: backup.status?.storage ?? '' } as const;
  const storage = await store.get(storageKey);
  if (storage === null) return backup;
  const requested = clock.now();
  await store.update(storageKey, {
    annotations: { ...storage.metadata.annotations, [CHECK_ANNOTATION]: timeText(requested) },
  });
  while (clock.now() < requested + CHECK_WAIT) {
    await pause(clock, POLL);
    const { lastChecked, missing = [] } = ((await store.get(storageKey)) ?? storage).status ?? {};
    backup = await store.get(key);
    if (!isMissing(backup) || (timeOf(lastChecked) >= requested && missing.includes(uid))) break;
  }
  return backup;
}
