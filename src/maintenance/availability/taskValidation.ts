/** Validates a task before it is evaluated. */
import { SECOND } from '../../base/units.ts';
import { inFlightProblem, LOCK_DURATION } from '../../model/index.ts';
import { BELAY_BEHAVIOUR, type Compat } from './compat.ts';
import { MAX_ACTIONS, MAX_DESCRIPTION_LENGTH, MAX_HOST_LENGTH, MAX_UID_LENGTH } from './limits.ts';
import type { LockManager } from './lockManager.ts';
import { priorityProblem } from './requests.ts';
import { resolve } from './resolve.ts';
import type { FailureCause, TaskOptions, TaskSpec, TaskStatus } from './taskTypes.ts';
import { type Action, INTERNAL_PREFIX } from './types.ts';

/** The first validation error, in YDB's order. */
export function problemOf(
  manager: LockManager,
  spec: TaskSpec,
  options: TaskOptions,
): readonly [TaskStatus, string, FailureCause?] | null {
  if (spec.mode === null) return ['BAD_REQUEST', 'Unknown availability mode'];
  if (spec.mode === 'smart' && options.smart === false)
    return ['BAD_REQUEST', 'Unknown availability mode: smart is disabled'];
  if (spec.owner === '') return ['BAD_REQUEST', 'Missing user in request'];
  if (spec.uid.startsWith(INTERNAL_PREFIX))
    return [
      'BAD_REQUEST',
      `Names that begin with ${INTERNAL_PREFIX} are reserved for the control plane: ${spec.uid}`,
    ];
  if (manager.task(spec.uid) !== undefined)
    return ['BAD_REQUEST', `Maintenance task already exists: ${spec.uid}`, 'AlreadyExists'];
  if (spec.uid.length > MAX_UID_LENGTH)
    return ['BAD_REQUEST', `task_uid is longer than ${MAX_UID_LENGTH} characters`];
  if (spec.description.length > MAX_DESCRIPTION_LENGTH)
    return ['BAD_REQUEST', `description is longer than ${MAX_DESCRIPTION_LENGTH} characters`];
  return groupsProblem(spec, options) ?? capProblem(spec, options) ?? actionsProblem(manager, spec, options);
}

function groupsProblem(spec: TaskSpec, options: TaskOptions): readonly [TaskStatus, string] | null {
  const { groups } = spec;
  if (groups.length === 0 || groups.some((group) => group.length === 0))
    return ['BAD_REQUEST', 'Empty actions'];
  const many = groups.some((group) => group.length > 1);
  if (groups.length > 1 && many)
    return [
      'UNSUPPORTED',
      'A task is either a single composite action group or many groups with one action each',
    ];
  if (many && options.composite === false) return ['UNSUPPORTED', 'Composite action groups are disabled'];
  const count = groups.reduce((sum, group) => sum + group.length, 0);
  return count > MAX_ACTIONS ? ['BAD_REQUEST', `a task can have at most ${MAX_ACTIONS} actions`] : null;
}

/** An atomic group above the in-flight limit could never be granted. YDB ignores the limit for it. */
function capProblem(
  { groups, maxInFlight }: TaskSpec,
  { compat = BELAY_BEHAVIOUR }: TaskOptions,
): readonly [TaskStatus, string] | null {
  if (compat.impossibleStaysPending) return null;
  const sizes = groups.map((group) => group.length);
  const problem = inFlightProblem(maxInFlight, sizes);
  return problem === null ? null : ['BAD_REQUEST', `the limit on actions in flight ${problem}`];
}

function actionsProblem(
  manager: LockManager,
  spec: TaskSpec,
  options: TaskOptions,
): readonly [TaskStatus, string] | null {
  const { compat = BELAY_BEHAVIOUR } = options;
  const wrong = priorityProblem(spec.priority, options.priorities !== false);
  for (const action of spec.groups.flat()) {
    const { scope, type } = action;
    if (type !== 'lock' && scope.kind !== 'node')
      return ['BAD_REQUEST', `Unsupported scope: ${type} applies only to a node`];
    if (scope.kind === 'host' && scope.host.length > MAX_HOST_LENGTH)
      return ['BAD_REQUEST', `host is longer than ${MAX_HOST_LENGTH} characters`];
    const duration = durationProblem(action, compat);
    if (duration !== null) return ['BAD_REQUEST', duration];
  }
  if (wrong !== null) return ['BAD_REQUEST', wrong];
  if (compat.impossibleStaysPending) return null;
  // Reject unknown components now instead of leaving them pending forever.
  for (const action of spec.groups.flat()) {
    const target = resolve(manager.fleet, action);
    if (target.kind === 'none') return ['BAD_REQUEST', target.refusal.message];
  }
  return null;
}

/** Too short a lock would expire before it is used, and too long a one would never expire. */
function durationProblem({ type, duration }: Action, { emptyDurations }: Compat): string | null {
  if (type !== 'lock' || duration === null) return null;
  const { least, most, text } = LOCK_DURATION;
  if ((duration >= least || emptyDurations) && duration <= most) return null;
  return `duration ${text}, not ${duration / SECOND} s`;
}
