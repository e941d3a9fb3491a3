import type { PlannerInput } from '../core/planner.ts';
import { act, type Planner, verdict } from '../core/planner.ts';
import type { RunningOperation, State } from '../core/types.ts';
import type { OperationRule } from './rule.ts';

/**
 * Suspend and Resume set `spec.suspend` and end when the cluster matches it. A later change of that field takes
 * precedence.
 */
const rule = (suspend: boolean): OperationRule => ({
  refuse: () => null,
  waitFor: () => null,
  begin: ({ state, desired }) => ({
    begun: {
      members: state.members.map((m) => m.name),
      work: { kind: 'Suspension', suspend, told: desired.suspend === suspend ? desired.generation : null },
    },
    state,
  }),
  progress: (input, operation) => {
    const completed = operation.members.filter((name) => isThere(input.state, suspend, name));
    return { completed, ended: endOf(input, operation, suspend) };
  },
  cancel: ({ state }, { work }) =>
    work.kind === 'Suspension' && work.told === null
      ? state
      : `spec.suspend is already ${suspend}; use ${suspend ? 'belay resume' : 'belay suspend'} to revert it`,
  movesMembers: true,
});

export const SUSPEND = rule(true);
export const RESUME = rule(false);

/** A removed member counts as done. */
function isThere(state: State, suspend: boolean, name: string): boolean {
  const member = state.members.find((m) => m.name === name);
  if (member === undefined) return true;
  return suspend ? member.serviceId === null : member.stage === 'active';
}

function endOf({ state, desired }: PlannerInput, { work }: RunningOperation, suspend: boolean) {
  if (work.kind !== 'Suspension' || work.told === null) return null;
  if (desired.suspend !== suspend) {
    // Only a newer generation is a conflict; an older one is a stale read.
    if (desired.generation <= work.told) return null;
    return {
      state: 'Failed' as const,
      message: `spec.suspend was changed to ${desired.suspend} during the operation`,
    };
  }
  if (suspend)
    return state.suspended
      ? { state: 'Succeeded' as const, message: 'suspended; data and credentials are kept' }
      : null;
  const resumed = state.phase === 'running' && state.resumingSince === undefined;
  return resumed ? { state: 'Succeeded' as const, message: 'resumed' } : null;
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
