/** Keeps PBM's config equal to the spec: one main storage with the oplog, and a profile for each other storage. */

import { equalValues } from '../../../../../base/equal.ts';
import { waitingPeriod } from '../../../../../base/periods.ts';
import { hash } from '../../../../../base/rng.ts';
import { MINUTE } from '../../../../../base/units.ts';
import { withoutPbmText } from '../../../../../model/kinds/storageTypes.ts';
import { profileName, storageOfProfile } from '../../../../../model/mongodb/pbm/support.ts';
import { stable } from '../../../core/configInputs.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import type { ProblemDraft } from '../../../core/problems.ts';
import { retryOf } from '../../../core/state.ts';
import { FAILED_JOB, JOB_STEP } from '../../../core/stepNames.ts';
import {
  backupsOf,
  hasBase,
  isSnapshot,
  isUnfinished,
  mainBackups,
  storageNameOf,
  storageObstacle,
  storageOf,
} from '../catalog/backups.ts';
import { canSnapshotToMain, schedulesSnapshots } from '../snapshots/snapshots.ts';
import { backupState, isContinuous, policyOf, savesOplogWithPbm } from '../state.ts';
import type { BackupRequest } from '../types.ts';
import { inventoryOf, usesPbm } from './agents.ts';
import { configRevision, configuredAs, needsNoKeys, pbmStorage, queuedStorages } from './keys.ts';
import type { PbmConfig, PbmTask } from './types.ts';

/** The least time between two repairs of an unchanged config. */
const REPAIR_INTERVAL = waitingPeriod(MINUTE);

/** Why PBM cannot write to a storage until a spec changes. */
export function pbmStorageRefusal(input: PlannerInput, name?: string): ProblemDraft | null {
  const refused = [name, policyOf(input)?.storage].find((each) => storageOf(input, each)?.snapshotsOnly);
  return refused === undefined ? null : { code: 'ConfigurationFailed', message: withoutPbmText(refused) };
}

/** The oplog may have to follow a snapshot, which PBM does not know as a base backup. */
function savesOplogOnly(input: PlannerInput): boolean {
  const policy = input.desired.backup;
  if (policy?.pitr !== true || isContinuous(input)) return false;
  if (mainBackups(input).some(isSnapshot)) return true;
  const requested = backupsOf(input).some(
    (backup) =>
      isSnapshot(backup) && isUnfinished(backup.status) && storageNameOf(input, backup) === policy.storage,
  );
  return (requested || schedulesSnapshots(input)) && canSnapshotToMain(input);
}

/**
 * Whether a profile should be removed. A profile with keys stays only for its backup. Belay deletes
 * the files of a backup that PBM does not list.
 */
function isUnwantedProfile(input: PlannerInput, name: string): boolean {
  if (name === pbmStorage(input)) return true;
  if (queuedStorages(input).includes(name)) return false;
  const mayHaveOldKeys = storageOf(input, name)?.s3 !== undefined && profileTask(input, name) !== null;
  return mayHaveOldKeys || !needsNoKeys(input, name);
}

/** The job that corrects PBM's main config; null if it is right. */
export function configTask(input: PlannerInput): PbmTask | null {
  const policy = policyOf(input);
  const name = pbmStorage(input) ?? '';
  const storage = storageOf(input, name);
  const inventory = inventoryOf(input);
  if (policy === undefined || storage === undefined || inventory === null || !usesPbm(input)) return null;
  if (storage.snapshotsOnly) return null;
  const { applied } = backupState(input.state);
  // PBM saves the oplog until the archive has its first snapshot.
  const kept = isContinuous(input) && !hasBase(input) && applied?.config.pitr.enabled ? applied.config : null;
  if (kept !== null && kept.storage !== name) return null;
  const profile = inventory.profiles.find((each) => isUnwantedProfile(input, storageOfProfile(each)));
  if (profile !== undefined) return { kind: 'removeProfile', name: profile };
  const oplogOnly = kept?.oplogOnly ?? savesOplogOnly(input);
  const shards = input.state.replicaSets.filter((set) => set.role === 'shardServer' && set.registered).length;
  const config: PbmConfig = {
    storage: name,
    ...configuredAs(input.state, storage),
    pitr: kept?.pitr ?? {
      enabled: oplogOnly || (policy.pitr && !isContinuous(input) && hasBase(input)),
      oplogSpanMin: policy.oplogSpan / MINUTE,
      compression: policy.compression,
    },
    ...(oplogOnly && { oplogOnly }),
    ...(oplogOnly && shards > 0 && { shards }),
  };
  const emptied = wasEmptied(input, name);
  // PBM keeps a copy of the storage, with any keys, in each backup's record, which only a resync replaces.
  const resync =
    (applied && configRevision(applied.config)) !== configRevision(config) ||
    inventory.storage !== storage.location ||
    emptied;
  const { enabled, running, needsBase } = inventory.pitr;
  const drifted = resync || enabled !== config.pitr.enabled || (oplogOnly && needsBase && !running);
  if (!drifted && equalValues(applied?.config, config)) return null;
  return { kind: 'configure', config, resync, ...(oplogOnly && { oplogOnly: oplogStart(input) }) };
}

function oplogStart(input: PlannerInput): { readonly restart: boolean; readonly base?: string } {
  const { coveredRestore } = backupState(input.state);
  const last = hasBase(input) ? mainBackups(input).at(-1) : undefined;
  const base = last && !isSnapshot(last) ? last.status.pbmName : undefined;
  return { restart: (input.state.restore?.restoredAt ?? null) !== coveredRestore, ...(base && { base }) };
}

function wasEmptied(input: PlannerInput, storage: string): boolean {
  const inventory = inventoryOf(input);
  const since = backupState(input.state).applied?.at ?? 0;
  // pbm-agents keep reporting the error for a while after a resync.
  if (input.now - since > REPAIR_INTERVAL && inventory?.nodes.some(({ storageEmptied }) => storageEmptied))
    return true;
  if ((storageOf(input, storage)?.checkedAt ?? 0) < since) return false;
  return backupsOf(input).some(
    ({ status }) =>
      status.state === 'Missing' &&
      status.storage === storage &&
      inventory?.backups.some(({ name, state }) => name === status.pbmName && state === 'succeeded'),
  );
}

/** Whether the same config was applied a moment ago, and PBM does not show it. */
export function isRepeatedRepair({ state, now }: PlannerInput, task: PbmTask): boolean {
  const { applied } = backupState(state);
  return (
    task.kind === 'configure' &&
    applied !== null &&
    equalValues(applied.config, task.config) &&
    Math.abs(now - applied.at) < REPAIR_INTERVAL
  );
}

export function profileTask(input: PlannerInput, name: string): PbmTask | null {
  const storage = storageOf(input, name);
  if (storage === undefined || name === pbmStorage(input) || !usesPbm(input)) return null;
  const wanted = configuredAs(input.state, storage);
  const current =
    backupState(input.state).profiles[name] === configRevision(wanted) &&
    inventoryOf(input)?.profiles.includes(profileName(name));
  return current ? null : { kind: 'addProfile', name, ...wanted };
}

/** Includes the inputs, so that a corrected storage does not wait out the backoff of the wrong one. */
export function pbmTaskTarget(task: PbmTask): string {
  if (task.kind === 'configure') return `configure ${hash(stable(task.config))}`;
  if (task.kind === 'addProfile') return `addProfile ${task.name} ${hash(task.revision)}`;
  return task.kind === 'deletePitr' ? task.kind : `${task.kind} ${task.name}`;
}

export function failureOf({ state }: PlannerInput, task: PbmTask): string | undefined {
  const target = pbmTaskTarget(task);
  return (retryOf(state, JOB_STEP, target) ?? retryOf(state, FAILED_JOB, target))?.message;
}

/** Why PBM is not set up to use a storage. It needs a working main storage even to write to another. */
export function configObstacle(input: PlannerInput, name: string): ProblemDraft | null {
  const obstacle =
    (savesOplogWithPbm(input) ? pbmStorageRefusal(input, name) : null) ??
    storageObstacle(input, name) ??
    storageObstacle(input, pbmStorage(input) ?? name);
  const task = configTask(input) ?? profileTask(input, name);
  if (obstacle !== null || task === null) return obstacle;
  const failure = failureOf(input, task);
  return failure === undefined
    ? { code: 'PbmConfiguring', message: 'PBM is being configured' }
    : { code: 'ConfigurationFailed', message: `PBM could not be configured: ${failure}` };
}

/** PBM is not given work while a storage fails its check. A full one must still be freed, so the files are deleted directly. */
export const bypassesPbm = (input: PlannerInput, { deleting, neededBy, status }: BackupRequest): boolean =>
  deleting &&
  neededBy === null &&
  status.finishedAt !== undefined &&
  [status.storage, input.desired.backup?.storage].some(
    (name) => storageOf(input, name)?.problem?.reason === 'StorageUnavailable',
  );
