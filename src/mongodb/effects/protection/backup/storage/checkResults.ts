/** What the last check of a storage has found about some of its backups. */
import { perObject } from '../../../../../base/memo.ts';
import { timeOf } from '../../../../plan/protection/backup/catalog/restorePoints.ts';
import type { StorageFinding } from '../../../../plan/protection/backup/types.ts';
import type { BackupObject, StorageObject } from '../catalog/objects.ts';

/** The first and last are uids of Backups. */
export interface CheckResults {
  readonly missing: readonly string[];
  readonly findings: readonly StorageFinding[];
  readonly unchecked: readonly string[];
}

/** A storage can hold the backups of thousands of databases, and each looks up only its own. */
const indexOf = perObject(({ status }: StorageObject) => ({
  missing: new Set(status?.missing),
  findings: new Map(status?.findings?.map((finding) => [finding.uid, finding])),
  unchecked: new Set(status?.unchecked),
}));

export function resultsFor(
  storage: StorageObject,
  backups: readonly { readonly uid: string }[],
): CheckResults {
  const index = indexOf(storage);
  const uids = backups.map(({ uid }) => uid);
  return {
    missing: uids.filter((uid) => index.missing.has(uid)),
    findings: uids.flatMap((uid) => index.findings.get(uid) ?? []),
    unchecked: uids.filter((uid) => index.unchecked.has(uid)),
  };
}

const summaryOf = perObject(({ metadata, status }: StorageObject): string =>
  JSON.stringify([
    [metadata.uid, metadata.generation, status?.observedGeneration],
    [status?.phase, status?.conditions, status?.identity, status?.hostsWithoutMarker],
    [status?.protection, status?.unreported],
  ]),
);

/**
 * Changes with all that a storage means to one database. A check follows every backup of any database, and must not make all the
 * others plan again.
 */
export function storageInputs(storage: StorageObject, backups: readonly BackupObject[]): readonly unknown[] {
  const lastChecked = storage.status?.lastChecked;
  const isCheckedSince = backups.every((backup) => timeOf(backup.status?.finishedAt) <= timeOf(lastChecked));
  const results = resultsFor(
    storage,
    backups.map((backup) => backup.metadata),
  );
  return [summaryOf(storage), isCheckedSince || lastChecked, JSON.stringify(results)];
}
