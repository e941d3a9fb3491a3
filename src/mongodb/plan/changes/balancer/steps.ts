/** The steps that stop and start the balancer. */

import type { Millis } from '../../../../base/units.ts';
import type { StepOf, StepResult } from '../../core/decisions.ts';
import { guardRouter } from '../../core/guard.ts';
import type { Model } from '../../core/prediction/model.ts';
import {
  CONFLICTS_WITH_BACKUPS,
  type Description,
  NO_IMPACT,
  ONLINE_STEP,
  type StepDefinition,
  type StepTable,
  withWork,
} from '../../core/stepDefinition.ts';
import type { SavedBalancer } from '../../core/types.ts';
import { updateRouters } from '../../lifecycle/sharding/sharding.ts';
import { ROLLOUT_STEPS } from '../rollout/steps.ts';
import type { BalancerStep } from './types.ts';

const BALANCER = {
  ...ONLINE_STEP,
  target: (): string => 'balancer',
  guard: guardRouter,
  conflicts: CONFLICTS_WITH_BACKUPS,
  describe: (): Description => ({ ...NO_IMPACT, label: 'cluster' }),
  // An unanswered start must not be resumed after a stop, or the reverse.
  attemptGroup: 'balancer',
};

export const BALANCER_STEPS: StepTable<BalancerStep> = {
  stopBalancer: {
    ...BALANCER,
    // Keep the balancer running until the next step has its lock.
    disruptions: ({ before }, cluster) =>
      before === undefined
        ? []
        : (ROLLOUT_STEPS[before.kind] as StepDefinition<typeof before>).disruptions(before, cluster),
    onIntent: (state, step) => ({ ...state, balancer: stopSent(state.balancer, step) }),
    onSuccess: (state, _, result, { now }) =>
      state.balancer === null ? state : { ...state, balancer: stopConfirmed(state.balancer, result, now) },
    predict: (model) => predictBalancer(model, false),
    // A user may have started the balancer since the unanswered stop.
    neverResumed: true,
  },
  startBalancer: {
    ...BALANCER,
    onIntent: (state) =>
      state.balancer === null
        ? state
        : { ...state, balancer: { ...state.balancer, confirmed: false, again: true, waking: true } },
    onSuccess: (state, { enable, autoMerge = true }, _, { now }) => ({
      ...state,
      balancer: null,
      ...(enable ? { balancerSet: { on: true, at: now, autoMerge } } : {}),
    }),
    predict: (model, step) => predictBalancer(model, step.enable),
  },
  switchBalancer: {
    ...BALANCER,
    onSuccess: (state, { enabled }, _, { now }) => ({
      ...withWork(state, 'SwitchBalancer', () => ({ told: true })),
      balancerSet: { on: enabled, at: now, autoMerge: enabled },
    }),
    predict: (model, step) => predictBalancer(model, step.enabled),
  },
};

/** Records the settings to restore, so that they survive a crash. */
function stopSent(
  earlier: SavedBalancer | null,
  { wasEnabled, autoMerge }: StepOf<'stopBalancer'>,
): SavedBalancer {
  const stop = { wasEnabled, confirmed: false, ...(autoMerge === undefined ? {} : { autoMerge }) };
  if (earlier === null) return stop;
  // If a user started the balancer after a confirmed stop, the user's settings are the ones to restore.
  return { ...(earlier.confirmed ? stop : earlier), again: true };
}

/** The reply reports the previous settings more reliably than the last observation did. */
function stopConfirmed({ waking, ...stop }: SavedBalancer, result: StepResult, now: Millis): SavedBalancer {
  const confirmed = { ...stop, confirmed: true, at: now };
  // Ignore a setting that Belay's own earlier stop or start may have caused.
  if (stop.again && (result.balancerWas !== true || (waking && stop.wasEnabled))) return confirmed;
  const { balancerWas: wasEnabled = stop.wasEnabled, autoMergeWas: autoMerge = stop.autoMerge } = result;
  return { ...confirmed, wasEnabled, ...(autoMerge === undefined ? {} : { autoMerge }) };
}

const predictBalancer = (model: Model, enabled: boolean): Model =>
  updateRouters(model, () => ({ balancer: enabled ? 'full' : 'off' }));
