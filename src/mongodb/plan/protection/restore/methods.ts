/** The list of restore methods, and the stages of a restore in the order that its method gives them. `stages.ts` defines
 * what a stage does. */

import { awaitsClone } from '../../core/activity/restore.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { failureIn } from '../backup/archive/archive.ts';
import { continuedLag } from '../backup/archive/coverage.ts';
import { restoreClaimObstacle } from '../backup/pbm/existingPbm.ts';
import { isContinuous } from '../backup/state.ts';
import {
  type Condition,
  type Conditional,
  canSaveArchive,
  conditional,
  type Procedure,
  REAPPLY_USERS,
  type RestoreMethod,
} from './method.ts';
import { PBM_RESTORE } from './pbm/method.ts';
import { canSaveOplog, SAVE_OPLOG } from './pbm/procedures.ts';
import { PBM_STAGES } from './pbm/stages.ts';
import { snapshotRestore } from './snapshots/method.ts';
import type { ActiveRestore, RestoreSource, RestoreStage } from './types.ts';

export const METHOD_STAGES = PBM_STAGES;

const SNAPSHOT_RESTORE = snapshotRestore(SAVE_OPLOG);

export const restoreMethodOf = ({ snapshot }: RestoreSource): RestoreMethod =>
  snapshot === undefined ? PBM_RESTORE : SNAPSHOT_RESTORE;

const archiveSavesLastWrites: Condition = (restore, input) =>
  restore.stage === 'saveArchive' || (canSaveArchive(restore, input) && !failureIn(continuedLag(input)));

/** Whether those stages can be expected to save them. */
const savesLastWrites: Condition = (restore, input) =>
  isContinuous(input) ? archiveSavesLastWrites(restore, input) : canSaveOplog(restore, input);

/** Why no restore may run at all. Each one resets PBM's configuration, which an adopted replica set may own. */
export const methodRestoreObstacle = restoreClaimObstacle;

export type Section = keyof Procedure;

const SECTIONS: readonly Section[] = ['load', 'access', 'check', 'cleanup'];

/** An undo or a rollback to data directories that were set aside. */
const KEPT_DIRECTORIES: Procedure = {
  load: [...SAVE_OPLOG, 'switchBack'],
  access: [],
  check: [],
  cleanup: REAPPLY_USERS,
};

const procedureOf = (restore: ActiveRestore): Procedure =>
  restore.source === null ? KEPT_DIRECTORIES : restoreMethodOf(restore.source).procedure(restore);

export interface PlannedStage extends Conditional {
  readonly section: Section;
}

/** Every stage that the restore's method can have, in order. */
export function stagesOf(restore: ActiveRestore): readonly PlannedStage[] {
  const procedure = procedureOf(restore);
  return SECTIONS.flatMap((section) =>
    procedure[section].map((entry) => ({ ...conditional(entry), section })),
  );
}

export const followsOutcome = ({ section }: PlannedStage): boolean =>
  section === 'access' || section === 'cleanup';

/** The stages that follow the current one. Every restore begins at `verifyBackup`, also if its method lacks that stage. */
export function remainingStages(restore: ActiveRestore): readonly PlannedStage[] {
  const stages = stagesOf(restore);
  const later = stages.slice(stages.findIndex(({ stage }) => stage === restore.stage) + 1);
  return restore.outcome === undefined ? later : later.filter(followsOutcome);
}

export const includesStage = (stages: readonly PlannedStage[], name: RestoreStage): boolean =>
  stages.some(({ stage }) => stage === name);

/** The restore has gone past this stage of its method. */
export const isPast = (restore: ActiveRestore, name: RestoreStage): boolean =>
  restore.stage !== name &&
  includesStage(stagesOf(restore), name) &&
  !includesStage(remainingStages(restore), name);

/** Warns if point-in-time recovery is on, and the last writes cannot be saved before the switch. */
export function unsavedOplogWarning(input: PlannerInput, restore: ActiveRestore): string | null {
  const replacesWrites = restore.switches && restore.failure === undefined && !awaitsClone(input.state);
  return input.desired.backup?.pitr && replacesWrites && !savesLastWrites(restore, input)
    ? 'the latest writes before the restore may be missing from the saved oplog'
    : null;
}
