/** Estimates the disk space for replaying an oplog. */
import type { Bytes } from '../../base/units.ts';

/**
 * For an oplog file of this size. Its entries are stored in the oplog, and once more as the documents that they write.
 * gzip and zstd compress about twice as well as the snappy of mongod.
 */
export const replaySpace = (size: Bytes, suffix = ''): Bytes =>
  size * (suffix === '.gz' || suffix === '.zst' ? 4 : 2);
