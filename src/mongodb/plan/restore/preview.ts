/** The stages that a restore would go through if it began now and succeeded. */
import type { StepOf } from '../decisions.ts';
import type { PlannerInput } from '../planner.ts';
import type { PreviewStep } from '../preview/preview.ts';
import { NO_IMPACT } from '../stepDefinition.ts';
import { describeSource } from './checks.ts';
import { STAGE_ORDER, STAGES } from './stages.ts';
import { newRestore } from './steps.ts';
import type { ActiveRestore, RestoreStage } from './types.ts';

type PreviewStage = Omit<PreviewStep, 'verb' | 'copies' | 'votes'> & { readonly verb: RestoreStage };

export function previewRestore(
  input: PlannerInput,
  request: StepOf<'beginRestore'>['request'],
  location: string,
): readonly PreviewStage[] {
  const outcome = { state: 'Succeeded', message: '', at: input.now } as const;
  const restore: ActiveRestore = { ...newRestore(request, input.now), location, touched: true, outcome };
  return STAGE_ORDER.filter((stage) => STAGES[stage].needed(restore, input)).map((stage, index) => ({
    number: index + 1,
    verb: stage,
    targets: [input.desired.name],
    detail:
      stage === 'restoreData' ? describeSource(request.source, request.time) : STAGES[stage].description,
    impact: STAGES[stage].impact?.(restore) ?? NO_IMPACT,
    reason: 'Restoring',
  }));
}
