/** The stages of a restore, in the order that its method gives them. `stages.ts` defines what a stage does. */

import { awaitsClone } from '../../core/activity/restore.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { Conditional, Procedure } from './method.ts';
import { conditional, REAPPLY_USERS } from './method.ts';
import { restoreMethodOf, SAVE_LAST_WRITES, savesLastWrites } from './methods.ts';
import type { ActiveRestore, RestoreStage } from './types.ts';

export type Section = keyof Procedure;

const SECTIONS: readonly Section[] = ['load', 'access', 'check', 'cleanup'];

/** An undo or a rollback to data directories that were set aside. */
const KEPT_DIRECTORIES: Procedure = {
  load: [...SAVE_LAST_WRITES, 'switchBack'],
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
