/** The timestamp of an oplog entry as `SECONDS:INCREMENT`, the form of mongorestore's `--oplogLimit`. */
import { formatMoment, type Millis, SECOND } from './units.ts';

/** A restore has the writes before it. Without an increment, it is the start of the second. */
export interface RestorePoint {
  readonly time: Millis;
  readonly increment?: number | undefined;
}

export const POSITION_EXAMPLE = '1795946400:17';

export function parsePosition(text: string): RestorePoint | undefined {
  const [seconds = 0, increment = 0] = text.split(':').map(Number);
  const isValid = /^[1-9]\d*:\d+$/.test(text) && Math.max(seconds, increment) < 2 ** 32;
  return isValid ? { time: seconds * SECOND, increment } : undefined;
}

/** The point that a Restore or a data source names. */
export function pointOf(spec: {
  readonly pointInTime?: string | undefined;
  readonly oplogPosition?: string | undefined;
}): RestorePoint | undefined {
  if (spec.oplogPosition !== undefined) return parsePosition(spec.oplogPosition);
  return spec.pointInTime === undefined ? undefined : { time: Date.parse(spec.pointInTime) };
}

export const formatPoint = ({ time, increment }: RestorePoint): string =>
  `${formatMoment(time)}${increment === undefined ? '' : ` (before position ${time / SECOND}:${increment})`}`;

export const formatPosition = (ts: bigint): string => `${ts >> 32n}:${ts & 0xffff_ffffn}`;

/** The first timestamp that a restore to the point leaves out. */
export const timestampOf = ({ time, increment = 0 }: RestorePoint): bigint =>
  (BigInt(Math.floor(time / SECOND)) << 32n) + BigInt(increment);
