import { asBelayError } from '../../../../base/error.ts';
import { definedFields } from '../../../../base/records.ts';
import { keyOf } from '../../../../engine/informer.ts';
import type { ObjectChange } from '../../../../engine/store.ts';
import type { SnapshotSource } from '../../../../protocol/snapshot.ts';
import type { StepOf } from '../../../plan/core/decisions.ts';
import { GOAL_STEP, JOB_STEP } from '../../../plan/core/stepNames.ts';
import { isDeletedWithDatabase } from '../../../plan/protection/backup/catalog/histories.ts';
import { restoreInputsOf } from '../../../plan/protection/backup/catalog/needs.ts';
import { backupState } from '../../../plan/protection/backup/state.ts';
import type { BackupStep, JobTask } from '../../../plan/protection/backup/types.ts';
import { command, startJob } from '../../core/commands.ts';
import type { Effect } from '../../core/effect.ts';
import { done, type EffectTable, failed, type Work } from '../../core/work.ts';
import { METHOD_EFFECTS, methodGoalFields, methodJobOf } from '../methods.ts';
import { saveAbandoned, sealDirectory } from './archive/steps.ts';
import { findEarlierData } from './catalog/earlierData.ts';
import { backupsInFolder, createBackup, searchStorage } from './catalog/laterBackups.ts';
import { hasSnapshots, isBackupOf } from './catalog/objects.ts';
import { recordExpiry } from './catalog/retentionEvents.ts';
import { purgeUnneeded } from './catalog/unneededDirectories.ts';
import { storageHosts } from './storage/storageHosts.ts';
import { succeeded } from './storage/storages.ts';

export const BACKUP_EFFECTS: EffectTable<BackupStep> = {
  ...METHOD_EFFECTS,
  [GOAL_STEP]: async (work, step) => {
    const { storageMarkers = [] } = backupState(work.state);
    const fields = await methodGoalFields(work, step);
    const goal = {
      version: step.version,
      run: step.run,
      ...(step.restored && { restored: step.restored }),
      ...(storageMarkers.length > 0 && { storageMarkers }),
      ...fields,
    };
    return command(work, step.member, { kind: 'setBackupGoal', goal });
  },
  [JOB_STEP]: async (work, { via, requestId, task }) =>
    startJob(work, via, {
      kind: 'startBackupJob',
      requestId,
      job: await methodJobOf(work, task, originOf(work, task)),
    }),
  lockSnapshot: (work, { member, requestId }) =>
    command(work, member, { kind: 'allowSnapshotLock', requestId }),
  cancelBackup: (work, { via, requestId }) => command(work, via, { kind: 'cancelBackupJob', requestId }),
  findEarlierData,
  searchStorage,
  sealDirectory,
  saveAbandoned,
  createBackup: (work, { name, schedule, storage, type }) =>
    createBackup(work, name, { schedule, storage, type }),
  expireBackup: async (work, step) => {
    const backup = work.informer.byUid(step.uid, 'Backup');
    if (backup !== null) await recordExpiry(work, work.object, backup);
    await changeBackup(work, step, { delete: true });
    return done();
  },
  purgeBackups,
};

/** What a backup records about its Backup object, so that the object can be created again from the storage. */
function originOf({ informer }: Work, task: JobTask): Pick<SnapshotSource, 'origin'> {
  if (task.kind !== 'backup') return {};
  const { managedUsers, protection } = task.provenance.source ?? {};
  const { expireAfter } = informer.byUid(task.uid, 'Backup')?.spec ?? {};
  return managedUsers
    ? { origin: { name: task.name, managedUsers, ...definedFields({ protection, expireAfter }) } }
    : {};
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

/** Addresses the database's own folders directly. A method's config may still point at the folder of a clone's source. */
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
    const continuations = own.filter(({ status }) => status?.continues);
    const earlier = continuations.flatMap(({ status }) => restoreInputsOf(status ?? {}).keys);
    const others = [...new Set(earlier)].filter((folder) => !folders.includes(folder));
    await purgeUnneeded(work, continuations, others, storageHosts({ state }));
  } catch (failure) {
    const { code, message } = asBelayError(failure);
    // A BackupStorage can only be deleted when it holds no backups.
    if (code !== 'StorageNotFound') return failed(code, message);
  }
  for (const backup of new Set([...own, ...folders.flatMap((folder) => backupsInFolder(work, name, folder))]))
    await changeBackup(work, backup.metadata, { finalizers: [], delete: true });
  return done();
}
