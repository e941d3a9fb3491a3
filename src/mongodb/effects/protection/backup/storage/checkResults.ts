/** What the last check of a storage has found about some of its backups. */
import { timeOf } from '../../../../plan/protection/backup/catalog/restorePoints.ts';
import type { StorageFinding } from '../../../../plan/protection/backup/types.ts';
import type { BackupObject, StorageObject } from '../catalog/objects.ts';

/** The first and last are uids of Backups. */
export interface CheckResults {
  readonly missing: readonly string[];
  readonly findings: readonly StorageFinding[];
  readonly unchecked: readonly string[];
}

interface Index {
  readonly missing: ReadonlySet<string>;
  readonly findings: ReadonlyMap<string, StorageFinding>;
  readonly unchecked: ReadonlySet<string>;
}

/** A storage can hold the backups of thousands of databases, and each looks up only its own. */
const indexes = new WeakMap<StorageObject, Index>();

export function resultsFor(
  storage: StorageObject,
  backups: readonly { readonly uid: string }[],
): CheckResults {
  const { missing = [], findings = [], unchecked = [] } = storage.status ?? {};
  const index = indexes.get(storage) ?? {
    missing: new Set(missing),
    findings: new Map(findings.map((finding) => [finding.uid, finding])),
    unchecked: new Set(unchecked),
  };
  indexes.set(storage, index);
  const uids = backups.map(({ uid }) => uid);
  return {
    missing: uids.filter((uid) => index.missing.has(uid)),
    findings: uids.flatMap((uid) => index.findings.get(uid) ?? []),
    unchecked: uids.filter((uid) => index.unchecked.has(uid)),
  };
}

const summaries = new WeakMap<StorageObject, string>();

/**
 * Changes with all that a storage means to one database. A check follows every backup of any database, and must not make all the
 * others plan again.
 */
export function storageInputs(storage: StorageObject, backups: readonly BackupObject[]): readonly unknown[] {
  const { metadata, status } = storage;
  const {
    lastChecked,
    observedGeneration,
    phase,
    conditions,
    identity,
    hostsWithoutMarker,
    protection,
    unreported,
  } = status ?? {};
  const common = [
    observedGeneration,
    phase,
    conditions,
    identity,
    hostsWithoutMarker,
    protection,
    unreported,
  ];
  const summary = summaries.get(storage) ?? JSON.stringify([metadata.uid, metadata.generation, ...common]);
  summaries.set(storage, summary);
  const isCheckedSince = backups.every((backup) => timeOf(backup.status?.finishedAt) <= timeOf(lastChecked));
  const results = resultsFor(
    storage,
    backups.map((backup) => backup.metadata),
  );
  return [summary, isCheckedSince || lastChecked, JSON.stringify(results)];
}
