import { MINUTE, type Millis } from '../../../base/units.ts';
import { type StoredSchedule, scheduleCommand, scheduleProblem } from '../state/schedule.ts';
import type { Findings } from './conditions.ts';

/** Allows for two more attempts. */
const REPORT_AFTER: Millis = 15 * MINUTE;

/** Adds failing state backups to the findings about the control plane. */
export function withStateBackup(findings: Findings, schedule: StoredSchedule | null, now: Millis): Findings {
  const message = schedule && scheduleProblem(schedule, now);
  if (schedule === null || message === null) return findings;
  const remedies = [
    {
      description: 'correct the cause, and take a backup',
      command: scheduleCommand(schedule.spec),
      losesData: false,
    },
  ];
  return {
    ...findings,
    found: [
      ...findings.found,
      { type: 'BackupFailing', cause: 'StateBackup', after: REPORT_AFTER, message, remedies },
    ],
  };
}
