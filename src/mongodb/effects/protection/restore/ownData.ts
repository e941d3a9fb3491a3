/** Searches the storages for the data of a new database whose `spec.dataSource` is optional. */
import { asBelayError, check } from '../../../../base/error.ts';
import type { DataSource } from '../../../../model/index.ts';
import { retryOf } from '../../../plan/core/state.ts';
import { copiesOf } from '../../../plan/protection/backup/destinations.ts';
import type { Effect } from '../../core/effect.ts';
import { done, failed, type Work } from '../../core/work.ts';

/** A missing BackupStorage or Secret is not among them, because it may be about to be applied. */
const OUTAGES: readonly string[] = ['StorageUnavailable', 'StorageAccessDenied', 'StorageNotMounted'];
/** The named storage may have later writes than a copy, so a brief outage is waited out. */
const FAILURES_BEFORE_COPIES = 5;

/** Null unless a copy has the data. The database never starts empty while a storage cannot be read. */
async function findOnCopies(work: Work, storage: string, cause: string): Promise<DataSource | null> {
  for (const copy of copiesOf(work)) {
    const found = await work.findOwnData?.(work, copy).catch((error: unknown) => {
      if (!OUTAGES.includes(asBelayError(error).code)) throw error;
    });
    if (!found) continue;
    const { namespace, name, uid } = work.object.metadata;
    const message = `${name} recovers from backup ${found.backup} on a copy, and lacks any later writes on BackupStorage ${storage}: ${cause}`;
    const event = { type: 'Warning', reason: 'RecoveredFromCopy', message, at: work.clock.now() } as const;
    await work.store.commit({ events: [{ namespace, regarding: { kind: 'MongoDB', name, uid }, ...event }] });
    return found;
  }
  return null;
}

export async function findOwnData(work: Work): Promise<Effect> {
  const { ownData } = work.desired;
  check(ownData !== undefined && work.findOwnData !== undefined, 'restore', 'no storage can be searched');
  const { storage, pauseExpiry, fallback } = ownData;
  const failures = retryOf(work.state, 'findOwnData', 'cluster')?.failures ?? 0;
  try {
    const found = await work.findOwnData(work, storage).catch(async (error: unknown) => {
      const { code, message } = asBelayError(error);
      const isDown = OUTAGES.includes(code) && failures >= FAILURES_BEFORE_COPIES;
      const onCopy = isDown && fallback ? await findOnCopies(work, storage, message) : null;
      if (onCopy === null) throw error;
      return onCopy;
    });
    return done(
      found === null
        ? {}
        : {
            dataSource: {
              ...found,
              ...(pauseExpiry && { pauseExpiry }),
              ...(fallback === false && { fallback }),
            },
          },
    );
  } catch (error) {
    // No failure is final, because the storage can change without Belay noticing.
    const { code, message } = asBelayError(error);
    return failed(code, message);
  }
}
