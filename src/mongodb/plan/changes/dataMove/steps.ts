import { guardMemberIdle, refuse } from '../../core/guard.ts';
import { runningWork } from '../../core/operations/running.ts';
import { updateFacts } from '../../core/prediction/model.ts';
import { MEMBER_JOB, type StepTable, withWork } from '../../core/stepDefinition.ts';
import type { State } from '../../core/types.ts';
import type { DataMoveStep } from './types.ts';

const unsent = (state: State): State => withWork(state, 'MoveData', () => ({ sentAt: undefined }));

export const DATA_MOVE_STEPS: StepTable<DataMoveStep> = {
  copyVolume: {
    ...MEMBER_JOB,
    guard: (step, input) =>
      runningWork(input.state, 'MoveData')?.uid === step.id
        ? guardMemberIdle(step, input)
        : refuse('Stale', 'no operation requires this step any longer'),
    onIntent: (state, _, { now }) => withWork(state, 'MoveData', () => ({ sentAt: now })),
    onSuccess: (state, _, { incarnation }) =>
      incarnation === undefined ? state : withWork(state, 'MoveData', () => ({ acceptedBy: incarnation })),
    onCancel: unsent,
    onFailure: unsent,
    predict: (model, { member, id, directory }) =>
      updateFacts(model, member, () => ({
        dataMove: { id, state: 'copied', message: directory, percent: 100 },
      })),
    describe: () => ({
      impact:
        'the member keeps serving; its restart then takes as long as reading the files that have changed meanwhile',
    }),
  },
  discardVolumeCopy: { ...MEMBER_JOB, guard: () => null },
};
