/** Plans the steps of the active restore, and decides when a queued one begins. */

import { belay } from '../../../base/commandLine.ts';
import { manual } from '../../../model/remedy.ts';
import { planPbmGoals } from '../backup/goals.ts';
import { runningBackup } from '../backup/state.ts';
import { viewsOfSet } from '../cluster.ts';
import type { Decision } from '../decisions.ts';
import { isHealthy, primaryOf } from '../interpret.ts';
import { busyText } from '../operations/busy.ts';
import {
  act,
  backingOff,
  blocked,
  type Planner,
  type PlannerInput,
  recoverData,
  soon,
  verdict,
  wait,
} from '../planner.ts';
import { planRollout } from '../rollout/rollout.ts';
import { describeSource, UNKNOWN_OUTCOME_FIX } from './checks.ts';
import { queuedRestores } from './progress.ts';
import { openTasks, reportedJob, STAGES, stageObstacle } from './stages.ts';
import { restoreOwnsPbm } from './state.ts';
import type { ActiveRestore, RestoreHold, StageStepKind } from './types.ts';

/** Runs before all planners except deletion. */
export const planActiveRestore: Planner = (input) => {
  const restore = input.state.restore?.active;
  if (restore === undefined) {
    const hold = holdOf(input);
    const fix = hold?.reason === 'RestoreOutcomeUnknown' ? manual(UNKNOWN_OUTCOME_FIX) : recoverData();
    return hold === undefined
      ? null
      : verdict([blocked(hold.reason, 'person', hold.message, fix), ...pbmGoals(input)], false);
  }
  const detail = `restore ${restore.name}: ${describeProgress(input, restore)}`;
  const kind = restore.stage as StageStepKind;
  const steps = openTasks(input, restore).flatMap(({ target, via }) =>
    via === null || backingOff(input, kind, target) !== null
      ? []
      : { kind, restore: restore.uid, target, via: via.member.name },
  );
  const retries = input.state.retries.filter((r) => r.action === kind && r.nextTryAt > input.now);
  const until = Math.min(soon(input), ...retries.map((r) => r.nextTryAt));
  const own = steps.length > 0 ? act('Restoring', steps, detail) : wait('RestoreInProgress', until, detail);
  return verdict([own, ...pbmGoals(input)], restore.exclusive);
};

const pbmGoals = (input: PlannerInput): readonly Decision[] =>
  restoreOwnsPbm(input.state) ? (planPbmGoals(input)?.decisions ?? []) : [];

export function describeProgress(input: PlannerInput, restore: ActiveRestore): string {
  const detail = reportedJob(input, restore)?.message ?? stageObstacle(input, restore);
  return `${STAGES[restore.stage].description}${detail ? ` (${detail})` : ''}`;
}

/** Why the data cannot be trusted. A clone whose Restore was deleted does not get another one. */
export function holdOf(input: Pick<PlannerInput, 'state' | 'observed'>): RestoreHold | undefined {
  const { hold, initialRestore, active } = input.state.restore ?? {};
  if (
    hold !== undefined ||
    initialRestore !== 'queued' ||
    active !== undefined ||
    queuedRestores(input).length > 0
  )
    return hold;
  return {
    reason: 'RestoreFailed',
    message: 'the Restore of spec.dataSource was deleted before it ran',
    namespaces: [],
  };
}

/** Runs after the planners whose work a restore waits for, and never blocks them. */
export const planQueuedRestore: Planner = (input) => {
  const { state } = input;
  if (state.restore?.initialRestore === 'pending') {
    if (state.phase !== 'running') return null;
    const queue = act('Restoring', [{ kind: 'queueClone' }], 'restore spec.dataSource');
    return verdict([backingOff(input, 'queueClone', 'cluster') ?? queue], false);
  }
  const [request] = queuedRestores(input);
  if (request === undefined || 'unavailable' in request.source) return null;
  const obstacle = restoreObstacle(input);
  if (obstacle !== null)
    return verdict([wait('RestoreQueued', soon(input), `restore ${request.name} waits: ${obstacle}`)], false);
  const begin = act(
    'Restoring',
    [{ kind: 'beginRestore', request: { ...request, source: request.source } }],
    `restore ${describeSource(request.source, request.time)}`,
  );
  return verdict([backingOff(input, 'beginRestore', 'cluster') ?? begin], false);
};

/** Why no restore can begin now, apart from maintenance locks. */
export function restoreObstacle(input: PlannerInput): string | null {
  const { state, desired, all } = input;
  if (desired.paused) return 'the database is paused';
  if (desired.suspend)
    return `the database is suspended; run ${belay(desired.namespace, 'resume', desired.name)}`;
  if (state.restore?.active !== undefined) return `restore ${state.restore.active.name} is running`;
  if (state.operation !== null) return `operation ${state.operation.name} is running`;
  const backup = runningBackup(state);
  if (backup !== null) return `backup ${backup} is running`;
  const busy = state.members.find(({ stage }) => stage !== 'active');
  if (busy !== undefined) return busyText(busy);
  const pending = state.pending.find((p) => state.members.some(({ name }) => name === p.member));
  if (pending !== undefined) return `${pending.action} of ${pending.member} is running`;
  const unhealthy = all.find((view) => !isHealthy(view, all));
  if (unhealthy !== undefined) return `${unhealthy.member.name} is not healthy; repair or replace it`;
  const set = state.replicaSets.find(
    ({ name, role, registered }) =>
      primaryOf(viewsOfSet(input, name)) === null || (role === 'shardServer' && !registered),
  );
  if (set !== undefined) return `replica set ${set.name} is not ready`;
  return planRollout(input)?.decisions.some(isMoving) ? 'a rolling restart is in progress' : null;
}

/** A rollout that waits for a maintenance window or for a user does not hold up a restore. */
const isMoving = (decision: Decision): boolean =>
  decision.kind === 'act' || (decision.kind === 'wait' && decision.on === 'ClientsLookAgain');
