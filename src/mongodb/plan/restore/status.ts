/** The status of a Restore, and how restores show in the status of their database. */
import type { Restore } from '../../../model/kinds/backup.ts';
import type { Phase } from '../../../model/meta.ts';
import type { Plan } from '../decisions.ts';
import type { PlannerInput } from '../planner.ts';
import { formatTime } from './checks.ts';
import { describeProgress, holdOf, restoreObstacle } from './planner.ts';
import { CLEANUP_LIMIT, queuedRestores } from './progress.ts';
import { awaitsClone } from './state.ts';
import type { ActiveRestore, EndedRestore } from './types.ts';

type Status = NonNullable<Restore['status']>;

const PHASES = {
  Waiting: 'Pending',
  Running: 'Reconciling',
  Succeeded: 'Ready',
  Failed: 'Failed',
  Unknown: 'Failed',
} as const;

function statusOf(
  state: keyof typeof PHASES,
  message: string,
  { startedAt, pbmName, at }: Partial<EndedRestore>,
): Status {
  return {
    state,
    phase: PHASES[state],
    message,
    conditions: [],
    warnings: [],
    ...(pbmName === undefined ? {} : { pbmName }),
    ...(startedAt === undefined ? {} : { startedAt: formatTime(startedAt) }),
    ...(at === undefined ? {} : { finishedAt: formatTime(at) }),
  };
}

export function restoreStatus(uid: string, input: PlannerInput, plan: Plan): Status {
  const { active, ended = [] } = input.state.restore ?? {};
  const result = ended.find((entry) => entry.uid === uid);
  if (result !== undefined) return statusOf(result.state, result.message, result);
  if (active?.uid === uid) return activeStatus(input, active);
  const [first] = queuedRestores(input);
  const earlier =
    first === undefined || first.uid === uid ? undefined : `restore ${first.name} is ahead in the queue`;
  const lock = plan.waits.find(({ on }) => on === 'MaintenanceGrant')?.detail;
  return statusOf('Waiting', earlier ?? lock ?? restoreObstacle(input) ?? 'about to begin', {});
}

function activeStatus(input: PlannerInput, restore: ActiveRestore): Status {
  const { outcome } = restore;
  if (outcome !== undefined && outcome.state !== 'Succeeded' && input.now - outcome.at >= CLEANUP_LIMIT)
    return statusOf(outcome.state, outcome.message, { ...restore, ...outcome });
  const message = input.desired.paused ? 'the database is paused' : describeProgress(input, restore);
  return { ...statusOf('Running', message, restore), stage: restore.stage };
}

/** The database's phase if a restore determines it. Members are expected to be unhealthy during one. */
export function restorePhase(input: Pick<PlannerInput, 'state' | 'observed'>): Phase | null {
  const active = input.state.restore?.active;
  const hold = holdOf(input);
  const onTrack = active !== undefined && (active.outcome?.state ?? 'Succeeded') === 'Succeeded';
  if (hold === undefined || onTrack) return active === undefined ? null : 'Reconciling';
  return hold.reason === 'RestoreFailed' && awaitsClone(input.state) ? 'Failed' : 'Degraded';
}
