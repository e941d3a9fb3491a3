/** The stages that a restore would go through if it began now and succeeded. */

import { formatDuration } from '../../../base/units.ts';
import type { StepOf } from '../decisions.ts';
import type { PlannerInput } from '../planner.ts';
import type { PreviewStep } from '../preview/preview.ts';
import { NO_IMPACT } from '../stepDefinition.ts';
import { describeSource, formatTime } from './checks.ts';
import { isAfter, isNeeded, STAGE_ORDER, STAGES, unsavedOplogWarning } from './stages.ts';
import { keptFor, withRestore } from './state.ts';
import { newRestore } from './steps.ts';
import { reportedConcerns } from './switch.ts';
import type { AcceptedRestore, ActiveRestore, RestoreStage } from './types.ts';

type PreviewStage = Omit<PreviewStep, 'verb' | 'copies' | 'votes'> & { readonly verb: RestoreStage };

export function previewRestore(
  input: PlannerInput,
  request: StepOf<'beginRestore'>['request'],
  location: string,
): readonly PreviewStage[] {
  const outcome = { state: 'Succeeded', message: '', at: input.now } as const;
  const restore: ActiveRestore = { ...newRestore(request, input.now), location, touched: true, outcome };
  // A successful restore ends the hold before its last stages.
  const after = { ...input, state: withRestore(input.state, { hold: undefined }) };
  const done = {
    ...restore,
    blocked: isNeeded('blockWrites', restore, input),
    defaultConcerns: reportedConcerns(input),
  };
  return STAGE_ORDER.filter((stage) =>
    isAfter(stage, 'restoreData') ? isNeeded(stage, done, after) : isNeeded(stage, restore, input),
  ).map((stage, index) => ({
    number: index + 1,
    verb: stage,
    targets: [input.desired.name],
    detail:
      stage === 'restoreData' && request.source !== null
        ? describeSource(request.source, request.time)
        : STAGES[stage].description,
    impact: STAGES[stage].impact?.(restore) ?? NO_IMPACT,
    reason: 'Restoring',
  }));
}

/** The object of "destroys" in a plan and in a confirmation. */
export function describeLoss(input: PlannerInput, request: AcceptedRestore): string {
  const { state, desired, now, all } = input;
  const { source, time, namespaces, keeps, previousData, keepForMillis = 0 } = request;
  const lost =
    source === null || source.prefix === state.backupPrefix
      ? `writes after ${formatTime(time ?? source?.restoreTo ?? keptFor(state, request.undo)?.at ?? now)} are lost`
      : `they are replaced by those of ${source.database}`;
  const kept =
    keeps === 'nothing' || previousData === 'Discard'
      ? 'it cannot be undone'
      : `it can be undone for ${formatDuration(keepForMillis)}${keeps === 'backup' ? ', from a safety backup' : ''}`;
  const reset =
    request.switches && source?.physical === false && all.every(({ database }) => database === null)
      ? '; no member reports the default read and write concerns, so they are reset'
      : '';
  const unsaved = unsavedOplogWarning(input, newRestore(request, now));
  return `the contents of ${namespaces.join(', ') || 'all databases'} in ${desired.namespace}/${desired.name}: ${lost}; ${kept}${reset}${unsaved === null ? '' : `; ${unsaved}`}`;
}
