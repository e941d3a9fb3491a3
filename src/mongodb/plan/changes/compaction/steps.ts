import { MINUTE } from '../../../../base/units.ts';
import { findView } from '../../core/cluster.ts';
import type { StepOf } from '../../core/decisions.ts';
import { guardMemberIdle, refuse } from '../../core/guard.ts';
import { runningWork } from '../../core/operations/running.ts';
import { type Model, modelFacts, withFacts } from '../../core/prediction/model.ts';
import { MEMBER_JOB, NO_CONFLICTS, type StepTable, strongLock, withWork } from '../../core/stepDefinition.ts';
import type { State } from '../../core/types.ts';
import { guardUnlocked } from '../rollout/fsyncLock.ts';
import { JOB_LIMIT, obstacleTo } from './planner.ts';
import type { CompactionStep } from './types.ts';

const withoutJob = (state: State): State => withWork(state, 'Compact', () => ({ job: undefined }));

export const COMPACTION_STEPS: StepTable<CompactionStep> = {
  compact: {
    ...MEMBER_JOB,
    guard: (step, input) => {
      const view = findView(input, step.member);
      if (view === undefined || runningWork(input.state, 'Compact') === undefined)
        return refuse('Stale', 'no operation requires this step any longer');
      const obstacle = obstacleTo(input, view);
      if (obstacle !== null) return refuse('MemberNotReady', obstacle.detail);
      return guardUnlocked(step, input) ?? guardMemberIdle(step, input);
    },
    conflicts: {
      ...NO_CONFLICTS,
      locksHeld: (state) => [runningWork(state, 'Compact')?.work.job?.member ?? []].flat(),
    },
    disruptions: ({ member }) => [{ ...strongLock(member, 'compaction'), duration: JOB_LIMIT + MINUTE }],
    onIntent: (state, { kind: _, ...job }, { now }) =>
      withWork(state, 'Compact', () => ({ job: { ...job, sentAt: now } })),
    onSuccess: (state, _, { incarnation }) =>
      incarnation === undefined
        ? state
        : withWork(state, 'Compact', ({ job }) => ({ job: job && { ...job, acceptedBy: incarnation } })),
    onCancel: withoutJob,
    onFailure: withoutJob,
    predict: predictCompacted,
    describe: () => ({
      impact:
        'the member keeps serving, but is slower; before MongoDB 8.0, a stop waits for the current collection',
    }),
  },
  stopCompaction: { ...MEMBER_JOB, guard: () => null },
};

/** The plan assumes that there is something to return, so that it shows the step-down. */
function predictCompacted(model: Model, { member, id }: StepOf<'compact'>): Model {
  const facts = modelFacts(model, member);
  const found = runningWork(model.state, 'Compact')?.work.collections ?? [];
  const compaction = {
    id,
    state: 'succeeded',
    message: '',
    found,
    freedBytes: 1,
    largest: [],
    unusedBytes: 0,
  } as const;
  return facts === null ? model : withFacts(model, member, { ...facts, compaction });
}
