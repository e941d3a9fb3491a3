/** Converts oplog timestamps, and estimates the disk space for replaying an oplog. */
import { type Bytes, type Millis, SECOND } from '../../base/units.ts';

/** The second of a timestamp. */
export const timeOf = (timestamp: bigint): Millis => Number(timestamp >> 32n) * SECOND;

/** Without an increment, the first timestamp of the second. */
export const timestampAt = (time: Millis, increment = 0): bigint =>
  (BigInt(Math.floor(time / SECOND)) << 32n) + BigInt(increment);

/**
 * For an oplog file of this size. Its entries are stored in the oplog, and once more as the documents that they write.
 * gzip and zstd compress about twice as well as the snappy of mongod.
 */
export const replaySpace = (size: Bytes, suffix = ''): Bytes =>
  size * (suffix === '.gz' || suffix === '.zst' ? 4 : 2);
