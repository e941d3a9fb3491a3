/** Plans the steps of the active restore, and decides when a queued one begins. */
import { planPbmGoals } from '../backup/goals.ts';
import { runningBackup } from '../backup/state.ts';
import { viewsOfSet } from '../cluster.ts';
import type { Decision } from '../decisions.ts';
import { isHealthy, primaryOf } from '../interpret.ts';
import { busyText } from '../operations/busy.ts';
import { act, backingOff, blocked, type Planner, type Scene, soon, verdict, wait } from '../planner.ts';
import { planRollout } from '../rollout/rollout.ts';
import { describeSource, UNKNOWN_OUTCOME_FIX } from './checks.ts';
import { queuedRestores } from './progress.ts';
import { openTasks, reportedJob, STAGES, stageObstacle } from './stages.ts';
import { restoreOwnsPbm } from './state.ts';
import type { ActiveRestore, RestoreHold, StageStepKind } from './types.ts';

/** Runs before all planners except deletion. */
export const planActiveRestore: Planner = (scene) => {
  const restore = scene.state.restore?.active;
  if (restore === undefined) {
    const hold = holdOf(scene);
    const fix =
      hold?.reason === 'RestoreOutcomeUnknown'
        ? UNKNOWN_OUTCOME_FIX
        : 'create a new Restore, or delete this database';
    return hold === undefined
      ? null
      : verdict([blocked(hold.reason, 'person', hold.message, fix), ...pbmGoals(scene)], false);
  }
  const detail = `restore ${restore.name}: ${describeProgress(scene, restore)}`;
  const kind = restore.stage as StageStepKind;
  const steps = openTasks(scene, restore).flatMap(({ target, via }) =>
    via === null || backingOff(scene, kind, target) !== null
      ? []
      : { kind, restore: restore.uid, target, via: via.member.name },
  );
  const retries = scene.state.retries.filter((r) => r.action === kind && r.nextTryAt > scene.now);
  const until = Math.min(soon(scene), ...retries.map((r) => r.nextTryAt));
  const own = steps.length > 0 ? act('Restoring', steps, detail) : wait('RestoreInProgress', until, detail);
  return verdict([own, ...pbmGoals(scene)], restore.exclusive);
};

const pbmGoals = (scene: Scene): readonly Decision[] =>
  restoreOwnsPbm(scene.state) ? (planPbmGoals(scene)?.decisions ?? []) : [];

export function describeProgress(scene: Scene, restore: ActiveRestore): string {
  const detail = reportedJob(scene, restore)?.message ?? stageObstacle(scene, restore);
  return `${STAGES[restore.stage].description}${detail ? ` (${detail})` : ''}`;
}

/** Why the data cannot be trusted. A clone whose Restore was deleted does not get another one. */
export function holdOf(scene: Pick<Scene, 'state' | 'observed'>): RestoreHold | undefined {
  const { hold, initialRestore, active } = scene.state.restore ?? {};
  if (
    hold !== undefined ||
    initialRestore !== 'queued' ||
    active !== undefined ||
    queuedRestores(scene).length > 0
  )
    return hold;
  return {
    reason: 'RestoreFailed',
    message: 'the Restore of spec.dataSource was deleted before it ran',
    namespaces: [],
  };
}

/** Runs after the planners whose work a restore waits for, and never blocks them. */
export const planQueuedRestore: Planner = (scene) => {
  const { state } = scene;
  if (state.restore?.initialRestore === 'pending') {
    if (state.phase !== 'running') return null;
    const queue = act('Restoring', [{ kind: 'queueClone' }], 'restore spec.dataSource');
    return verdict([backingOff(scene, 'queueClone', 'cluster') ?? queue], false);
  }
  const [request] = queuedRestores(scene);
  if (request === undefined || 'unavailable' in request.source) return null;
  const obstacle = restoreObstacle(scene);
  if (obstacle !== null)
    return verdict([wait('RestoreQueued', soon(scene), `restore ${request.name} waits: ${obstacle}`)], false);
  const begin = act(
    'Restoring',
    [{ kind: 'beginRestore', request: { ...request, source: request.source } }],
    `restore ${describeSource(request.source, request.time)}`,
  );
  return verdict([backingOff(scene, 'beginRestore', 'cluster') ?? begin], false);
};

/** Why no restore can begin now, apart from maintenance locks. */
export function restoreObstacle(scene: Scene): string | null {
  const { state, desired, all } = scene;
  if (desired.paused) return 'the database is paused';
  if (desired.suspend) return `the database is suspended; run belay resume ${desired.name}`;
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
      primaryOf(viewsOfSet(scene, name)) === null || (role === 'shardServer' && !registered),
  );
  if (set !== undefined) return `replica set ${set.name} is not ready`;
  return planRollout(scene)?.decisions.some(isMoving) ? 'a rolling restart is in progress' : null;
}

/** A rollout that waits for a maintenance window or for a user does not hold up a restore. */
const isMoving = (decision: Decision): boolean =>
  decision.kind === 'act' || (decision.kind === 'wait' && decision.on === 'ClientsLookAgain');
