/** The phase in the persisted state. */

import { isOnConnectedHost } from './damage.ts';
import type { PlannerInput } from './planner.ts';
import type { MemberState, State } from './types.ts';

export function updatePhase({ state, desired, observed }: PlannerInput): State {
  const running =
    state.replicaSets.every((r) => r.stage === 'ready' && (r.role !== 'shardServer' || r.registered)) &&
    state.members.every((m) => m.stage === 'active');
  const atRest = (m: MemberState): boolean => m.stage === 'planned' || m.stage === 'removing';
  // Reachable runtimes of replaced members are stopped too.
  const left = (state.retired ?? []).some((m) => m.serviceId !== null && isOnConnectedHost(observed, m));
  const gone =
    state.members.every((m) => m.serviceId === null && atRest(m)) && state.pending.length === 0 && !left;
  const suspended = desired.suspend && gone;
  const phase =
    desired.deleting !== null
      ? 'deleting'
      : suspended
        ? 'suspended'
        : running
          ? 'running'
          : state.phase === 'deleting'
            ? 'creating'
            : state.phase;
  const settledPhase = phase === 'suspended' && !desired.suspend ? 'creating' : phase;
  return settledPhase === state.phase && suspended === state.suspended
    ? state
    : { ...state, phase: settledPhase, suspended };
}
