/** The stages that a restore would go through if it began now and succeeded. */

import { formatDuration } from '../../../base/units.ts';
import type { StepOf } from '../decisions.ts';
import type { PlannerInput } from '../planner.ts';
import type { PreviewStep } from '../preview/preview.ts';
import { NO_IMPACT } from '../stepDefinition.ts';
import { describeSource, formatTime } from './checks.ts';
import { describePreparation, PREPARING } from './preparation.ts';
import { includesStage, stagesOf, unsavedOplogWarning } from './procedures.ts';
import { STAGES } from './stages.ts';
import { keptFor, withRestore } from './state.ts';
import { newRestore } from './steps.ts';
import { reportedConcerns } from './switch.ts';
import type { AcceptedRestore, ActiveRestore, RestoreStage } from './types.ts';

type PreviewStage = Omit<PreviewStep, 'verb' | 'copies' | 'votes'> & {
  readonly verb: RestoreStage | typeof PREPARING;
};

export function previewRestore(
  input: PlannerInput,
  request: StepOf<'beginRestore'>['request'],
  location: string,
): readonly PreviewStage[] {
  const outcome = { state: 'Succeeded', message: '', at: input.now } as const;
  const restore: ActiveRestore = { ...newRestore(request, input.now), location, touched: true, outcome };
  // A successful restore ends the hold before its last stages.
  const after = { ...input, state: withRestore(input.state, { hold: undefined }) };
  const load = stagesOf(restore).filter(
    ({ section, needed }) => section === 'load' && needed(restore, input),
  );
  const done = {
    ...restore,
    blocked: includesStage(load, 'blockWrites'),
    defaultConcerns: reportedConcerns(input),
  };
  const later = stagesOf(done).filter(({ section, needed }) => section !== 'load' && needed(done, after));
  const { source, time, before = 'nothing' } = request;
  const data = source && describeSource(source, time);
  const preparation = {
    verb: PREPARING,
    detail: `${describePreparation(before === 'check')}: ${data}`,
    impact: NO_IMPACT,
  } as const;
  return [
    ...(before === 'nothing' ? [] : [preparation]),
    ...[...load, ...later].map(({ stage }) => ({
      verb: stage,
      detail: ((stage === 'restoreData' || stage === 'loadSnapshot') && data) || STAGES[stage].description,
      impact: STAGES[stage].impact?.(restore) ?? NO_IMPACT,
    })),
  ].map((step, index) => ({
    ...step,
    number: index + 1,
    targets: [input.desired.name],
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
      ? `it cannot be undone${request.notKept === undefined ? '' : `: ${request.notKept}`}`
      : `it can be undone for ${formatDuration(keepForMillis)}${keeps === 'backup' ? ', from a safety backup' : ''}`;
  const reset =
    request.switches &&
    source?.physical === false &&
    !source.snapshot &&
    all.every(({ database }) => database === null)
      ? '; no member reports the default read and write concerns, so they are reset'
      : '';
  const unsaved = unsavedOplogWarning(input, newRestore(request, now));
  return `the contents of ${namespaces.join(', ') || 'all databases'} in ${desired.namespace}/${desired.name}: ${lost}; ${kept}${reset}${unsaved === null ? '' : `; ${unsaved}`}`;
}
