/** The saved oplog between two times, and the disk space for replaying it. */
import { Timestamp } from 'mongodb';
import { type Bytes, type Millis, SECOND } from '../../base/units.ts';
import type { StorageFiles } from '../storage/files.ts';
import { chunkSizes, type OplogFile, parseOplogFiles } from '../storage/layout.ts';

/** The first timestamp of the second. */
export const timestampAt = (time: Millis): bigint => BigInt(Math.floor(time / SECOND)) << 32n;

/**
 * For an oplog file of this size. Its entries are stored in the oplog, and once more as the documents that they write.
 * gzip and zstd compress about twice as well as the snappy of mongod.
 */
export const replaySpace = (size: Bytes, suffix = ''): Bytes =>
  size * (suffix === '.gz' || suffix === '.zst' ? 4 : 2);

/** The chunks that end after `ts`, at least until that time, with their sizes. */
export async function chunksAfter(
  files: StorageFiles,
  replicaSet: string,
  ts: bigint,
  until: Millis,
): Promise<readonly (OplogFile & { readonly size: Bytes })[]> {
  const sizes = await chunkSizes(files, replicaSet, new Timestamp(ts), until);
  return parseOplogFiles(sizes.keys())
    .filter(({ end_ts }) => end_ts.toBigInt() > ts)
    .map((chunk) => ({ ...chunk, size: sizes.get(chunk.key) ?? 0 }));
}

/** The estimated disk space for replaying the saved oplog between two times. */
export async function savedSpace(
  files: StorageFiles,
  replicaSet: string,
  from: Millis,
  to: Millis,
): Promise<Bytes> {
  return (await chunksAfter(files, replicaSet, timestampAt(from), to))
    .filter(({ start_ts }) => start_ts.toBigInt() < timestampAt(to))
    .reduce((sum, { size, suffix }) => sum + replaySpace(size, suffix), 0);
}
