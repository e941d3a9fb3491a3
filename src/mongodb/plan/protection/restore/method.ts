/** The interface of a restore method, and the parts from which it builds its procedure. `methods.ts` lists the methods. */
import type { Result } from '../../../../base/result.ts';
import { damageOf } from '../../core/activity/restore.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { Desired, State } from '../../core/types.ts';
import { archiveObstacle, failureIn, isArchiving } from '../backup/archive/archive.ts';
import { hasPrimaries } from './members.ts';
import type {
  ActiveRestore,
  RestoreProblem,
  RestoreRequest,
  RestoreSource,
  RestoreStage,
  RestoreStrategy,
} from './types.ts';

export interface RestoreMethod {
  /** Why the database's binaries or feature compatibility version do not fit the backup. */
  versionProblem(source: RestoreSource, desired: Desired, state: State): string | null;
  /** Why it can replay no oplog onto the backup. */
  replayProblem?(source: RestoreSource): string | null;
  /** Why it cannot restore only the namespaces of the request. */
  selectionProblem(
    request: Pick<RestoreRequest, 'time' | 'namespaces'>,
    source: RestoreSource,
    desired: Desired,
  ): string | null;
  /** Decides how a request that fits the database replaces its data. */
  strategy(
    input: PlannerInput,
    request: RestoreRequest,
    source: RestoreSource,
  ): Result<RestoreStrategy, RestoreProblem>;
  procedure(restore: ActiveRestore): Procedure;
}

/** Evaluated when the stage before has ended. */
export type Condition = (restore: ActiveRestore, input: PlannerInput) => boolean;

export interface Conditional {
  readonly stage: RestoreStage;
  readonly needed: Condition;
}

export type Stages = readonly (RestoreStage | Conditional)[];

/** A rollback runs the procedure that fits the kept data, from its beginning. */
export interface Procedure {
  /** Replaces the data. A failure skips the rest of these stages. */
  readonly load: Stages;
  /** Gives Belay access to the data, also after a failure. */
  readonly access: Stages;
  /** Sets the settings and reads the result back. A failure before these stages skips them. */
  readonly check: Stages;
  /** Runs once the outcome is known. */
  readonly cleanup: Stages;
}

export const conditional = (entry: Stages[number]): Conditional =>
  typeof entry === 'string' ? { stage: entry, needed: () => true } : entry;

export const when = (condition: Condition, ...stages: Stages): readonly Conditional[] =>
  stages.map(conditional).map(({ stage, needed }) => ({
    stage,
    needed: (restore, input) => condition(restore, input) && needed(restore, input),
  }));

export const isSharded: Condition = (_, { desired }) => desired.sharded !== null;

export const isReplicaSet: Condition = (_, { desired }) => desired.sharded === null;

export const isDamaged: Condition = (_, { state }) => damageOf(state) !== undefined;

export const hasCompleteData: Condition = ({ outcome }) =>
  outcome?.state === 'Succeeded' || outcome?.rolledBack === true;

export const isFullLogical = ({ source, namespaces }: ActiveRestore): boolean =>
  source?.physical === false && namespaces.length === 0;

export const SAFETY_BACKUP = when(
  ({ keeps, failure }) => keeps === 'backup' && failure === undefined,
  'freezeWrites',
  'takeSafetyBackup',
  'verifySafetyBackup',
);

export const canSaveArchive: Condition = (_, input) =>
  input.all.some(isArchiving) && hasPrimaries(input) && failureIn(archiveObstacle(input)) === null;

export const SAVE_ARCHIVE = when(canSaveArchive, 'saveArchive');

/** A rollback returns to data that may have had inconsistencies of its own. */
export const wantsCheck = ({ skipChecks, failure }: ActiveRestore): boolean =>
  !skipChecks && failure === undefined;

export const CHECK_RESULT = when(wantsCheck, 'checkResult');

export const SETTINGS_AND_CHECK: Stages = ['restoreSettings', ...CHECK_RESULT];

export const UNBLOCK_WRITES = when(
  (restore, input) => restore.blocked && !isDamaged(restore, input),
  'unblockWrites',
);

export const REAPPLY_USERS = when(
  (restore, input) => hasCompleteData(restore, input) && input.state.restore?.reopening === undefined,
  'reapplyUsers',
);
