/** Keeps PBM's config equal to the spec: one main storage with the oplog, and a profile for each other storage. */
import { equalValues } from '../../../base/equal.ts';
import { MINUTE } from '../../../base/units.ts';
import type { Scene } from '../planner.ts';
import { retryOf } from '../state.ts';
import { backupsOf, hasBase, storageOf } from './catalog.ts';
import { inventoryOf } from './goals.ts';
import { backupState, FAILED_JOB, taskTarget } from './state.ts';
import type { BackupRequest, Obstacle, PbmConfig, PbmTask } from './types.ts';

/** The least time between two repairs of an unchanged config. */
const REPAIR_INTERVAL = MINUTE;

export function storageObstacle(scene: Scene, name: string): Obstacle | null {
  const storage = storageOf(scene, name);
  if (storage === undefined)
    return { reason: 'StorageNotFound', message: `BackupStorage ${name} does not exist; apply it` };
  if (storage.checkedAt === null)
    return { reason: 'Starting', message: `BackupStorage ${name} is being checked` };
  return (
    storage.problem && { ...storage.problem, message: `BackupStorage ${name}: ${storage.problem.message}` }
  );
}

/** The job that corrects PBM's main config; null if it is right. */
export function configTask(scene: Scene): PbmTask | null {
  const policy = scene.desired.backup;
  const storage = storageOf(scene, policy?.storage);
  const inventory = inventoryOf(scene);
  if (policy === undefined || storage === undefined || inventory === null) return null;
  if (inventory.profiles.includes(policy.storage)) return { kind: 'removeProfile', name: policy.storage };
  const config: PbmConfig = {
    storage: policy.storage,
    revision: storage.revision,
    pitr: {
      enabled: policy.pitr && hasBase(scene),
      oplogSpanMin: policy.oplogSpan / MINUTE,
      compression: policy.compression,
    },
  };
  const { applied } = backupState(scene.state);
  const emptied = wasEmptied(scene, policy.storage);
  // PBM keeps a copy of the keys in each backup's record, which only a resync replaces.
  const resync =
    applied?.config.revision !== config.revision || inventory.storage !== storage.location || emptied;
  const drifted = resync || inventory.pitr.enabled !== config.pitr.enabled;
  return drifted || !equalValues(applied?.config, config) ? { kind: 'configure', config, resync } : null;
}

function wasEmptied(scene: Scene, storage: string): boolean {
  const inventory = inventoryOf(scene);
  const since = backupState(scene.state).applied?.at ?? 0;
  // pbm-agents keep reporting the error for a while after a resync.
  if (
    scene.now - since > REPAIR_INTERVAL &&
    inventory?.nodes.some(({ error }) => error?.includes('not initialized'))
  )
    return true;
  if ((storageOf(scene, storage)?.checkedAt ?? 0) < since) return false;
  return backupsOf(scene).some(
    ({ status }) =>
      status.state === 'Missing' &&
      status.storage === storage &&
      inventory?.backups.some(({ name, state }) => name === status.pbmName && state === 'succeeded'),
  );
}

/** The same config was applied a moment ago, and PBM does not show it. */
export function isRepeatedRepair({ state, now }: Scene, task: PbmTask): boolean {
  const { applied } = backupState(state);
  return (
    task.kind === 'configure' &&
    applied !== null &&
    equalValues(applied.config, task.config) &&
    Math.abs(now - applied.at) < REPAIR_INTERVAL
  );
}

export function profileTask(scene: Scene, name: string): PbmTask | null {
  const revision = storageOf(scene, name)?.revision;
  if (revision === undefined || name === scene.desired.backup?.storage) return null;
  const current =
    backupState(scene.state).profiles[name] === revision && inventoryOf(scene)?.profiles.includes(name);
  return current ? null : { kind: 'addProfile', name, revision };
}

export function failureOf({ state }: Scene, task: PbmTask): string | undefined {
  const target = taskTarget(task);
  return (retryOf(state, 'pbmJob', target) ?? retryOf(state, FAILED_JOB, target))?.message;
}

/** Why PBM is not set up to use a storage. It needs a working main storage even to write to another. */
export function configObstacle(scene: Scene, name: string): Obstacle | null {
  const obstacle =
    storageObstacle(scene, name) ?? storageObstacle(scene, scene.desired.backup?.storage ?? name);
  const task = configTask(scene) ?? profileTask(scene, name);
  if (obstacle !== null || task === null) return obstacle;
  const failure = failureOf(scene, task);
  return failure === undefined
    ? { reason: 'Starting', message: 'PBM is being configured' }
    : { reason: 'ConfigurationFailed', message: `PBM could not be configured: ${failure}` };
}

/** PBM is not given work while a storage fails its check. A full one must still be freed, so the files are deleted directly. */
export const bypassesPbm = (scene: Scene, { deleting, neededBy, status }: BackupRequest): boolean =>
  deleting &&
  neededBy === null &&
  status.finishedAt !== undefined &&
  [status.storage, scene.desired.backup?.storage].some(
    (name) => storageOf(scene, name)?.problem?.reason === 'StorageUnavailable',
  );
