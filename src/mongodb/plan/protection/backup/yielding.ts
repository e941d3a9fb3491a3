/** An automatic backup is cancelled for a restore or a repair that it holds up, and is taken again afterwards. */

import type { Millis } from '../../../../base/units.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { State } from '../../core/types.ts';
import { BASE_SCHEDULE, backupsOf } from './catalog/backups.ts';
import { scheduleOn } from './desired.ts';
import { baseRecordsOf, withBaseRecords } from './destinations.ts';
import { backupState, withBackup } from './state.ts';
import type { RunningJob, Yielding } from './types.ts';

/**
 * The record with which the running backup yields to a request. Undefined if a person has asked for
 * that backup, or if another kind of job runs.
 */
export function yieldingTo(input: PlannerInput, request: string): Yielding | undefined {
  const task = backupState(input.state).job?.task;
  const backup = task?.kind === 'backup' ? backupsOf(input).find(({ uid }) => uid === task.uid) : undefined;
  const schedule = backup?.spec.schedule;
  return schedule === undefined || backup?.cancelRequested ? undefined : { to: request, schedule };
}

export function withYielding(state: State, yielding: Yielding | undefined): State {
  const { job } = backupState(state);
  return job === null || job.yielding !== undefined || yielding === undefined
    ? state
    : withBackup(state, { job: { ...job, yielding } });
}

/** Makes the cancelled backup due again. It does not count as a failed attempt, which would delay the next one. */
export function withRunRepeated(state: State, { yielding }: RunningJob, storage: string, now: Millis): State {
  const schedule = yielding?.schedule;
  const copy = schedule === BASE_SCHEDULE ? undefined : storage;
  if (schedule !== scheduleOn(BASE_SCHEDULE, copy)) {
    const { schedules } = backupState(state);
    return withBackup(state, {
      schedules: schedules.map((each) => (each.name === schedule ? { ...each, next: now } : each)),
    });
  }
  const { base, renewal } = baseRecordsOf(state, copy);
  return withBaseRecords(state, copy, {
    base: base && { ...base, attempts: Math.max(0, base.attempts - 1) },
    ...(renewal && { renewal: { ...renewal, at: 0 } }),
  });
}
