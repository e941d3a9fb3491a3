/** Interprets a plan, and matches it with the journal of steps that really ran. */

import type { Plan, PlanStep } from '../../api/preview.ts';
import { equalValues } from '../../base/equal.ts';
import { journalTarget, stepName } from '../../mongodb/plan/core/stepNames.ts';
import type { JournalEntry } from '../api/types.ts';

export const stepTitle = (kind: string): string =>
  stepName(kind).replace(/^./, (first) => first.toUpperCase());

const BACKUP_TASKS: ReadonlyMap<string, string> = new Map(
  Object.entries({
    backup: 'Start backup',
    addProfile: 'Add backup storage',
    removeProfile: 'Remove backup storage',
    deleteBackup: 'Delete backup',
    deletePitr: 'Delete old oplog',
  }),
);

/** The title of a journal entry, and its target if that means something to a user. */
export function journalLabel(entry: Pick<JournalEntry, 'step' | 'target'>): readonly [string, string] {
  const { step, target } = entry;
  if (step !== 'pbmJob') return [stepTitle(step), step === 'applyUser' ? '' : journalTarget(entry)];
  const [task = '', name = ''] = target.split(' ');
  const title = BACKUP_TASKS.get(task);
  return title === undefined ? [stepTitle(step), ''] : [title, name];
}

export const isDisruptive = ({ effect }: PlanStep): boolean => effect !== 'None';
export const isRestart = ({ effect }: PlanStep): boolean => effect === 'Restart';
export const isDestructive = ({ effect }: PlanStep): boolean => effect === 'Deletion';

/** Whether `fresh` does anything that the reader of `reviewed` has not accepted. Doing less is fine. */
export function needsNewReview(reviewed: Plan, fresh: Plan): boolean {
  const risks = ({ steps, refusals, losses = [] }: Plan): string[] => [
    ...steps
      .filter(isDisruptive)
      .map(({ verb, targets, impact, votes }) => JSON.stringify([verb, targets, impact, votes?.after])),
    ...refusals.map(({ by }) => by),
    ...losses.map(({ description }) => description),
  ];
  const accepted = risks(reviewed);
  for (const risk of risks(fresh)) {
    if (!accepted.includes(risk)) return true;
    accepted.splice(accepted.indexOf(risk), 1);
  }
  return !equalValues(reviewed.changes, fresh.changes);
}

export interface StepProgress {
  readonly state: 'pending' | 'running' | 'failed' | 'done' | 'skipped';
  readonly millis?: number;
  readonly message?: string;
}

/** The plan and the journal name different targets for these. */
const RELABELLED = /^(stepDown|applyUser|\w+Balancer)$/;

/** A journalled restart or sync has only begun, so a step counts as done when the next starts or the change succeeds. */
export function matchJournal(
  steps: readonly PlanStep[],
  journal: readonly JournalEntry[],
  succeeded: boolean,
): { readonly steps: readonly StepProgress[]; readonly unplanned: readonly JournalEntry[] } {
  const slots = steps.map((step) => ({ step, open: [...step.targets], entries: [] as JournalEntry[] }));
  const unplanned: JournalEntry[] = [];
  for (const entry of journal) {
    const fits = (target: string): boolean => target === entry.target || RELABELLED.test(entry.step);
    const slot = slots.find(({ step, open }) => step.verb === entry.step && open.some(fits));
    // Backups run alongside any change. The step that sets data aside announces its deletion.
    const isExpected =
      entry.reason === 'Backup' ||
      (entry.step === 'discardData' &&
        steps.some(({ verb, targets }) => verb === 'resetData' && targets.includes(entry.target)));
    if (slot === undefined && !isExpected) unplanned.push(entry);
    slot?.entries.push(entry);
    if (entry.outcome?.kind === 'done') slot?.open.splice(slot.open.findIndex(fits), 1);
  }
  const starts = slots.flatMap(({ entries }) => entries[0]?.at ?? []).sort((a, b) => a - b);
  const progress = slots.map(({ open, entries }): StepProgress => {
    const [first, last] = [entries[0], entries.at(-1)];
    if (first === undefined || last === undefined) return { state: succeeded ? 'skipped' : 'pending' };
    const next = starts.find((at) => at > last.at);
    if (succeeded || (open.length === 0 && next !== undefined))
      return { state: 'done', millis: next === undefined ? undefined : next - first.at };
    return last.outcome?.kind === 'failed'
      ? { state: 'failed', message: last.outcome.message }
      : { state: 'running' };
  });
  return { steps: progress, unplanned };
}
