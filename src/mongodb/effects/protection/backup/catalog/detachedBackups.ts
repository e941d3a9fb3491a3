/** Reconciles the Backups that no database does: those whose source is gone, and deleted ones that their database has released. */

import { asBelayError } from '../../../../../base/error.ts';
import { waitingPeriod } from '../../../../../base/periods.ts';
import { HOUR, MINUTE, type Millis, SECOND } from '../../../../../base/units.ts';
import { keyOf } from '../../../../../engine/informer.ts';
import type { Reconciler } from '../../../../../engine/provider.ts';
import type { StoredObject } from '../../../../../engine/store.ts';
import { storedNameOf } from '../../../../../model/kinds/backup.ts';
import type { State } from '../../../../plan/core/types.ts';
import {
  isUnfinished,
  wasCompleted,
  withChecks,
} from '../../../../plan/protection/backup/catalog/backups.ts';
import { restoreInputsOf } from '../../../../plan/protection/backup/catalog/needs.ts';
import { hasFailedProof } from '../../../../plan/protection/backup/catalog/proofs.ts';
import {
  timeOf,
  timeText,
  withoutFuture,
  withRange,
  withRelistedRange,
  withReplayLimit,
} from '../../../../plan/protection/backup/catalog/restorePoints.ts';
import { expiryOf } from '../../../../plan/protection/backup/catalog/retention.ts';
import { completeStatus } from '../../../../plan/protection/backup/status.ts';
import type { BackupStatus } from '../../../../plan/protection/backup/types.ts';
import { BACKUP_FINALIZER, CANCEL_ANNOTATION } from '../../../core/names.ts';
import type { ReconcilerDeps } from '../observe.ts';
import { storageHosts } from '../storage/storageHosts.ts';
import { succeeded } from '../storage/storages.ts';
import {
  type BackupObject,
  backupsAmong,
  databaseKeyOf,
  hasSnapshots,
  isBackupOf,
  resticIdsOf,
  storageKeyOf,
} from './objects.ts';
import { failuresOf, updateMarks } from './restoreMarks.ts';
import { recordExpiry, recordShortfall } from './retentionEvents.ts';
import { DELETE_LIMIT, purgeUnneeded } from './unneededDirectories.ts';

const RETRY: Millis = waitingPeriod(15 * SECOND);
/** How long a deletion may fail before that is reported. A shorter failure may only have met another deletion. */
const ERROR_DELAY: Millis = waitingPeriod(MINUTE);

/** Why the files of a Backup are not deleted yet. */
interface Obstacle {
  readonly message: string;
  readonly isError?: true;
}

export const detachedBackups = (deps: ReconcilerDeps): Reconciler => ({
  kind: 'Backup',
  reconcile: (uid) => reconcile(deps, uid),
  drop: () => {},
});

async function reconcile(deps: ReconcilerDeps, uid: string): Promise<Millis | null> {
  const { informer, store, clock, backupIndex } = deps;
  const backup = informer.byUid(uid, 'Backup');
  const fence = deps.fenceOf(uid);
  if (backup === null || fence === null) return null;
  if (await updateMarks(store, backupIndex, backup)) return null;
  const status = backup.status ?? {};
  const database = informer.get(databaseKeyOf(backup)) ?? (await store.get(databaseKeyOf(backup)));
  const attached = database !== null && isBackupOf(backup, database);
  if (attached && status.state !== 'Deleting') return null;
  const key = keyOf(backup);
  const deleting = backup.metadata.deletionTimestamp !== null;
  const report = (value: Partial<BackupStatus>): Promise<unknown> =>
    store.commit({ fence, status: [{ key, uid, value: completeStatus(value, deleting) }] });
  const neededBy = backupIndex.neededBy(backup);
  if (deleting) {
    const writer = attached && (await writesTo(deps, database, backup)) ? database : null;
    const wait = neededBy === null ? pruneWait(backup, writer) : `${neededBy} needs it`;
    const obstacle: Obstacle | null =
      wait === null ? await deleteFiles(deps, backup, writer !== null) : { message: wait };
    if (obstacle === null) {
      await store.commit({ fence, releases: [{ key, uid, finalizer: BACKUP_FINALIZER }] });
      return null;
    }
    const { message, isError } = obstacle;
    const lasts =
      Math.abs(clock.now() - timeOf(backup.metadata.deletionTimestamp ?? undefined)) >= ERROR_DELAY;
    await report({
      ...status,
      message: `deletion is pending: ${message}`,
      ...(isError && lasts && { deletionError: message }),
    });
    return clock.now() + RETRY;
  }
  const expiry = isLastBase(deps, backup)
    ? Number.POSITIVE_INFINITY
    : expiryOf({ spec: backup.spec, status });
  // A later database with this name may continue from it.
  if (expiry <= clock.now() && neededBy === null && backupIndex.dependentsOf(backup).length === 0) {
    await recordExpiry(deps, backup, backup);
    await store.update(key, { delete: true }, backup.metadata.resourceVersion);
  } else await report(detachedStatus(deps, backup));
  return Number.isFinite(expiry) ? Math.min(Math.max(expiry, clock.now() + RETRY), clock.now() + HOUR) : null;
}

/** Whether a snapshot of a recovery window may be the only way to the last writes. It expires only if a good one follows it. */
function isLastBase({ backupIndex }: ReconcilerDeps, backup: BackupObject): boolean {
  const { continuous, destination, restoreTo } = backup.status ?? {};
  if (!continuous || backup.spec.expireAfter === undefined) return false;
  return !backupIndex
    .backupsNaming(databaseKeyOf(backup))
    .some(
      ({ status }) =>
        status?.continuous &&
        !status.continues &&
        status.phase === 'Ready' &&
        !hasFailedProof(status) &&
        status.destination === destination &&
        timeOf(status.restoreTo) > timeOf(restoreTo),
    );
}

/** The database still saves backups and oplog in the folder of this backup. */
async function writesTo(
  { store }: ReconcilerDeps,
  database: StoredObject,
  { status }: BackupObject,
): Promise<boolean> {
  const state = (await store.loadState(database.metadata.uid))?.value as State | undefined;
  return state === undefined || state.backupPrefix === status?.prefix;
}

function detachedStatus({ informer, clock }: ReconcilerDeps, backup: BackupObject): Partial<BackupStatus> {
  const { lastWritesPending, ...status } = backup.status ?? {};
  const { namespace, uid, annotations } = backup.metadata;
  if (!isUnfinished(status)) {
    const checks = informer.get(storageKeyOf(backup))?.status ?? {};
    const known = { uid, status, ...failuresOf(backup) };
    const listed = checks.findings?.find((finding) => finding.uid === uid);
    const range = withoutFuture(withRelistedRange(status, listed), status, clock.now());
    const checked = withRange(withChecks(known, checks), withReplayLimit(range, known));
    return lastWritesPending && !listed?.afterDeletion ? { ...checked, lastWritesPending } : checked;
  }
  const message = `MongoDB ${namespace}/${databaseKeyOf(backup).name} does not exist`;
  return annotations[CANCEL_ANNOTATION] === undefined && status.state !== 'Running'
    ? { state: 'Waiting', message }
    : { ...status, state: 'Cancelled', message, finishedAt: timeText(clock.now()) };
}

/** A prune locks the repository, which a running snapshot needs between its two passes. */
function pruneWait(backup: BackupObject, database: StoredObject<'MongoDB'> | null): string | null {
  const { running, member } = database?.status?.backup ?? {};
  return hasSnapshots([backup]) && member !== undefined ? `waiting for snapshot ${running}` : null;
}

/** Deletes the continuations of a snapshot. They cannot be restored without it, so their times are withdrawn before the files go. */
async function deleteDependents({ store, backupIndex }: ReconcilerDeps, backup: BackupObject): Promise<void> {
  for (const dependent of backupIndex.dependentsOf(backup))
    if (dependent.metadata.deletionTimestamp === null && dependent.status?.storage === backup.status?.storage)
      await store.update(keyOf(dependent), { delete: true }, dependent.metadata.resourceVersion);
}

/** Deletes a Backup's files. The oplog in a folder that is no longer in use goes with the last backup that needs it. */
async function deleteFiles(
  deps: ReconcilerDeps,
  backup: BackupObject,
  inUse: boolean,
): Promise<Obstacle | null> {
  const { storages, backupIndex } = deps;
  const { storage: name, prefix } = backup.status ?? {};
  const storedName = storedNameOf(backup.status ?? {});
  if (name === undefined || prefix === undefined || storedName === undefined) return null;
  const { namespace } = backup.metadata;
  const users = backupIndex.usersOf({ namespace, name });
  const hosts = storageHosts({ users, backups: [backup] });
  try {
    await deleteDependents(deps, backup);
    const storage = await storages.resolve(namespace, name, prefix);
    const others = backupsAmong(users).filter(({ status }) => status?.prefix === prefix);
    const access = hasSnapshots([backup]) && { snapshots: await storages.snapshotAccess(namespace, name) };
    // A listing can omit backups, so the files of every other known Backup stay.
    const isKept = (other: BackupObject): boolean =>
      wasCompleted(other.status ?? {}) &&
      storedNameOf(other.status ?? {}) !== storedName &&
      (other.metadata.deletionTimestamp === null || backupIndex.neededBy(other) !== null);
    const resticIds = { own: resticIdsOf(backup), needed: others.filter(isKept).flatMap(resticIdsOf) };
    const deleted = await storages.run(
      {
        kind: 'deleteBackup',
        storage,
        backup: storedName,
        ...(access && { ...access, resticIds }),
      },
      hosts,
      DELETE_LIMIT,
    );
    if (!deleted.ok && deleted.pending) return { message: deleted.message };
    const directories = restoreInputsOf(backup.status ?? {}).keys.filter((each) => !inUse || each !== prefix);
    // The repository goes with the last snapshot, even if its password is lost.
    const purged = deleted.ok || access ? await purgeUnneeded(deps, [backup], directories, hosts) : [];
    if (purged.includes(prefix)) return null;
    const { shortfall } = succeeded(deleted);
    const subject =
      shortfall && (deps.informer.get(databaseKeyOf(backup)) ?? deps.informer.get(storageKeyOf(backup)));
    if (subject) await recordShortfall(deps, subject, backup, shortfall);
    return null;
  } catch (failure) {
    return { message: asBelayError(failure).message, isError: true };
  }
}
