/** Begins the next rehearsal, follows its job and records the result. The steps that start its job, remove all others
 * and restore the profilers run beside other work. */

import { equalValues } from '../../../../base/equal.ts';
import { formatCount, formatDuration, HOUR, MINUTE, type Millis } from '../../../../base/units.ts';
import type { RecoveryReport } from '../../../../protocol/recovery.ts';
import { type JobState, jobState, recoveryOf, withAttempt } from '../../core/agentJob.ts';
import type { Plan } from '../../core/decisions.ts';
import { refuse } from '../../core/guard.ts';
import type { MemberView } from '../../core/interpret.ts';
import { advanceQueue, removalStep, withJobSteps } from '../../core/jobQueue.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { retryOf } from '../../core/state.ts';
import { MEMBER_JOB, type StepTable } from '../../core/stepDefinition.ts';
import type { State } from '../../core/types.ts';
import { memoryRemedy } from '../restore/snapshots/jobMemory.ts';
import { interruption, runningVersions, setUp, snapshotNamed } from './checks.ts';
import type { ActiveRehearsal, RehearsalOutcome, RehearsalRequest, RehearsalStep } from './types.ts';

const SILENCE_LIMIT: Millis = MINUTE;
const WAIT_LIMIT: Millis = HOUR;

export const requestIdOf = (uid: string): string => `rehearsal-${uid}`;

export const viewOf = ({ all }: PlannerInput, { setup }: ActiveRehearsal): MemberView | undefined =>
  all.find(({ member }) => member.name === setup.member);

function jobOf(
  { state, now }: PlannerInput,
  active: ActiveRehearsal,
  view: MemberView,
): JobState<RecoveryReport> {
  const report = recoveryOf(view, requestIdOf(active.uid));
  // Another attempt would sample for longer than the user has allowed.
  if (report?.state === 'failed') return { kind: 'failed', fault: 'member', reason: report.message };
  const retry = retryOf(state, 'startRehearsal', view.member.name);
  return jobState(active, { connected: view.facts !== null, report, retry }, now, SILENCE_LIMIT);
}

const failed = (message: string): RehearsalOutcome => ({ state: 'Failed', message });
const CANCELLED: RehearsalOutcome = { state: 'Cancelled', message: 'cancelled on request' };

function outcomeOf({ rehearsal: result, warnings = [] }: RecoveryReport): RehearsalOutcome {
  if (result === undefined) return failed('the agent reported no result');
  const { verdict, message, sampling } = result.report;
  const all = [...sampling.warnings, ...warnings];
  const isLimited = verdict === 'NoChange' && all.length > 0;
  return {
    state: verdict === 'Failed' ? 'Failed' : 'Succeeded',
    message: isLimited ? `${message}; limited by ${formatCount(all.length, 'warning')}` : message,
    result,
    warnings: all,
  };
}

function follow(
  input: PlannerInput,
  request: RehearsalRequest,
  active: ActiveRehearsal,
): ActiveRehearsal | RehearsalOutcome {
  const { member, backup, fromVersion, fromFCV } = active.setup;
  const view = viewOf(input, active);
  const job = view && jobOf(input, active, view);
  if (job?.kind === 'succeeded') return outcomeOf(job.report);
  // A paused database gets no step that would stop the job.
  if (request.cancelRequested && !input.desired.paused) return CANCELLED;
  const reason = interruption(input);
  if (reason !== null) return failed(`stopped because ${reason}`);
  if (!equalValues(runningVersions(input), { fromVersion, fromFCV }))
    return failed("stopped because the database's version or FCV is being changed");
  if (view === undefined || job === undefined) return failed(`${member} was removed`);
  if (job.kind === 'silent')
    return job.overdue
      ? failed(`the agent of ${member} has not been connected for ${formatDuration(SILENCE_LIMIT)}`)
      : { ...active, silentSince: job.since };
  if (job.kind === 'failed') {
    const remedy = recoveryOf(view, requestIdOf(active.uid))?.outOfMemory
      ? `; ${memoryRemedy(input, view)}`
      : '';
    return failed(`${member}: ${job.reason}${remedy}`);
  }
  if (job.kind === 'due' && snapshotNamed(input, backup) === null)
    return failed(`snapshot ${backup} is no longer available`);
  const { silentSince: _, ...running } = active;
  return running;
}

function begin(input: PlannerInput, request: RehearsalRequest): ActiveRehearsal | RehearsalOutcome | null {
  if (request.cancelRequested) return CANCELLED;
  const setup = setUp(input, request);
  const expired = input.now - request.createdAt > WAIT_LIMIT;
  if (!setup.ok && setup.error.field !== undefined) return failed(setup.error.message);
  if (expired)
    return failed(
      `it could not start within ${formatDuration(WAIT_LIMIT)}${setup.ok ? '' : `: ${setup.error.message}`}`,
    );
  return setup.ok ? { uid: request.uid, startedAt: input.now, setup: setup.value, attempts: 0 } : null;
}

export function trackRehearsals(input: PlannerInput): State {
  const { state: before, observed } = input;
  const requests = observed.rehearsals ?? [];
  if (requests.length === 0 && before.rehearsal === undefined) return before;
  const { active, sampled: names = [] } = before.rehearsal ?? {};
  const sampled = names.filter((name) => before.members.some((member) => member.name === name));
  const queue = advanceQueue<RehearsalRequest, ActiveRehearsal, RehearsalOutcome>(
    before.rehearsal,
    requests,
    {
      inputWith: (each) => ({ ...input, state: { ...before, rehearsal: { ...each, sampled } } }),
      begin,
      follow,
      kept: ({ startedAt, setup }) => ({ startedAt, setup }),
    },
  );
  const current = { ...queue, sampled };
  const isNeeded = requests.length + current.sampled.length > 0;
  if (isNeeded && equalValues(current, before.rehearsal)) return before;
  const { rehearsal: _, ...state } = before;
  const retries = state.retries.filter(({ action, member }) =>
    action === 'startRehearsal'
      ? current.active?.uid === active?.uid
      : action !== 'endSampling' || current.sampled.includes(member),
  );
  return { ...state, retries, ...(isNeeded && { rehearsal: current }) };
}

function isWanted({ rehearsal }: State, member: string, requestId: string): boolean {
  const active = rehearsal?.active;
  return active?.setup.member === member && requestIdOf(active.uid) === requestId;
}

function stepOf(input: PlannerInput, view: MemberView): RehearsalStep | null {
  const { active, sampled = [] } = input.state.rehearsal ?? {};
  const { name: member } = view.member;
  const stale = view.facts?.recoveries?.find(
    ({ kind, requestId }) => kind === 'rehearsal' && !isWanted(input.state, member, requestId),
  );
  if (stale !== undefined) return { kind: 'removeRehearsalJob', member, requestId: stale.requestId };
  // The job restores the profilers too, unless its host is lost.
  if (active === undefined)
    return sampled.includes(member) && view.database !== null ? { kind: 'endSampling', member } : null;
  if (active.setup.member !== member || jobOf(input, active, view).kind !== 'due') return null;
  const source = snapshotNamed(input, active.setup.backup);
  return source && { kind: 'startRehearsal', member, uid: active.uid, source };
}

export const planRehearsals = (input: PlannerInput, plan: Plan): Plan =>
  withJobSteps(
    input,
    plan,
    { because: 'Rehearsing', detail: 'rehearse a change' },
    input.all.flatMap((view) => stepOf(input, view) ?? []),
  );

export const REHEARSAL_STEPS: StepTable<RehearsalStep> = {
  startRehearsal: {
    ...MEMBER_JOB,
    guard: ({ member, uid }, { state }) =>
      isWanted(state, member, requestIdOf(uid)) ? null : refuse('Stale', 'the rehearsal has ended'),
    onIntent: (state, _, { now }) => {
      const { rehearsal, members } = state;
      if (rehearsal?.active === undefined) return state;
      const sampled = members.map(({ name }) => name);
      return { ...state, rehearsal: { ...rehearsal, sampled, active: withAttempt(rehearsal.active, now) } };
    },
  },
  removeRehearsalJob: removalStep(isWanted),
  endSampling: {
    ...MEMBER_JOB,
    guard: (_, { state }) => (state.rehearsal?.active ? refuse('Stale', 'a rehearsal is running') : null),
    onSuccess: (state, { member }) => {
      const { rehearsal } = state;
      if (rehearsal === undefined) return state;
      return {
        ...state,
        rehearsal: { ...rehearsal, sampled: rehearsal.sampled.filter((name) => name !== member) },
      };
    },
  },
};
