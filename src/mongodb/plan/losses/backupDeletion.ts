/** What the deletion of Backups loses. It is for their own files and times, and not for those of other backups. */
import { belay } from '../../../base/commandLine.ts';
import type { Loss } from '../../../base/lossKinds.ts';
import type { Period } from '../../../base/uncertainTimes.ts';
import { destinationStorages } from '../../../model/kinds/recoveryWindow.ts';
import { backupsLostWith, listed, lostTimeText, timesLostWith } from '../preview/lostTime.ts';
import { isSound } from '../protection/backup/catalog/proofs.ts';
import { periodText, timeOf } from '../protection/backup/catalog/restorePoints.ts';
import type { Database, ListedBackup } from './objects.ts';

export interface BackupDeletion {
  /** These are among `all`. */
  readonly deleted: readonly ListedBackup[];
  /** The Backups and the databases of their namespace. */
  readonly all: readonly ListedBackup[];
  readonly databases: readonly Database[];
  /** The Backups are only forgotten, and an import brings them back. */
  readonly keepsFiles: boolean;
}

const namesOf = (backups: readonly ListedBackup[]): readonly string[] =>
  backups.map(({ metadata }) => metadata.name);

export function timesLoss(times: readonly Period[], intended: boolean, note = ''): readonly Loss[] {
  return lostTimeText(times).map((text) => ({
    kind: 'restorable-times',
    description: text + note,
    intended,
    times: times.map(periodText),
  }));
}

/** The files and the times of the deleted backups, and the continuations of others that need those files. */
export function fileLosses({ deleted, all, keepsFiles }: Omit<BackupDeletion, 'databases'>): readonly Loss[] {
  // The deletion of an imported Backup only undoes the import.
  const owned = deleted.filter(({ metadata }) => metadata.finalizers?.length && !metadata.deletionTimestamp);
  const times = timesLostWith(owned, all, keepsFiles);
  if (keepsFiles) return timesLoss(times, true, ', unless you import the backup again');
  if (owned.length === 0) return [];
  const backups = namesOf(owned);
  const files: Loss = {
    kind: 'backups',
    description: `the files of backup ${listed(backups)}`,
    intended: true,
    backups,
  };
  const live = all.filter(({ metadata }) => !metadata.deletionTimestamp);
  const dependents = namesOf(backupsLostWith(owned, live).filter((backup) => !deleted.includes(backup)));
  if (dependents.length === 0) return [files, ...timesLoss(times, true)];
  const [text = 'the restorable time'] = lostTimeText(times);
  const description = `${text}, because backup ${listed(dependents)} continues from these files`;
  return [
    files,
    {
      kind: 'restorable-times',
      description,
      intended: false,
      backups: dependents,
      times: times.map(periodText),
    },
  ];
}

export function backupDeletionLosses(deletion: BackupDeletion): readonly Loss[] {
  const { deleted, all, databases, keepsFiles } = deletion;
  const live = all.filter(({ metadata }) => !metadata.deletionTimestamp);
  const lost = backupsLostWith(deleted, live, keepsFiles);
  const bases = databases.flatMap((database) =>
    destinationStorages(database.spec).flatMap((storage) => baseLoss(database, storage, live, lost) ?? []),
  );
  // The backups on a storage that is gone can only be forgotten.
  return [...fileLosses(deletion), ...bases.map((loss) => ({ ...loss, intended: keepsFiles }))];
}

/** The later writes of a running database cannot be restored without the backup that its saved oplog continues. */
function baseLoss(
  { metadata, spec: { backup: policy } }: Database,
  storage: string,
  live: readonly ListedBackup[],
  lost: readonly ListedBackup[],
): Loss | undefined {
  if (!policy?.enabled || metadata.deletionTimestamp) return undefined;
  const own = live.filter(
    ({ status, spec }) =>
      status?.storage === storage &&
      status.state === 'Succeeded' &&
      status.problem === undefined &&
      spec.mongodbResourceRef.name === metadata.name &&
      (status.source?.uid ?? metadata.uid) === metadata.uid,
  );
  const gone = own.filter((backup) => lost.includes(backup));
  const others = own.filter((backup) => !lost.includes(backup) && isSound(backup.status ?? {}));
  const archived = others.filter(({ status }) => status?.continuous);
  const isBase = (backup: ListedBackup): boolean => {
    if (policy.recoveryWindow !== undefined && backup.status?.continuous)
      return !archived.some((other) => replaces(other, backup));
    // The previous method saves the oplog until the archive has a snapshot.
    const hasOplog =
      policy.recoveryWindow === undefined
        ? policy.pitr.enabled
        : archived.length === 0 && backup.status?.restorableUntil !== undefined;
    return hasOplog && !others.some((other) => isNewer(other, backup));
  };
  const base = gone.findLast(isBase);
  if (base === undefined) return undefined;
  const role = base.status?.continuous
    ? 'the last snapshot that its oplog archive continues'
    : 'the base for point-in-time recovery';
  const flags = storage === policy.storage ? [] : ['--storage', storage];
  return {
    kind: 'restorable-times',
    description: `the latest restorable times of ${metadata.name}, because backup ${base.metadata.name} is ${role}`,
    intended: false,
    remedy: `take another backup first: ${belay(metadata.namespace, 'backup', 'create', metadata.name, ...flags)}`,
  };
}

const isNewer = (a: ListedBackup, b: ListedBackup): boolean =>
  timeOf(a.status?.restoreTo) > timeOf(b.status?.restoreTo);

/** Whether the first snapshot can replace the second. Both must be usable snapshots with an archive on the same storage. */
function replaces(other: ListedBackup, backup: ListedBackup): boolean {
  const { prefix, restorableUntil, rangeEndReason } = other.status ?? {};
  const isOpen = restorableUntil !== undefined && rangeEndReason === undefined;
  return isNewer(other, backup) || (prefix === backup.status?.prefix && isOpen);
}
