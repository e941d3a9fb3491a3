/** Stops the balancer during a rollout, and switches it on request. */

import type { Decision, Step, StepOf } from '../../core/decisions.ts';
import { type MemberView, primaryOf } from '../../core/interpret.ts';
import { BALANCER_PROPAGATION, ROUTER_RETURN } from '../../core/limits.ts';
import { ended, type OperationRule, RUNNING } from '../../core/operations/rule.ts';
import { isRestarting } from '../../core/pendingChange.ts';
import {
  act,
  backingOff,
  type Planner,
  type PlannerInput,
  type Verdict,
  verdict,
  wait,
} from '../../core/planner.ts';
import type { SavedBalancer, State } from '../../core/types.ts';
import { workingRouter } from '../../lifecycle/sharding/routers.ts';
import { isDown, needOf, planRollout } from '../rollout/rollout.ts';
import type { DisruptiveRolloutStep } from '../rollout/types.ts';

/**
 * Stops the balancer before a rollout and restores it afterwards. It keeps running while the rollout is blocked
 * or waits for a maintenance window or a lock.
 */
export const planBalancer: Planner = (input) => {
  if (input.desired.sharded === null) return null;
  const stopped = input.state.balancer;
  const { work, first } = isRolling(input) ? workOf(input) : NO_WORK;
  const begins = first !== undefined;
  const requested = switched(input);
  // The user's request comes first, and holds the rollout.
  if (requested !== null) return verdict(requested, begins);
  if (stopped === null && !begins) return null;
  const router = workingRouter(input.all);
  const mode = router?.database?.router?.balancer ?? null;
  if (router === null || mode === null) {
    const detail = !work
      ? 'the balancer state will be restored when a router reaches the config servers'
      : 'waiting for a router to stop the balancer before changing members';
    return verdict([wait('WaitingForRouter', detail)], begins && !isPresumedStopped(input));
  }
  return work ? keepStopped(input, router, mode, first) : restore(input, router);
};

/** Records since when a user could have started the stopped balancer without any router reporting it. */
export function trackBalancer({ state, all, now }: PlannerInput): State {
  if (state.balancer === null) return state;
  const { unobservedSince, ...balancer } = state.balancer;
  const canRun = primaryOf(all.filter(({ member }) => member.role === 'configServer')) !== null;
  const isUnobserved = canRun && workingRouter(all)?.database?.router?.balancer == null;
  if (isUnobserved === (unobservedSince !== undefined)) return state;
  return { ...state, balancer: isUnobserved ? { ...balancer, unobservedSince: now } : balancer };
}

/** The stop was confirmed, and the routers have had their time to report otherwise. */
function isPresumedStopped({ state, now }: PlannerInput): boolean {
  const { confirmed = false, unobservedSince } = state.balancer ?? {};
  return confirmed && (unobservedSince === undefined || Math.abs(now - unobservedSince) >= ROUTER_RETURN);
}

/** Whether the rollout is active, and its next step if that disrupts a replica set. */
interface Work {
  readonly work: boolean;
  readonly first?: DisruptiveRolloutStep;
}

const NO_WORK: Work = { work: false };

function workOf(input: PlannerInput): Work {
  const decisions = planRollout(input)?.decisions ?? [];
  const steps = decisions.flatMap((d) => (d.kind === 'act' ? d.steps : []));
  const first = steps.find((step) => takesSetDown(input, step));
  if (first !== undefined) return { work: true, first };
  const busy = input.all.some(({ member }) => isRestarting(input.state, member));
  const waits = decisions.some(
    (d) => d.kind === 'wait' && d.on !== 'MaintenanceWindow' && d.on !== 'IndexBuildRunning',
  );
  return { work: busy || waits || steps.length > 0 };
}

function takesSetDown({ all }: PlannerInput, step: Step): step is DisruptiveRolloutStep {
  if (step.kind === 'stepDown') return true;
  if (step.kind !== 'reload' && step.kind !== 'upgrade') return false;
  const view = all.find(({ member }) => member.name === step.member);
  return view?.member.role !== 'router' && (view === undefined || !isDown(view));
}

/** Enables or disables the balancer for an operation. */
function switched(input: PlannerInput): readonly Decision[] | null {
  const work = input.state.operation?.work;
  if (work?.kind !== 'SwitchBalancer' || work.told) return null;
  const router = workingRouter(input.all);
  if (router === null) return [wait('WaitingForRouter', 'waiting for a router to change the balancer state')];
  const step = act(
    'BalancerSwitched',
    [{ kind: 'switchBalancer', via: router.member.name, enabled: work.enabled }],
    `turn the balancer ${work.enabled ? 'on' : 'off'} as requested`,
  );
  return [backingOff(input, 'switchBalancer', 'balancer') ?? step];
}

function keepStopped(
  input: PlannerInput,
  router: MemberView,
  mode: 'full' | 'off',
  before: DisruptiveRolloutStep | undefined,
): ReturnType<Planner> {
  const via = router.member.name;
  const stopped = input.state.balancer;
  if (stopped?.confirmed === true && wasRestarted(input, stopped, mode)) {
    // Starting the balancer also started the AutoMerger; keep its earlier setting.
    const autoMerge = stopped.wasEnabled ? stopped.autoMerge : undefined;
    const text = 'the balancer was started outside Belay; stop it until the rolling change finishes';
    return stop(input, { via, wasEnabled: true, autoMerge, before }, text);
  }
  if (stopped?.confirmed !== true) {
    const set = lastKnown(input);
    const wasEnabled = stopped?.wasEnabled ?? set?.on ?? mode === 'full';
    const autoMerge = set?.autoMerge ?? router.database?.router?.autoMerge;
    const text = wasEnabled
      ? 'stop the balancer during the rolling change'
      : 'the balancer is already stopped';
    return stop(input, { via, wasEnabled, autoMerge, before }, text);
  }
  if (router.database?.router?.balancing !== true) return null;
  return verdict([wait('BalancerFinishing', 'a chunk migration is still in progress')], true);
}

function stop(
  input: PlannerInput,
  fields: Omit<StepOf<'stopBalancer'>, 'kind'>,
  text: string,
): Verdict | null {
  const step = act('BalancerRests', [{ kind: 'stopBalancer', ...fields }], text);
  return verdict([backingOff(input, 'stopBalancer', 'balancer') ?? step], true);
}

/** A user has started the balancer. An observation soon after the stop may predate it. */
const wasRestarted = ({ now }: PlannerInput, { at }: SavedBalancer, mode: 'full' | 'off'): boolean =>
  mode === 'full' && (at === undefined || Math.abs(now - at) >= BALANCER_PROPAGATION);

/** A recent change, which the observation may not show yet. */
function lastKnown({ state, now }: PlannerInput): State['balancerSet'] | null {
  const { balancerSet } = state;
  return balancerSet !== undefined && Math.abs(now - balancerSet.at) < BALANCER_PROPAGATION
    ? balancerSet
    : null;
}

function restore(input: PlannerInput, router: MemberView): ReturnType<Planner> {
  const { wasEnabled: enable = false, autoMerge } = input.state.balancer ?? {};
  // By default the AutoMerger follows the balancer.
  const apart = autoMerge === undefined || autoMerge === enable ? {} : { autoMerge };
  const step = act(
    'BalancerResumes',
    [{ kind: 'startBalancer', via: router.member.name, enable, ...apart }],
    enable ? 'restart the balancer' : 'leave the balancer stopped, as it was before',
  );
  return verdict([backingOff(input, 'startBalancer', 'balancer') ?? step]);
}

/** A mongod has a change pending or in progress. Routers count once the balancer is stopped. */
function isRolling(input: PlannerInput): boolean {
  const stopped = input.state.balancer !== null;
  return input.all.some(({ member }) => {
    if (member.role === 'router' && !stopped) return false;
    return isRestarting(input.state, member) || needOf(input, member) !== null;
  });
}

/** StartBalancer and StopBalancer. The setting persists: later rollouts restore it. */
const balancer = (enabled: boolean): OperationRule<'StartBalancer' | 'StopBalancer', 'SwitchBalancer'> => ({
  refuse: ({ desired }) => (desired.sharded === null ? 'only a sharded cluster has a balancer' : null),
  // The rollout will restore the earlier setting, which would undo this change.
  waitFor: (input) =>
    input.state.balancer === null ? null : 'the balancer is stopped during a rolling change',
  begin: () => ({ work: { kind: 'SwitchBalancer', enabled, told: false } }),
  // An observation may be stale, so only the command's reply counts.
  progress: (_, { work }) =>
    work.told ? ended('Succeeded', `the balancer is ${enabled ? 'enabled' : 'stopped'}`) : RUNNING,
});

export const START_BALANCER = balancer(true);
export const STOP_BALANCER = balancer(false);
