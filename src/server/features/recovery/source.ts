/** Finds the latest backup and the record of a database that this control plane does not know. */

import { ok, type Result } from '../../../base/result.ts';
import { listAll } from '../../../engine/listAll.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { valueAt } from '../../../model/schema/paths.ts';
import {
  candidateOf,
  importBackup,
  importNeeded,
  type ListedBackup,
  withoutDispensable,
} from '../../../mongodb/effects/protection/backup/catalog/imports.ts';
import { succeeded } from '../../../mongodb/effects/protection/backup/storage/storages.ts';
import { withOriginalNames } from '../../../mongodb/plan/protection/backup/catalog/discovery.ts';
import { restoreInputsOf, snapshotsOf } from '../../../mongodb/plan/protection/backup/catalog/needs.ts';
import {
  chooseRecoverySource,
  isDirectoryOf,
  type RecoveryRefusal,
} from '../../../mongodb/plan/protection/backup/catalog/recoverySource.ts';
import { latestHistories } from '../../../mongodb/plan/protection/backup/catalog/storageSource.ts';
import type { StorageCommand, StoredBackups } from '../../../protocol/storageCommands.ts';
import type { ApiDeps } from '../../deps.ts';
import { LIST_LIMIT, withExisting } from '../backups/service.ts';
import { readRecord, type StoredRecord } from './recordFile.ts';

export interface RecoverySource {
  readonly storage: StoredObject<'BackupStorage'>;
  readonly backup: ReturnType<typeof candidateOf>;
  /** All backups in its directory, and in those that their continuations need. */
  readonly backups: readonly ListedBackup[];
  readonly record: StoredRecord;
}

interface LostDatabase {
  /** The namespace that it had, which may differ from the storage's. */
  readonly namespace: string;
  readonly name: string;
  /** By default, the one that leads to the last saved write. */
  readonly backup?: string | undefined;
  /** The hosts that should reach the storage. By default, any that is not dedicated to a member. */
  readonly hosts?: readonly string[];
  /** For a take-over, the backup need not be restorable. */
  readonly needsOnlyRecord?: boolean | undefined;
}

/** Changes nothing. Null if the storage has nothing of the database. Throws if the storage cannot be read. */
export async function findRecoverySource(
  deps: Pick<ApiDeps, 'store' | 'storages'>,
  storage: StoredObject<'BackupStorage'>,
  lost: LostDatabase,
): Promise<Result<RecoverySource | null, RecoveryRefusal<RecoverySource['backup']>>> {
  const { hosts = [] } = lost;
  const { storages } = deps;
  const list = async (
    folder: string,
    options: Pick<Extract<StorageCommand, { kind: 'list' }>, 'startingWith' | 'snapshots'>,
  ): Promise<readonly StoredBackups[]> => {
    const target = await storages.resolveIn(storage, folder);
    const { found } = succeeded(
      await storages.run({ kind: 'list', storage: target, ...options }, hosts, LIST_LIMIT),
    );
    return found.map((each) => ({ ...each, prefix: each.prefix ? `${folder}/${each.prefix}` : folder }));
  };
  const candidatesIn = async (folders: readonly StoredBackups[]) =>
    (await withExisting(deps, storage, folders)).map(candidateOf);

  const listed = await list(lost.namespace, { startingWith: `${lost.name}-` });
  const directories = listed.filter(({ prefix }) => isDirectoryOf(lost.namespace, lost.name, prefix));
  const unchecked = await candidatesIn(directories);
  // An earlier attempt may have imported it under its original name.
  const wanted = unchecked.find(({ listed }) => listed.name === lost.backup)?.name ?? lost.backup;
  // Only the listing of a single directory checks its repository and the password.
  const toCheck =
    wanted === undefined
      ? latestHistories(unchecked, lost.namespace).map(({ directory }) => directory)
      : unchecked.flatMap((backup) => (backup.name === wanted && backup.status.prefix) || []);
  const snapshots = await storages.snapshotAccessTo(storage);
  const { password } = snapshots;
  const checked = directories.filter(({ prefix }) => !toCheck.includes(prefix));
  const records = new Map<string, StoredRecord>();
  for (const directory of toCheck) {
    checked.push(...(await list(directory, { snapshots })));
    const place = { storages, storage: await storages.resolveIn(storage, directory), hosts };
    if (password !== undefined) records.set(directory, await readRecord({ ...place, password }));
  }

  const backups = await candidatesIn(checked);
  const adopted = toCheck.filter((directory) =>
    valueAt(records.get(directory), ['database', 'spec', 'adoption']),
  );
  const any =
    lost.needsOnlyRecord &&
    toCheck.length === 1 &&
    backups.find(({ status }) => status.prefix === toCheck[0]);
  const candidates = wanted === undefined ? withoutDispensable(backups) : backups;
  const chosen = any
    ? ok(any)
    : chooseRecoverySource({ namespace: lost.namespace, directories, backups: candidates, adopted }, wanted);
  if (!chosen.ok) return chosen;
  if (chosen.value === null) return ok(null);
  const { prefix = '' } = chosen.value.status;
  const own = backups.filter(({ status }) => status.prefix === prefix);
  const needed = new Set(own.flatMap(({ status }) => restoreInputsOf(status).keys));
  return ok({
    storage,
    backup: chosen.value,
    backups: backups.flatMap((backup) => (needed.has(backup.status.prefix ?? '') ? backup.listed : [])),
    record: records.get(prefix) ?? 'absent',
  });
}

/** Imports the backups, under their original names where those are free. Returns the name of the chosen one. */
export async function importSource(
  { store }: Pick<ApiDeps, 'store'>,
  { backup, backups }: RecoverySource,
  { keepsNames = false } = {},
): Promise<string> {
  const existing = await listAll(store, 'Backup', { namespace: backup.listed.namespace });
  const taken = existing.map(({ metadata }) => metadata.name);
  const renamed = keepsNames ? backups : withOriginalNames(backups, taken);
  const chosen = renamed[backups.indexOf(backup.listed)] ?? backup.listed;
  const snapshot = snapshotsOf(renamed).get(chosen);
  for (const each of renamed)
    if (each !== chosen) await (each === snapshot ? importNeeded : importBackup)(store, each);
  return importNeeded(store, chosen);
}

export const writableStorages = async (
  { store }: Pick<ApiDeps, 'store'>,
  namespace: string,
  pending: readonly StoredObject<'BackupStorage'>[] = [],
): Promise<readonly string[]> =>
  [...(await listAll(store, 'BackupStorage', { namespace })), ...pending].flatMap(({ metadata, spec }) =>
    spec.readOnly ? [] : metadata.name,
  );
