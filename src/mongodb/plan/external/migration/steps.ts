/** The steps that start, steer and stop the job of a migration. They run beside other work. */

import { equalValues } from '../../../../base/equal.ts';
import type { MigrationReport } from '../../../../protocol/migration.ts';
import { withAttempt } from '../../core/agentJob.ts';
import type { Plan } from '../../core/decisions.ts';
import { refuse } from '../../core/guard.ts';
import { withJobSteps } from '../../core/jobQueue.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { MEMBER_JOB, type StepTable } from '../../core/stepDefinition.ts';
import { assignedJobState, jobReport, wantedControls, wantedJobId } from './job.ts';
import type { MigrationStep } from './types.ts';
import { withMigration } from './update.ts';

function hasOtherControls(input: PlannerInput, report: MigrationReport): boolean {
  const { bytesPerSecond, ignoredWrites, cutover } = wantedControls(input);
  if (report.bytesPerSecond !== bytesPerSecond || !equalValues(report.ignoredWrites, ignoredWrites))
    return true;
  return cutover === undefined ? report.cutover?.ended === false : report.cutover?.id !== cutover.id;
}

function runSteps(input: PlannerInput): readonly MigrationStep[] {
  const { job, failure } = input.state.migration ?? {};
  if (job === undefined || failure?.resumable === false) return [];
  const report = jobReport(input);
  const starts = assignedJobState(input, job).kind === 'due';
  const steers = report?.state === 'running' && hasOtherControls(input, report);
  return starts || steers ? [{ kind: 'runMigration', member: job.member, id: job.id, starts }] : [];
}

const stopSteps = ({ state, all }: PlannerInput): readonly MigrationStep[] =>
  all
    .filter(({ member, facts }) => facts?.migration && member.name !== state.migration?.job?.member)
    .map(({ member }) => ({ kind: 'stopMigration', member: member.name }));

export const planMigrationJob = (input: PlannerInput, plan: Plan): Plan =>
  withJobSteps(input, plan, { because: 'Migrating', detail: 'run spec.migration' }, [
    ...stopSteps(input),
    ...runSteps(input),
  ]);

export const MIGRATION_STEPS: StepTable<MigrationStep> = {
  runMigration: {
    ...MEMBER_JOB,
    guard: ({ member, id }, input) =>
      input.state.migration?.job?.member === member && wantedJobId(input) === id
        ? null
        : refuse('Stale', 'the migration has changed'),
    onIntent: (state, { starts }, { now }) => {
      const job = state.migration?.job;
      return job && starts ? withMigration(state, { job: withAttempt(job, now) }) : state;
    },
  },
  stopMigration: {
    ...MEMBER_JOB,
    guard: ({ member }, { state }) =>
      state.migration?.job?.member === member ? refuse('Stale', 'the job is needed') : null,
  },
};
