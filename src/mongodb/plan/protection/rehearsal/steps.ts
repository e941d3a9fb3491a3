/** Starts the job of the active rehearsal, removes all others, and has the profilers restored. All run beside other work. */
import { supports } from '../../../../protocol/features.ts';
import { withAttempt } from '../../core/agentJob.ts';
import type { Plan } from '../../core/decisions.ts';
import { refuse } from '../../core/guard.ts';
import type { MemberView } from '../../core/interpret.ts';
import { removalStep, withJobSteps } from '../../core/jobQueue.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { MEMBER_JOB, type StepTable } from '../../core/stepDefinition.ts';
import type { State } from '../../core/types.ts';
import { snapshotNamed } from './checks.ts';
import { jobOf, requestIdOf } from './progress.ts';
import type { RehearsalStep } from './types.ts';

function isWanted({ rehearsal }: State, member: string, requestId: string): boolean {
  const active = rehearsal?.active;
  return active?.setup.member === member && requestIdOf(active.uid) === requestId;
}

function stepOf(input: PlannerInput, view: MemberView): RehearsalStep | null {
  const { active, sampled = [] } = input.state.rehearsal ?? {};
  const { name: member } = view.member;
  const stale = view.facts?.recoveries?.find(
    ({ kind, requestId }) => kind === 'rehearsal' && !isWanted(input.state, member, requestId),
  );
  if (stale !== undefined) return { kind: 'removeRehearsalJob', member, requestId: stale.requestId };
  // The job restores the profilers too, unless its host is lost.
  if (active === undefined)
    return sampled.includes(member) && view.database !== null && supports(view.facts, 'rehearsals')
      ? { kind: 'endSampling', member }
      : null;
  if (active.setup.member !== member || jobOf(input, active, view).kind !== 'due') return null;
  const source = snapshotNamed(input, active.setup.backup);
  return source && { kind: 'startRehearsal', member, uid: active.uid, source };
}

export const planRehearsals = (input: PlannerInput, plan: Plan): Plan =>
  withJobSteps(
    input,
    plan,
    { because: 'Rehearsing', detail: 'rehearse a change' },
    input.all.flatMap((view) => stepOf(input, view) ?? []),
  );

export const REHEARSAL_STEPS: StepTable<RehearsalStep> = {
  startRehearsal: {
    ...MEMBER_JOB,
    guard: ({ member, uid }, { state }) =>
      isWanted(state, member, requestIdOf(uid)) ? null : refuse('Stale', 'the rehearsal has ended'),
    onIntent: (state, _, { now }) => {
      const { rehearsal, members } = state;
      if (rehearsal?.active === undefined) return state;
      const sampled = members.map(({ name }) => name);
      return { ...state, rehearsal: { ...rehearsal, sampled, active: withAttempt(rehearsal.active, now) } };
    },
  },
  removeRehearsalJob: removalStep(isWanted),
  endSampling: {
    ...MEMBER_JOB,
    guard: (_, { state }) => (state.rehearsal?.active ? refuse('Stale', 'a rehearsal is running') : null),
    onSuccess: (state, { member }) => {
      const { rehearsal } = state;
      if (rehearsal === undefined) return state;
      return {
        ...state,
        rehearsal: { ...rehearsal, sampled: rehearsal.sampled.filter((name) => name !== member) },
      };
    },
  },
};
