import type { CronPattern } from 'croner';
import { formatList } from '../../base/units.ts';
import { parseCron } from '../../model/schema/schedule.ts';

const DAYS = ['Sundays', 'Mondays', 'Tuesdays', 'Wednesdays', 'Thursdays', 'Fridays', 'Saturdays'];
/** A longer list would end in a count. */
const MAX_LISTED = 5;

/** Such as the last day of the month, or its second Monday. */
const IRREGULAR_DAYS = /[#+]|(?<!@\w*)[LW](?!ed)/i;

const twoDigits = (value: number): string => String(value).padStart(2, '0');

/** The distance between values that divide a period evenly. */
function stepOf(values: readonly number[], period: number): number | null {
  const step = period / values.length;
  return values.every((value, index) => value === (values[0] ?? 0) + index * step) ? step : null;
}

const every = (step: number, unit: string): string =>
  step === 1 ? `Every ${unit}` : `Every ${step} ${unit}s`;

/** A pattern has a flag for each value of a field. */
const valuesOf = (flags: readonly number[], first = 0): readonly number[] =>
  flags.flatMap((flag, index) => (flag ? index + first : []));

function daysText({ day, dayOfWeek, starDOM, starDOW }: CronPattern): string | null {
  const [daysOfMonth, daysOfWeek] = [valuesOf(day, 1), valuesOf(dayOfWeek)];
  const [anyDate, anyWeekday] = [daysOfMonth.length === 31, daysOfWeek.length === 7];
  // When both fields are restricted, either may match.
  if (starDOM || starDOW ? anyDate && anyWeekday : anyDate || anyWeekday) return 'Daily';
  if (anyDate && daysOfWeek.length <= MAX_LISTED) return formatList(daysOfWeek.map((day) => DAYS[day] ?? ''));
  if (anyWeekday && daysOfMonth.length <= MAX_LISTED)
    return `Monthly on day ${formatList(daysOfMonth.map(String))}`;
  return null;
}

/** A cron expression in words. Null if it is invalid, or too irregular for a short sentence. */
export function cronText(cron: string): string | null {
  const parsed = parseCron(cron);
  if (!parsed.ok || parsed.value.month.includes(0) || IRREGULAR_DAYS.test(cron)) return null;
  const [minutes, hours] = [valuesOf(parsed.value.minute), valuesOf(parsed.value.hour)];
  const days = daysText(parsed.value);
  const times = hours.flatMap((hour) => minutes.map((minute) => `${twoDigits(hour)}:${twoDigits(minute)}`));
  if (days !== null && times.length <= MAX_LISTED) return `${days} at ${formatList(times)} UTC`;
  const [minuteStep, hourStep] = [stepOf(minutes, 60), stepOf(hours, 24)];
  if (days !== 'Daily' || minuteStep === null || hourStep === null) return null;
  if (minutes.length === 1) return `${every(hourStep, 'hour')}, from ${times[0]} UTC`;
  return hourStep === 1 ? every(minuteStep, 'minute') : null;
}
