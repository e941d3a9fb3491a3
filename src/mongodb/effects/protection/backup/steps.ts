import { asBelayError, BelayError } from '../../../../base/error.ts';
import { keyOf } from '../../../../engine/informer.ts';
import type { ObjectChange, StoredObject } from '../../../../engine/store.ts';
import { profileName } from '../../../../model/mongodb/pbm/support.ts';
import type { ArchiveGoal } from '../../../../protocol/archive.ts';
import type { BackupGoal, BackupJob } from '../../../../protocol/backups.ts';
import type { SnapshotRepository } from '../../../../protocol/snapshot.ts';
import { storageLocation } from '../../../../protocol/storage.ts';
import { leavesMongodToPbm, recoveryLogin } from '../../../plan/core/activity/restore.ts';
import type { StepOf } from '../../../plan/core/decisions.ts';
import { discoveredBackups, ownBackup } from '../../../plan/protection/backup/catalog/discovery.ts';
import { isDeletedWithDatabase } from '../../../plan/protection/backup/catalog/histories.ts';
import { backupState } from '../../../plan/protection/backup/state.ts';
import type { ArchiveTarget, BackupStep, PbmTask } from '../../../plan/protection/backup/types.ts';
import { command } from '../../core/commands.ts';
import type { Effect } from '../../core/effect.ts';
import { BACKUP_FINALIZER, OPERATION_TARGET_LABEL } from '../../core/names.ts';
import { done, type EffectTable, type Work } from '../../core/work.ts';
import { findEarlierData } from './catalog/earlierData.ts';
import { createOwnBackup, searchStorage } from './catalog/laterBackups.ts';
import { backupsAmong, hasSnapshots, isBackupOf } from './catalog/objects.ts';
import { recordExpiry, recordPruning } from './catalog/retentionEvents.ts';
import { storageHosts } from './storage/storageHosts.ts';
import { succeeded, usableOn } from './storage/storages.ts';

export const BACKUP_EFFECTS: EffectTable<BackupStep> = {
  claimPbm: (work, { via, replace }) =>
    command(work, via, { kind: 'claimPbm', owner: work.state.uid, replace }),
  pbmGoal: async (work, step) =>
    command(work, step.member, { kind: 'setBackupGoal', goal: await goalOf(work, step) }),
  pbmJob: async (work, { via, requestId, task }) => {
    if (task.kind === 'deletePitr')
      await recordPruning(work, work.object, work.state.backupPrefix, task.olderThan);
    return command(work, via, { kind: 'startBackupJob', requestId, job: await jobOf(work, task) });
  },
  removeStorageKeys: (work, { via }) => command(work, via, { kind: 'clearPbmConfig', sameData: true }),
  pruneOplog,
  lockSnapshot: (work, { member, requestId }) =>
    command(work, member, { kind: 'allowSnapshotLock', requestId }),
  cancelBackup: (work, { via, requestId }) => command(work, via, { kind: 'cancelBackupJob', requestId }),
  findEarlierData,
  searchStorage,
  createBackup,
  adoptBackup,
  expireBackup: async (work, step) => {
    const backup = work.informer.byUid(step.uid, 'Backup');
    if (backup !== null) await recordExpiry(work, work.object, backup);
    await changeBackup(work, step, { delete: true });
    return done({});
  },
  purgeBackups,
};

async function goalOf(
  work: Work,
  { version, run, withoutPbm, archive, previousArchive }: StepOf<'pbmGoal'>,
): Promise<BackupGoal> {
  const { state, credentials } = work;
  const { rotation, caPem, storagePaths, storageMarkers = [] } = backupState(state);
  const nextLogin = rotation?.staged === true ? await credentials.stagedLogin(state.uid, 'backup') : null;
  return {
    version,
    run,
    login: await loginOf(work),
    ...(leavesMongodToPbm(state)
      ? { physicalRestore: true, withoutReplay: state.restore?.active?.time === null }
      : {}),
    ...(nextLogin === null ? {} : { nextLogin }),
    ...(caPem === '' ? {} : { storageCaPem: caPem }),
    ...(storagePaths && { storagePaths }),
    ...(storageMarkers.length > 0 && { storageMarkers }),
    ...(withoutPbm && { withoutPbm }),
    ...(archive && { archive: await archiveGoalOf(work, archive) }),
    ...(previousArchive && { previousArchive: await archiveGoalOf(work, previousArchive) }),
  };
}

async function archiveGoalOf(work: Work, { storage, interval }: ArchiveTarget): Promise<ArchiveGoal> {
  return { ...(await repositoryOf(work, storage)), intervalMillis: interval };
}

async function repositoryOf({ storages, desired, state }: Work, name: string): Promise<SnapshotRepository> {
  const repository = await storages.resolveRepository(desired.namespace, name, state.backupPrefix);
  usableOn(desired.platform, repository.storage);
  return repository;
}

/** An attempt that runs out of time leaves less for the next one. */
async function pruneOplog(work: Work, step: StepOf<'pruneOplog'>): Promise<Effect> {
  const { storages, desired, state } = work;
  await recordPruning(work, work.object, state.backupPrefix, step.before);
  const storage = await storages.resolve(desired.namespace, step.storage, state.backupPrefix);
  succeeded(await storages.run({ ...step, storage }, storageHosts({ state })));
  return done({});
}

async function loginOf({ state, credentials, userSecrets }: Work): Promise<BackupGoal['login']> {
  const recovery = recoveryLogin(state);
  if (recovery === null) return credentials.login(state.uid, 'backup');
  const password = await userSecrets.password(recovery.secret);
  if (password === null)
    throw new BelayError('SecretMissing', `the password of ${recovery.user} is missing`, { retry: 'later' });
  return { user: recovery.user, db: 'admin', password };
}

async function jobOf(work: Work, task: PbmTask): Promise<BackupJob> {
  const { storages, desired, state } = work;
  switch (task.kind) {
    case 'configure': {
      const storage = usableOn(
        desired.platform,
        await storages.resolve(desired.namespace, task.config.storage, state.backupPrefix),
      );
      const { config, resync, oplogOnly } = task;
      return { kind: 'configure', storage, pitr: config.pitr, resync, ...(oplogOnly && { oplogOnly }) };
    }
    case 'addProfile':
      return {
        kind: 'addProfile',
        name: profileName(task.name),
        storage: usableOn(
          desired.platform,
          await storages.resolve(desired.namespace, task.name, state.backupPrefix),
        ),
      };
    case 'backup': {
      const managedUsers = task.provenance.source?.managedUsers;
      const { expireAfter } = work.informer.byUid(task.uid, 'Backup')?.spec ?? {};
      const origin = managedUsers && {
        origin: { name: task.name, managedUsers, ...(expireAfter && { expireAfter }) },
      };
      if (task.snapshot !== undefined) {
        const { member: _, ...snapshot } = task.snapshot;
        const source = { ...snapshot.source, ...origin };
        const repository = await repositoryOf(work, task.storage);
        const { taken: parts = [], balancer = false } = task.cluster ?? {};
        if (parts.length === 0) return { kind: 'snapshot', repository, ...snapshot, source };
        const { name } = snapshot;
        const startedAt = backupState(state).job?.startedAt ?? 0;
        return { kind: 'completeSnapshot', name, repository, source, parts, balancer, startedAt };
      }
      return {
        kind: 'backup',
        type: task.type === 'physical' ? task.type : 'logical',
        compression: task.compression,
        ...(task.profile ? { profile: profileName(task.storage) } : {}),
        ...origin,
      };
    }
    default:
      return task;
  }
}

async function createBackup(
  { store, informer, desired }: Work,
  { name, schedule, storage, type }: StepOf<'createBackup'>,
): Promise<Effect> {
  const key = { kind: 'Backup', namespace: desired.namespace, name };
  const spec = { mongodbResourceRef: { name: desired.name }, schedule, storage, type };
  const labels = { [OPERATION_TARGET_LABEL]: desired.name };
  informer.upsert(
    (await store.get(key)) ?? (await store.create({ ...key, spec, labels, finalizers: [BACKUP_FINALIZER] })),
  );
  return done({});
}

/** The Backups whose files are in a folder on a storage, including imported ones. */
const backupsInFolder = (
  { backupIndex, desired, state }: Work,
  name: string,
  folder = state.backupPrefix,
): readonly StoredObject<'Backup'>[] =>
  backupsAmong(backupIndex.usersOf({ namespace: desired.namespace, name })).filter(
    ({ status }) => status?.prefix === folder,
  );

async function adoptBackup(work: Work, { storage, backup }: StepOf<'adoptBackup'>): Promise<Effect> {
  const { desired, state, storages } = work;
  const prefix = state.backupPrefix;
  const location = storageLocation(await storages.resolve(desired.namespace, storage, prefix));
  const [found] = discoveredBackups(storage, location, { prefix, backups: [backup], ranges: [] });
  const isKnown = backupsInFolder(work, storage).some(({ status }) => status?.pbmName === backup.name);
  if (found && !isKnown) await createOwnBackup(work, ownBackup(found, desired, storageHosts({ state })));
  return done({});
}

async function changeBackup(
  { store, informer, desired }: Work,
  { uid, name }: { readonly uid: string; readonly name: string },
  change: ObjectChange,
): Promise<void> {
  const backup = await store.get({ kind: 'Backup', namespace: desired.namespace, name });
  if (backup?.metadata.uid !== uid) return;
  const changed = await store.update(keyOf(backup), change, backup.metadata.resourceVersion);
  if (changed === null) informer.evict(backup);
  else informer.upsert(changed);
}

/** Addresses the database's own folders directly. PBM's config may still point at the folder of a clone's source. */
async function purgeBackups(work: Work, { storage: name }: StepOf<'purgeBackups'>): Promise<Effect> {
  const { storages, desired, state, object, backupIndex } = work;
  const own = backupIndex
    .backupsNaming(desired)
    .filter((backup) => isBackupOf(backup, object) && (backup.status?.storage ?? name) === name)
    .filter(({ status }) => isDeletedWithDatabase(state, status?.prefix));
  const folders = [...new Set([state.backupPrefix, ...own.flatMap(({ status }) => status?.prefix ?? [])])];
  try {
    for (const folder of folders) {
      const storage = await storages.resolve(desired.namespace, name, folder);
      const snapshots = hasSnapshots(backupsInFolder(work, name, folder)) && { snapshots: {} };
      succeeded(await storages.run({ kind: 'purge', storage, ...snapshots }, storageHosts({ state })));
    }
  } catch (failure) {
    const { code, message } = asBelayError(failure);
    // A BackupStorage can only be deleted when it holds no backups.
    if (code !== 'StorageNotFound') return { outcome: { kind: 'failed', code, message, retry: 'later' } };
  }
  for (const backup of new Set([...own, ...folders.flatMap((folder) => backupsInFolder(work, name, folder))]))
    await changeBackup(work, backup.metadata, { finalizers: [], delete: true });
  return done({});
}
