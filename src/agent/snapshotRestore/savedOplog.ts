/** Reads the saved oplog between a snapshot and the target time, and refuses any range that is not one complete history. */

import { readOplogCheck } from '../../backup/oplog/breaks.ts';
import { type Cursor, Discontinuity, entriesAfter } from '../../backup/oplog/cursor.ts';
import { RESTORED, reopensData, startsRestore } from '../../backup/oplog/operation.ts';
import type { RawDocument } from '../../backup/oplog/rawDocument.ts';
import { DamagedFile } from '../../backup/storage/documents.ts';
import type { StorageFiles } from '../../backup/storage/files.ts';
import { type OplogFile, parseOplogFiles, sizesOf, timeOf } from '../../backup/storage/layout.ts';
import { type Bytes, formatMoment, type Millis, SECOND } from '../../base/units.ts';
import { EPOCH_STEP } from '../../protocol/dataDirectory.ts';
import { RecoveryFailure } from './context.ts';

/** The first timestamp of the second. */
export const timestampAt = (time: Millis): bigint => BigInt(Math.floor(time / SECOND)) << 32n;

/** Every restore raises the term to its epoch. */
const isAnotherHistory = (from: bigint, to: bigint): boolean => to < from || to - from >= EPOCH_STEP / 2;

interface Range {
  readonly replicaSet: string;
  readonly last: Cursor;
  readonly time: Millis;
  /** While this is true, the entries after `time` are read too, as far as they are saved. */
  readonly needsMore?: () => boolean;
}

export const cannotRestore = (time: Millis, reason: string): RecoveryFailure =>
  new RecoveryFailure('source', `cannot restore to ${formatMoment(time)}: ${reason}`);

/** Yields the entries after `last` and before `time`, and advances `last`. Without a term, `last` is only a lower bound. */
export async function* savedEntries(
  files: StorageFiles,
  { replicaSet, last, time, needsMore = () => false }: Range,
  progress: (done: Bytes, total: Bytes) => void,
): AsyncGenerator<RawDocument> {
  const limit = timestampAt(time);
  const after = (reason: string): RecoveryFailure =>
    cannotRestore(time, `after ${formatMoment(timeOf(last.ts))}, ${reason}`);
  if (last.ts >= limit && !needsMore())
    throw cannotRestore(time, `the snapshot has writes until ${formatMoment(timeOf(last.ts))}`);
  const sizes = await sizesOf(files, `pbmPitr/${replicaSet}/`);
  const recorded = new Map((await readOplogCheck(files)).sizes);
  const chunks = parseOplogFiles(sizes.keys()).filter(({ end_ts }) => end_ts.toBigInt() > last.ts);
  const isBefore = ({ start_ts }: OplogFile): boolean => start_ts.toBigInt() < limit;
  const total = chunks.filter(isBefore).reduce((sum, { key }) => sum + (sizes.get(key) ?? 0), 0);
  const cursor = last.term === 0n ? { ts: 0n, term: 0n } : { ...last };
  let covered = last.term === 0n ? last.ts | 0xffff_ffffn : last.ts;
  let done = 0;
  try {
    for (const chunk of chunks) {
      if (!isBefore(chunk) && !needsMore()) break;
      const size = sizes.get(chunk.key) ?? 0;
      if (chunk.start_ts.toBigInt() > covered) throw after('the saved oplog has a gap');
      if ((recorded.get(chunk.key) ?? size) !== size) throw new DamagedFile(chunk.key);
      progress(Math.min(done, total), total);
      for await (const entry of entriesAfter(files, chunk, cursor)) {
        if (cursor.ts >= limit && !needsMore()) return;
        if (last.term === 0n && cursor.ts <= (last.ts | 0xffff_ffffn)) continue;
        const replaced = last.term !== 0n && isAnotherHistory(last.term, cursor.term);
        if (replaced || startsRestore(entry) || reopensData(entry)) throw after(RESTORED);
        Object.assign(last, cursor);
        yield entry;
      }
      done += size;
      if (chunk.end_ts.toBigInt() > covered) covered = chunk.end_ts.toBigInt();
    }
  } catch (error) {
    throw error instanceof Discontinuity || error instanceof DamagedFile ? after(error.message) : error;
  }
  if (covered < limit) throw after('no oplog is saved');
}
