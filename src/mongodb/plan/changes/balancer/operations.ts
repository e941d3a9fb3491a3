import { unsettled } from '../../core/operations/busy.ts';
import type { OperationRule } from '../../core/operations/rule.ts';

/** StartBalancer and StopBalancer. The setting persists: later rollouts restore it. */
const balancer = (enabled: boolean): OperationRule => ({
  refuse: ({ desired }) => (desired.sharded === null ? 'only a sharded cluster has a balancer' : null),
  // The rollout will restore the earlier setting, which would undo this change.
  waitFor: (input) =>
    input.state.balancer === null ? unsettled(input) : 'the balancer is stopped during a rolling change',
  begin: ({ state }) => ({
    begun: { members: [], work: { kind: 'SwitchBalancer', enabled, told: false } },
    state,
  }),
  progress: (_, { work }) => {
    // An observation may be stale, so only the command's reply counts.
    const over = work.kind === 'SwitchBalancer' && work.told;
    const message = enabled ? 'the balancer is enabled' : 'the balancer is stopped';
    return { completed: [], ended: over ? { state: 'Succeeded', message } : null };
  },
});

export const START_BALANCER = balancer(true);
export const STOP_BALANCER = balancer(false);
