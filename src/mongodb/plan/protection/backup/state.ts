/** Accessors for `state.backup`, which is absent until a database uses PBM. */
import { equalValues } from '../../../../base/equal.ts';
import { hash } from '../../../../base/rng.ts';
import { stable } from '../../core/configInputs.ts';
import type { State } from '../../core/types.ts';
import type { BackupState, BackupStep, PbmTask, RunningJob } from './types.ts';

const INITIAL: BackupState = {
  goals: {},
  rotation: null,
  caPem: '',
  restoreUid: null,
  restoring: false,
  applied: null,
  profiles: {},
  used: [],
  job: null,
  ended: [],
  idleSince: 0,
  schedules: [],
  base: null,
  coveredRestore: null,
  oplogPrunedTo: 0,
};

export const backupState = (state: State): BackupState => state.backup ?? INITIAL;

/** Returns the same object if nothing changes. */
export function withBackup(state: State, change: Partial<BackupState>): State {
  const backup = { ...backupState(state), ...change };
  return equalValues(backup, state.backup) ? state : { ...state, backup };
}

/** Changes the job, or the part of it, that this member runs. */
export function withSentJob(state: State, via: string, change: Partial<RunningJob>): State {
  const { job } = backupState(state);
  const parts =
    job?.parts?.length && job.parts.map((part) => (part.via === via ? { ...part, ...change } : part));
  return withBackup(state, { job: job && { ...job, ...(parts ? { parts } : change) } });
}

export const withUsedStorage = (state: State, storage: string): State =>
  withBackup(state, { used: [...new Set([...backupState(state).used, storage])] });

/** The retry action of a job that the agent accepted and that then failed. */
export const FAILED_JOB = 'pbmTask';

const ACTIONS: ReadonlySet<string> = new Set<BackupStep['kind'] | typeof FAILED_JOB>([
  'findEarlierData',
  'searchStorage',
  'claimPbm',
  'pbmGoal',
  'pbmJob',
  'removeStorageKeys',
  'pruneOplog',
  'lockSnapshot',
  'cancelBackup',
  'createBackup',
  'adoptBackup',
  'expireBackup',
  FAILED_JOB,
]);

/** Failures of these actions appear in BackupReady, and do not block the database. */
export const isBackupAction = (action: string): boolean => ACTIONS.has(action);

/** Includes the inputs, so that a corrected storage does not wait out the backoff of the wrong one. */
export function taskTarget(task: PbmTask): string {
  if (task.kind === 'configure') return `configure ${hash(stable(task.config))}`;
  if (task.kind === 'addProfile') return `addProfile ${task.name} ${hash(task.revision)}`;
  if (task.kind === 'backup' && task.snapshot?.part === 'later')
    return `backup ${task.name} ${task.snapshot.member}`;
  return task.kind === 'deletePitr' ? task.kind : `${task.kind} ${task.name}`;
}
