import { type Millis, SECOND } from '../../../base/units.ts';
import { timestampOf } from '../../core/time.ts';

export const LATEST = 'latest';

/** Converts the value of --time to RFC 3339 or `LATEST`. An age counts from a whole second, which is a restore's resolution. */
export const parseTime = (text: string, now: Millis): string =>
  text.trim().toLowerCase() === LATEST ? LATEST : timestampOf('time', text, now - (now % SECOND));
