import { usage } from '../../../base/error.ts';
import { timestampText } from '../../../model/schema/fields.ts';

const TIME = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(:\d\d(?:\.\d+)?)? ?(?:Z|UTC|([+-]\d\d):?(\d\d)?)$/i;

export const LATEST = 'latest';

/** Converts the value of --time to RFC 3339 or `LATEST`. A time without a zone is ambiguous, and is refused. */
export function parseTime(text: string): string {
  if (text.trim().toLowerCase() === LATEST) return LATEST;
  const [, date, minute, seconds = ':00', hours, minutes = '00'] = TIME.exec(text.trim()) ?? [];
  const time = `${date}T${minute}${seconds}${hours === undefined ? 'Z' : `${hours}:${minutes}`}`;
  if (timestampText().safeParse(time).success) return time;
  throw usage(
    `invalid value for --time: ${text}`,
    'use a time with a zone, such as 2026-11-29T10:00:00Z, or latest',
  );
}
