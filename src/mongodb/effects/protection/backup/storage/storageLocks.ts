/** Keeps `status.protection` of an S3 storage current, and extends the locks of its files if `spec.extendLocks` asks for that. */
import { equalValues } from '../../../../../base/equal.ts';
import { asBelayError } from '../../../../../base/error.ts';
import { DAY, HOUR, type Millis, SECOND } from '../../../../../base/units.ts';
import type { BackupStorage } from '../../../../../model/index.ts';
import { STATE_FOLDER } from '../../../../../protocol/backupDirectory.ts';
import type { StorageTarget } from '../../../../../protocol/storage.ts';
import { timeOf, timeText } from '../../../../plan/protection/backup/catalog/restorePoints.ts';
import type { BackupObject, StorageObject } from '../catalog/objects.ts';
import { type Storages, succeeded } from './storages.ts';

type Protection = NonNullable<NonNullable<BackupStorage['status']>['protection']>;

/** A refused deletion appears in the service's audit log, so the test runs less often than the storage's check. */
const TEST_INTERVAL: Millis = HOUR;
/** The check waits this long for an extension. A later check collects the result. */
const EXTENSION_WAIT: Millis = 5 * SECOND;
/** The locks are extended five times in each retention period. */
const EXTENSIONS_PER_PERIOD = 5;

const NO_LOCK =
  'new files get no lock; enable Object Lock with a default retention on the bucket, and allow s3:GetObjectRetention';

interface LockInput {
  readonly storages: Pick<Storages, 'run'>;
  readonly object: StorageObject;
  /** The top of the storage. */
  readonly storage: StorageTarget;
  readonly hosts: readonly string[];
  /** The Backups that succeeded. */
  readonly backups: readonly BackupObject[];
  readonly now: Millis;
}

/** `isSettled` is false while an extension is running or failing. Never rejects, because the backups work without locks. */
export async function checkProtection(
  input: LockInput,
): Promise<{ readonly protection: Protection | undefined; readonly isSettled: boolean }> {
  const { spec, status, metadata } = input.object;
  if (spec.type !== 'S3' || spec.readOnly) return { protection: undefined, isSettled: true };
  // A changed spec may name another bucket, or other keys.
  const known = status?.observedGeneration === metadata.generation ? status.protection : undefined;
  const tested = await test(input, known).catch(() => known);
  if (tested === undefined || !spec.extendLocks) return { protection: tested, isSettled: true };
  const protection = await extend(input, tested);
  return { protection, isSettled: protection.lock === undefined || !isExtensionDue(input, protection) };
}

async function test(
  { storages, storage, hosts, now }: LockInput,
  known?: Protection,
): Promise<Protection | undefined> {
  if (known && !known.problem && Math.abs(now - timeOf(known.checkedAt)) < TEST_INTERVAL) return known;
  const { protection } = succeeded(await storages.run({ kind: 'protection', storage }, hosts));
  // Files that were written under another default retention may have shorter locks than the last extension gave.
  const { extendedAt, protectedUntil } = equalValues(known?.lock, protection?.lock)
    ? (known ?? {})
    : ({} as Partial<Protection>);
  return (
    protection && {
      ...protection,
      checkedAt: timeText(now),
      ...(extendedAt && { extendedAt, protectedUntil }),
    }
  );
}

function isExtensionDue({ backups, now }: LockInput, { lock, extendedAt }: Protection): boolean {
  const last = timeOf(extendedAt);
  const wasImportedSince = ({ metadata, status }: BackupObject): boolean =>
    timeOf(status?.finishedAt) < last && last < Math.min(timeOf(metadata.creationTimestamp), now);
  return (
    Math.abs(now - last) > ((lock?.days ?? 0) * DAY) / EXTENSIONS_PER_PERIOD || backups.some(wasImportedSince)
  );
}

/** Only Belay's own folders are locked, because the bucket may hold other files. */
async function extend(input: LockInput, protection: Protection): Promise<Protection> {
  const { storages, storage, hosts, backups, now } = input;
  if (protection.lock === undefined) return { ...protection, problem: NO_LOCK };
  if (!isExtensionDue(input, protection)) return protection;
  const folders = [
    ...new Set([STATE_FOLDER, ...backups.flatMap(({ status }) => status?.prefix || [])]),
  ].sort();
  try {
    const result = await storages.run({ kind: 'extendLocks', storage, folders }, hosts, EXTENSION_WAIT);
    if (!result.ok && result.pending) return protection;
    const { lockedUntil = 0 } = succeeded(result);
    return { ...protection, extendedAt: timeText(now), protectedUntil: timeText(lockedUntil) };
  } catch (failure) {
    return {
      ...protection,
      problem: `${asBelayError(failure).message}; the keys need s3:PutObjectRetention`,
    };
  }
}
