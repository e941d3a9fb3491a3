/**
 * Compacts one member at a time under a maintenance lock, secondaries first. A member keeps serving meanwhile, but it is slower,
 * and a change to the definition of the collection waits, which on a secondary holds up replication.
 */

import { HOUR, MINUTE, type Millis } from '../../../../base/units.ts';
import type { Activity } from '../../core/activity/activity.ts';
import { meetingOf } from '../../core/activity/underWay.ts';
import { electableSecondary, unhealthyPeers } from '../../core/availability/peers.ts';
import { findView } from '../../core/cluster.ts';
import type { Decision, Plan, Wait } from '../../core/decisions.ts';
import { isHealthy, type MemberView, primaryOf, stateOf } from '../../core/interpret.ts';
import { withJobSteps } from '../../core/jobQueue.ts';
import { membersIn } from '../../core/memberIndex.ts';
import { runningWork } from '../../core/operations/running.ts';
import type { Running } from '../../core/operations/types.ts';
import {
  actOn,
  backingOff,
  type Planner,
  type PlannerInput,
  verdict,
  wait,
  waitUntil,
} from '../../core/planner.ts';
import type { DefinitionOf } from '../../core/stepDefinition.ts';
import { activeOverride, closedWindow, closedWindowText, windowAt } from '../../core/windows.ts';
import { stepDownAction } from '../../lifecycle/membership/membership.ts';
import { unhealthyText } from '../rollout/availability.ts';
import { isCancelled, remainingMembers, reportOf } from './operation.ts';

/** After this time, the lock is released, so that other maintenance gets its turn. The next job continues the work. */
export const JOB_LIMIT: Millis = HOUR;

export const planCompaction: Planner = (input) => {
  const operation = runningWork(input.state, 'Compact');
  if (operation === undefined) return null;
  const { job } = operation.work;
  if (job !== undefined) {
    const { isStopping, message = 'starting to compact' } = reportOf(input, job) ?? {};
    const activity = isStopping
      ? 'stopping; before 8.0, MongoDB first finishes the current collection'
      : message;
    return verdict([wait('Compacting', `${job.member} is ${activity}`, job.member)]);
  }
  const remaining = remainingMembers(input, operation);
  const next = remaining.find((view) => stateOf(view) !== 'PRIMARY') ?? remaining[0];
  return next === undefined ? null : verdict([obstacleTo(input, next) ?? begin(input, operation, next)]);
};

/** Why a job may not run on the member now. */
function pauseOf({ all, desired, state, now }: PlannerInput, view: MemberView): Wait | null {
  const { name, replicaSet } = view.member;
  const closed = closedWindow(desired, state, now);
  if (closed !== null)
    return waitUntil(
      'MaintenanceWindow',
      closed.opensAt,
      `${name} is waiting for ${closedWindowText(closed)}`,
      name,
    );
  const members = membersIn(all, replicaSet);
  const unhealthy = unhealthyPeers(view, members);
  return unhealthy.length === 0
    ? null
    : wait(
        'WouldLoseMajority',
        `compaction of ${name} is waiting for ${unhealthyText(unhealthy, members)}`,
        name,
      );
}

/** Why a job may not begin on the member now. */
export function obstacleTo(input: PlannerInput, view: MemberView): Wait | null {
  const { name, replicaSet } = view.member;
  const members = membersIn(input.all, replicaSet);
  const { waitsFor, stoppedBy } = meetingOf(input, 'CompactionJob');
  // `planCompactionStop` holds the job for work that would stop it, so that a preview still shows the steps.
  if (waitsFor && !stoppedBy)
    return wait('OperationInProgress', `compaction is waiting, because ${waitsFor.text}`);
  if (!isHealthy(view, members))
    return wait('WaitingForMembers', `compaction is waiting for ${unhealthyText([view], members)}`, name);
  if (primaryOf(members) === null)
    return wait('WaitingForPrimary', `compaction of ${name} is waiting for a primary`);
  return pauseOf(input, view);
}

function begin(input: PlannerInput, operation: Running<'Compact'>, view: MemberView): Decision {
  const { name, replicaSet } = view.member;
  if (stepsDownFirst(input, operation, view))
    return backingOff(input, 'stepDown', replicaSet) ?? stepDownAction(view.member, 'Compacting');
  const id = `${operation.uid}/${operation.work.endedJobs}`;
  const asSecondary = stateOf(view) !== 'PRIMARY';
  const role = asSecondary ? 'a secondary' : 'the primary';
  const step = { kind: 'compact', member: name, id, until: jobEnd(input), asSecondary } as const;
  return (
    backingOff(input, 'compact', name) ??
    actOn(name, 'Compacting', step, `return the unused space of ${role}`)
  );
}

/** A primary steps down once, and only if its secondaries had something to return. If it is elected again, it is compacted as it is. */
function stepsDownFirst(
  { all, state }: PlannerInput,
  { work, startedAt }: Running<'Compact'>,
  view: MemberView,
): boolean {
  const members = membersIn(all, view.member.replicaSet);
  const { handedOverAt = 0 } = state.replicaSets.find(({ name }) => name === view.member.replicaSet) ?? {};
  const hasWork = work.freedByMember.some(({ name }) => members.some(({ member }) => member.name === name));
  return (
    stateOf(view) === 'PRIMARY' &&
    hasWork &&
    handedOverAt < startedAt &&
    electableSecondary(view, members) !== null
  );
}

/** The limit is rounded, so that a step that waits for its lock stays the same step. */
function jobEnd({ desired, state, now }: PlannerInput): Millis {
  const limit = Math.floor((now + JOB_LIMIT) / MINUTE) * MINUTE;
  const window = windowAt(desired.windows, now);
  const windowEnd = window.kind === 'open' ? window.until : 0;
  return Math.min(limit, Math.max(windowEnd, activeOverride(desired, state, now)?.until ?? 0));
}

function withoutNewJob({ act, waits, ...plan }: Plan, { text }: Activity): Plan {
  const steps = act?.steps.filter(({ kind }) => kind !== 'compact') ?? [];
  return {
    ...plan,
    act: act && steps.length > 0 ? { ...act, steps } : null,
    waits: [wait('OperationInProgress', `compaction is waiting, because ${text}`), ...waits],
  };
}

/** Stops a job that is no longer wanted or safe, or that is in the way of a backup or of another disruption. */
export function planCompactionStop(input: PlannerInput, others: Plan, definitionOf: DefinitionOf): Plan {
  const running = input.all.filter(
    ({ facts }) => facts?.compaction?.state === 'running' && !facts.compaction.isStopping,
  );
  const begins = others.act?.steps.some(({ kind }) => kind === 'compact');
  if (running.length === 0 && !begins) return others;
  const { stoppedBy } = meetingOf(input, 'CompactionJob');
  const plan = begins && stoppedBy ? withoutNewJob(others, stoppedBy) : others;
  const operation = runningWork(input.state, 'Compact');
  const job = operation && !isCancelled(input, operation) ? operation.work.job : undefined;
  const own = job && findView(input, job.member);
  const yields =
    stoppedBy !== undefined ||
    others.act?.steps.some((step) => definitionOf(step).disruptions(step, input).length > 0);
  const wasElected = own && job.asSecondary && stateOf(own) === 'PRIMARY';
  const wanted = own && !wasElected && !yields && pauseOf(input, own) === null ? job.id : undefined;
  const steps = running
    .filter(({ facts }) => facts?.compaction?.id !== wanted)
    .map(({ member }) => ({ kind: 'stopCompaction', member: member.name }) as const);
  return withJobSteps(input, plan, { because: 'Compacting', detail: 'stop the compaction' }, steps);
}
