/** Converts an Ops Manager snapshot schedule to a backup policy. */
import { z } from 'zod';
import { wholeNumber } from '../../model/fields.ts';
import type { Loose } from '../../model/paths.ts';

/** With Ops Manager's defaults. */
export const snapshotScheduleSchema = z.looseObject({
  snapshotIntervalHours: z.literal([6, 8, 12, 24]).default(6),
  snapshotRetentionDays: wholeNumber(1, 365).default(2),
  dailySnapshotRetentionDays: wholeNumber(0, 365).default(0),
  weeklySnapshotRetentionWeeks: wholeNumber(0, 365).default(2),
  monthlySnapshotRetentionMonths: wholeNumber(0, 84).default(1),
  pointInTimeWindowHours: wholeNumber(0, 8760).default(24),
  referenceHourOfDay: wholeNumber(0, 23).default(0),
  referenceMinuteOfHour: wholeNumber(0, 59).default(0),
});

export function backupPolicy(schedule: z.output<typeof snapshotScheduleSchema>): Loose {
  const {
    snapshotIntervalHours: interval,
    referenceHourOfDay: hour,
    referenceMinuteOfHour: minute,
  } = schedule;
  const hours = Array.from({ length: 24 / interval }, (_, i) => (hour % interval) + i * interval);
  // The oplog is kept from the oldest backup on, so one backup must predate the window.
  const keep = Math.max(
    schedule.snapshotRetentionDays * hours.length,
    Math.ceil(schedule.pointInTimeWindowHours / interval) + 1,
  );
  const schedules = [
    { name: 'snapshot', cron: `${minute} ${hours.join(',')} * * *`, keep },
    { name: 'daily', cron: `${minute} ${hour} * * *`, keep: schedule.dailySnapshotRetentionDays },
    { name: 'weekly', cron: `${minute} ${hour} * * 0`, keep: schedule.weeklySnapshotRetentionWeeks },
    { name: 'monthly', cron: `${minute} ${hour} 1 * *`, keep: schedule.monthlySnapshotRetentionMonths },
  ];
  return {
    schedules: schedules.filter((entry) => entry.keep > 0),
    pitr: { enabled: schedule.pointInTimeWindowHours > 0 },
  };
}
