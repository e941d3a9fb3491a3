/** Starts the job of the active collection restore, and removes all others. Both run beside other work. */
import { withAttempt } from '../../core/agentJob.ts';
import type { BackupPlan, Plan, Reason } from '../../core/decisions.ts';
import { refuse } from '../../core/guard.ts';
import { backingOff, type PlannerInput } from '../../core/planner.ts';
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

/** Adds steps for the jobs of agents beside the plan's own. */
export function withJobSteps(
  input: PlannerInput,
  plan: Plan,
  why: { readonly because: Reason; readonly detail: string },
  wanted: readonly Extract<BackupPlan['steps'][number], { readonly member: string }>[],
): Plan {
  if (input.desired.paused || input.desired.deleting !== null) return plan;
  const steps = wanted.filter(({ kind, member }) => backingOff(input, kind, member) === null);
  if (steps.length === 0) return plan;
  const action = plan.act ?? { kind: 'act', ...why, steps: [] };
  // Like the steps of backups, they leave the database Ready.
  const backup = { busy: null, ...plan.backup, steps: [...(plan.backup?.steps ?? []), ...steps] };
  return { ...plan, act: { ...action, steps: [...action.steps, ...steps] }, backup, converged: false };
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
  removeCollectionJob: {
    ...MEMBER_JOB,
    guard: ({ member, requestId }, { state }) =>
      isWanted(state, member, requestId) ? refuse('Stale', 'the job is needed') : null,
  },
};
