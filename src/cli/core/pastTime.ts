import { usage } from '../../base/error.ts';
import { DAY, HOUR, MINUTE, type Millis, SECOND } from '../../base/units.ts';

const ZONED_TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d)$/;

/** Takes a time with its zone, or a duration before `now`. */
export function timeOf(flag: string, text: string, now: Millis): Millis {
  const isDuration = /^\d+(\.\d+)?[smhd]$/.test(text);
  const at = isDuration ? now - parseDuration(text) : ZONED_TIME.test(text) ? Date.parse(text) : Number.NaN;
  if (!Number.isNaN(at)) return Math.max(0, Math.round(at));
  throw usage(
    `--${flag} ${text} is not a time`,
    'use a duration such as 15m, or a time with its zone such as 2026-01-31T12:00:00Z',
  );
}

const UNITS: Readonly<Record<string, Millis>> = { s: SECOND, m: MINUTE, h: HOUR, d: DAY };
const parseDuration = (text: string): Millis => Number.parseFloat(text) * (UNITS[text.slice(-1)] ?? SECOND);

/** The query parameters for `--since` and `--until`. */
export function periodOf(
  since: string | undefined,
  until: string | undefined,
  now: Millis,
): Readonly<Record<'since' | 'until', string | undefined>> {
  const parse = (flag: string, text: string | undefined): string | undefined =>
    text === undefined ? undefined : new Date(timeOf(flag, text, now)).toISOString();
  const period = { since: parse('since', since), until: parse('until', until) };
  if (period.since && period.until && period.since >= period.until)
    throw usage(
      '--since must be earlier than --until',
      'durations count back from now: --since 12h --until 2h',
    );
  return period;
}
