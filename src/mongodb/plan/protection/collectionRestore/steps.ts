/** Starts the job of the active collection restore, and removes all others. Both run beside other work. */
import { withAttempt } from '../../core/agentJob.ts';
import type { Plan } from '../../core/decisions.ts';
import { refuse } from '../../core/guard.ts';
import { removalStep, withJobSteps } from '../../core/jobQueue.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { MEMBER_JOB, type StepTable } from '../../core/stepDefinition.ts';
import type { State } from '../../core/types.ts';
import { hasPrimaries } from '../restore/members.ts';
import { requestIdOf } from './checks.ts';
import { jobOf } from './progress.ts';
import type { CollectionRestoreStep } from './types.ts';

function isWanted({ collectionRestore }: State, member: string, requestId: string): boolean {
  const active = collectionRestore?.active;
  return active?.member === member && requestIdOf(active.uid) === requestId;
}

function stepsOf(input: PlannerInput): readonly CollectionRestoreStep[] {
  const { state, observed, all } = input;
  const active = state.collectionRestore?.active;
  const request = observed.collectionRestores?.find(({ uid }) => uid === active?.uid);
  return all.flatMap((view): readonly CollectionRestoreStep[] => {
    const { name: member } = view.member;
    const stale = view.facts?.recoveries?.find(
      ({ kind, requestId }) => kind === 'collection' && !isWanted(state, member, requestId),
    );
    const starts = request && active?.member === member && jobOf(input, active, view).kind === 'due';
    if (starts && hasPrimaries(input)) return [{ kind: 'restoreCollection', member, request }];
    return stale ? [{ kind: 'removeCollectionJob', member, requestId: stale.requestId }] : [];
  });
}

export const planCollectionRestores = (input: PlannerInput, plan: Plan): Plan =>
  withJobSteps(input, plan, { because: 'Restoring', detail: 'restore a collection' }, stepsOf(input));

export const COLLECTION_RESTORE_STEPS: StepTable<CollectionRestoreStep> = {
  restoreCollection: {
    ...MEMBER_JOB,
    guard: ({ member, request }, { state }) =>
      isWanted(state, member, requestIdOf(request.uid)) ? null : refuse('Stale', 'the restore has moved on'),
    onIntent: (state, _, { now }) => {
      const { active, ended = [] } = state.collectionRestore ?? {};
      if (active === undefined) return state;
      return { ...state, collectionRestore: { ended, active: withAttempt(active, now) } };
    },
  },
  removeCollectionJob: removalStep(isWanted),
};
