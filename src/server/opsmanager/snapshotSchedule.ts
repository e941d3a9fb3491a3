/** Converts an Ops Manager snapshot schedule to a backup policy. */
import { z } from 'zod';
import { HOUR } from '../../base/units.ts';
import { wholeNumber } from '../../model/schema/fields.ts';
import { type Loose, listAt, textAt } from '../../model/schema/paths.ts';
import { parseDuration } from '../../model/schema/quantity.ts';
import { invalidRequest } from '../features/projects/errors.ts';

const OFFSET = /^(?:Z|([+-])(0\d|1[0-4]):?([0-5]\d)?)$/;
const MAX_WINDOW_HOURS = 8760;
const MINUTES_PER_DAY = 24 * 60;

/** With Ops Manager's defaults. */
export const snapshotScheduleSchema = z.looseObject({
  snapshotIntervalHours: z.literal([6, 8, 12, 24]).default(6),
  snapshotRetentionDays: wholeNumber(1, 365).default(2),
  dailySnapshotRetentionDays: wholeNumber(0, 365).default(0),
  weeklySnapshotRetentionWeeks: wholeNumber(0, 365).default(2),
  monthlySnapshotRetentionMonths: wholeNumber(0, 84).default(1),
  pointInTimeWindowHours: wholeNumber(0, MAX_WINDOW_HOURS).default(24),
  confirmRetention: z.string().optional(),
  referenceHourOfDay: wholeNumber(0, 23).default(0),
  referenceMinuteOfHour: wholeNumber(0, 59).default(0),
  referenceTimeZoneOffset: z
    .string()
    .refine((text) => text === '' || OFFSET.test(text), {
      error: 'must be an offset from UTC such as "+0200"',
    })
    .optional(),
});

function offsetMinutes(text = ''): number {
  const [, sign, hours = 0, minutes = 0] = OFFSET.exec(text) ?? [];
  return (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes));
}

/** The policy's `recoveryWindow`, as a field of the schedule. */
export function windowHours(policy: Loose | undefined): { readonly pointInTimeWindowHours?: number } {
  const window = parseDuration(textAt(policy, 'recoveryWindow') ?? '');
  return window.ok
    ? { pointInTimeWindowHours: Math.min(Math.ceil(window.value / HOUR), MAX_WINDOW_HOURS) }
    : {};
}

/** The type of the policy's schedules, if all of them name the same one of PBM's. */
function pbmTypeOf(policy: Loose | undefined): string | undefined {
  const [type, ...others] = new Set(listAt(policy, 'schedules').map((each) => textAt(each, 'type')));
  return others.length === 0 && type !== 'snapshot' ? type : undefined;
}

function oplogPolicy(hours: number, current: Loose | undefined): Loose {
  const shown = windowHours(current).pointInTimeWindowHours;
  if (shown === undefined && pbmTypeOf(current) !== undefined) return { pitr: { enabled: hours > 0 } };
  if (hours > 0) return hours === shown ? {} : { recoveryWindow: `${hours}h`, pitr: undefined };
  const message =
    'cannot be 0, because it is the recovery window; to do without one, set belay.spec.backup in the automation config';
  throw invalidRequest([{ path: 'pointInTimeWindowHours', message }]);
}

export function backupPolicy(schedule: z.output<typeof snapshotScheduleSchema>, current?: Loose): Loose {
  const interval = schedule.snapshotIntervalHours;
  const local = schedule.referenceHourOfDay * 60 + schedule.referenceMinuteOfHour;
  const utc = (local - offsetMinutes(schedule.referenceTimeZoneOffset) + MINUTES_PER_DAY) % MINUTES_PER_DAY;
  const [hour, minute] = [Math.floor(utc / 60), utc % 60];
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
  const type = pbmTypeOf(current);
  return {
    schedules: schedules
      .filter((entry) => entry.keep > 0)
      .map((entry) => ({ ...entry, ...(type && { type }) })),
    ...(schedule.confirmRetention && { confirmRetention: schedule.confirmRetention }),
    ...oplogPolicy(schedule.pointInTimeWindowHours, current),
  };
}
