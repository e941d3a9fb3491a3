/**
 * Keeps the S3 keys out of PBM's config, which is in the database, in its oplog and in every backup. The members give PBM the keys
 * in a file instead. That file serves all storages alike, so PBM works on storages with different keys one after the other.
 */
import { restoreStopsBackups } from '../../../core/activity/restore.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import type { ProblemDraft } from '../../../core/problems.ts';
import type { State } from '../../../core/types.ts';
import {
  isSnapshot,
  storageNameOf,
  storageObstacle,
  storageOf,
  unfinishedBackups,
} from '../catalog/backups.ts';
import { backupState, policyOf, savesOplogWithPbm, withBackup } from '../state.ts';
import type { ObservedStorage, S3Access } from '../types.ts';
import type { PbmConfig } from './types.ts';

const accessOf = (input: PlannerInput, name: string | undefined): S3Access | undefined =>
  storageOf(input, name)?.s3;

/** Whether PBM can read a storage's keys from the file. Its client for MinIO takes keys only from the config. */
const readsKeyFile = (access: S3Access | undefined): access is S3Access =>
  access !== undefined && !access.minio;

export const isInKeyFile = (state: State, access: S3Access | undefined): boolean =>
  readsKeyFile(access) &&
  access.keys !== undefined &&
  access.keys.fingerprint === backupState(state).keyFile?.fingerprint;

/** Whether PBM reaches the storage as the members are now, without keys in its config. */
export function needsNoKeys(input: PlannerInput, name: string): boolean {
  const storage = storageOf(input, name);
  if (storage?.s3 === undefined) return storage !== undefined;
  return storage.s3.keys
    ? isInKeyFile(input.state, storage.s3)
    : backupState(input.state).keyFile === undefined;
}

/** The storages of PBM's unfinished backups, beginning with the one that runs or is next. */
export function queuedStorages(input: PlannerInput): readonly string[] {
  const task = backupState(input.state).job?.task;
  const queued = unfinishedBackups(input)
    .filter((backup) => !isSnapshot(backup))
    .map((backup) => storageNameOf(input, backup))
    .filter((name) => storageObstacle(input, name) === null);
  return task?.kind === 'backup' && task.snapshot === undefined ? [task.storage, ...queued] : queued;
}

/**
 * PBM's main storage. PBM takes no backup while it cannot reach that storage, so a backup that needs
 * other keys makes its own storage the main one. That is impossible while PBM saves the oplog.
 */
export function pbmStorage(input: PlannerInput): string | undefined {
  const main = policyOf(input)?.storage;
  if (savesOplogWithPbm(input) || backupState(input.state).applied?.config.pitr.enabled) return main;
  const [next] = queuedStorages(input);
  const [own, other] = [accessOf(input, main), accessOf(input, next)];
  const needsOtherKeys =
    readsKeyFile(own) && readsKeyFile(other) && own.keys?.fingerprint !== other.keys?.fingerprint;
  return needsOtherKeys ? next : main;
}

/** Why a job on this storage must wait for its keys to be in the file. */
export function keyFileWait(input: PlannerInput, name: string): ProblemDraft | null {
  const [next = name] = queuedStorages(input);
  return name === next || needsNoKeys(input, name)
    ? null
    : { code: 'PbmConfiguring', message: `PBM first takes a backup to ${next}` };
}

/**
 * Chooses the storage whose keys are in the key file. The file stays while no storage needs it,
 * because PBM's config may still name the storage that did.
 */
export function updateKeyFile(input: PlannerInput): State {
  const { state, desired, observed } = input;
  const { keyFile, withoutPbm } = backupState(state);
  const { active, hold } = state.restore ?? {};
  // Adding or removing the file restarts pbm-agent.
  if (active ? active.stage === 'restoreData' : hold?.physical) return state;
  const none = keyFile === undefined ? state : withBackup(state, { keyFile: undefined });
  if (withoutPbm !== undefined) return none;
  const source = restoreStopsBackups(state) ? active?.source : undefined;
  const restored =
    source && source.snapshot === undefined
      ? { ...source, access: observed.backup?.sourceAccess }
      : undefined;
  if (restored && !readsKeyFile(restored.access)) return state;
  const own = [pbmStorage(input), queuedStorages(input)[0]].flatMap((storage) =>
    storage === undefined ? [] : { namespace: desired.namespace, storage, access: accessOf(input, storage) },
  );
  const readers = (restored ? [restored] : own).filter(({ access }) => readsKeyFile(access));
  if (readers.some(({ access }) => access?.keys === undefined)) return none;
  const [first] = readers;
  if (first?.access?.keys === undefined) return state;
  const { namespace, storage } = first;
  return withBackup(state, { keyFile: { namespace, storage, fingerprint: first.access.keys.fingerprint } });
}

type Configured = Pick<PbmConfig, 'revision' | 'keyFile'>;

/** How PBM is to be configured for a storage. */
export const configuredAs = (state: State, { revision, s3 }: ObservedStorage): Configured => ({
  revision,
  ...(isInKeyFile(state, s3) && { keyFile: true }),
});

/** The revision of a storage in PBM's config. It equals the storage's own revision if the keys are in that config. */
export const configRevision = ({ revision, keyFile }: Configured): string =>
  keyFile ? `${revision}/keyFile` : revision;
