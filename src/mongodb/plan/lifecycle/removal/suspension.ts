import { ended, type OperationRule, type Progress, RUNNING } from '../../core/operations/rule.ts';
import type { Running } from '../../core/operations/types.ts';
import { act, type Planner, type PlannerInput, verdict } from '../../core/planner.ts';
import { hasResumed } from '../../core/resume.ts';
import type { State } from '../../core/types.ts';

/**
 * Suspend and Resume set `spec.suspend` and end when the cluster matches it. A later change of that field takes
 * precedence.
 */
const rule = (suspend: boolean): OperationRule<'Suspend' | 'Resume', 'Suspension'> => ({
  reached: ({ state, desired }) => {
    if (desired.suspend !== suspend) return null;
    if (suspend) return state.suspended ? 'the cluster is already suspended' : null;
    const isResuming = state.suspended || state.phase === 'suspended' || state.resumingSince !== undefined;
    return isResuming ? null : 'the cluster is not suspended';
  },
  begin: ({ state, desired }) => ({
    members: state.members.map((m) => m.name),
    work: { kind: 'Suspension', suspend, told: desired.suspend === suspend ? desired.generation : null },
  }),
  progress: (input, operation) => {
    const completed = operation.members.filter((name) => isThere(input.state, suspend, name));
    return { completed, ...endOf(input, operation) };
  },
  cancel: ({ state }, { work }) =>
    work.told === null
      ? state
      : `spec.suspend is already ${suspend}; use ${suspend ? 'belay resume' : 'belay suspend'} to revert it`,
});

export const SUSPEND = rule(true);
export const RESUME = rule(false);

/** A removed member counts as done. */
function isThere(state: State, suspend: boolean, name: string): boolean {
  const member = state.members.find((m) => m.name === name);
  if (member === undefined) return true;
  return suspend ? member.serviceId === null : member.stage === 'active';
}

function endOf({ state, desired, all }: PlannerInput, { work }: Running<'Suspension'>): Progress {
  if (work.told === null) return RUNNING;
  if (desired.suspend !== work.suspend) {
    // Only a newer generation is a conflict; an older one is a stale read.
    if (desired.generation <= work.told) return RUNNING;
    return ended('Failed', `spec.suspend was changed to ${desired.suspend} during the operation`);
  }
  if (work.suspend)
    return state.suspended ? ended('Succeeded', 'suspended; data and credentials are kept') : RUNNING;
  if (state.phase !== 'running' || state.resumingSince !== undefined) return RUNNING;
  const late = all.filter((view) => !hasResumed(view, all)).map(({ member }) => member.name);
  return ended('Succeeded', late.length === 0 ? 'resumed' : `resumed; not healthy yet: ${late.join(', ')}`);
}

/** Sets `spec.suspend` for the running operation. */
export const planSuspension: Planner = ({ state, desired }) => {
  const work = state.operation?.work;
  if (work?.kind !== 'Suspension' || work.told !== null || desired.deleting !== null) return null;
  const { suspend } = work;
  const text = suspend
    ? 'all members stop; data and credentials are kept'
    : 'members restart with their existing volumes';
  const step = { kind: 'setSuspend', suspend } as const;
  return verdict(
    [act(suspend ? 'Suspending' : 'Resuming', [step], `set spec.suspend: ${suspend}; ${text}`)],
    true,
  );
};
