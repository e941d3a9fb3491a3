import { type Millis, SECOND } from '../../base/units.ts';

/** The second of a timestamp. */
export const timeOf = (timestamp: bigint): Millis => Number(timestamp >> 32n) * SECOND;

/** Without an increment, the first timestamp of the second. */
export const timestampAt = (time: Millis, increment = 0): bigint =>
  (BigInt(Math.floor(time / SECOND)) << 32n) + BigInt(increment);
