/** Accessors for `state.backup`, which is absent until a database uses backups. */
import { equalValues } from '../../../../base/equal.ts';
import type { ReplicaSetState } from '../../core/replicaSetState.ts';
import type { State } from '../../core/types.ts';
import type { BackupState, RunningJob } from './types.ts';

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

/** The replica set, or the config servers and then the shards that have been added. */
export const backedUpSets = ({ state }: { readonly state: State }): readonly ReplicaSetState[] =>
  state.replicaSets.filter(({ role, registered }) => role !== 'shardServer' || registered);
