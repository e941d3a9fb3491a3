/** The results of each schedule, so that the successes of one do not hide the failures of another. */
import type { PlannerInput } from '../../../core/planner.ts';
import type { BackupRequest } from '../types.ts';
import { backupsOf, goodBackups, isEarlier, isUnfinished } from './backups.ts';
import { timeOf } from './restorePoints.ts';

/** In the order in which they ended, without cancelled ones. */
export const finishedBackups = (input: PlannerInput): readonly BackupRequest[] =>
  backupsOf(input)
    .filter(({ status, deleting }) => !isUnfinished(status) && status.state !== 'Cancelled' && !deleting)
    .filter((backup) => !isEarlier(input, backup))
    .sort((a, b) => timeOf(a.status.finishedAt) - timeOf(b.status.finishedAt));

/** An unscheduled backup of the same type on the same storage counts as a run, so that a failed run can be repeated. */
export function lastGoodRun(input: PlannerInput, schedule: string): BackupRequest | undefined {
  const { schedules = [], storage: main } = input.desired.backup ?? {};
  const { type, storage = main } = schedules.find(({ name }) => name === schedule) ?? {};
  return goodBackups(input).findLast(({ spec, status }) =>
    schedules.some(({ name }) => name === spec.schedule)
      ? spec.schedule === schedule
      : spec.type === type && status.storage === storage,
  );
}

/** The last run of each schedule, if it is unusable and no good backup has replaced it. */
export function failedRuns(input: PlannerInput): readonly BackupRequest[] {
  const finished = finishedBackups(input);
  return (input.desired.backup?.schedules ?? []).flatMap(({ name }) => {
    const good = lastGoodRun(input, name);
    const last = finished.findLast((backup) => backup === good || backup.spec.schedule === name);
    return last === undefined || last === good ? [] : last;
  });
}
