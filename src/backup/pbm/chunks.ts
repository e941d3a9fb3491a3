/** PBM's oplog chunks on a storage: their ranges, and reading them. */

import { Timestamp } from 'mongodb';
import { type Bytes, MIB, type Millis, SECOND } from '../../base/units.ts';
import { otherEnd } from '../../model/kinds/rangeEnd.ts';
import { type BackupInfo, topologyOf } from '../../protocol/backupInfo.ts';
import type { CheckedRanges } from '../../protocol/oplogRanges.ts';
import type { Directory, SavedRanges } from '../method.ts';
import { type Cursor, entriesAfter, type SavedFile, type SavedOplog } from '../oplog/cursor.ts';
import type { RawDocument } from '../rawDocument.ts';
import { archivedText } from '../storage/coldStorage.ts';
import { DamagedFile } from '../storage/documents.ts';
import type { StorageFiles, StoredFile } from '../storage/files.ts';
import {
  checkChunk,
  checkedRanges,
  checkOfSets,
  type OplogCheck,
  readOplogCheck,
  withChangedChunks,
} from './breaks.ts';
import { chunkSizes, type OplogFile, parseOplogFiles } from './layout.ts';
import { mergeChunks, rangesOf } from './metadata.ts';

export const CHUNK =
  /^(?:(.*)\/)?pbmPitr\/([^/]+)\/\d{8}\/(\d{14}-\d+)\.(\d{14}-\d+)\.oplog(?:\.(?!tmp)\w+)?$/;
/** A listing reads no more oplog than this. A restore checks its own in any case. */
const UNREAD_LIMIT: Bytes = 256 * MIB;

export async function listRanges(
  { files, path, sizes, matching }: Directory,
  backups: readonly BackupInfo[],
): Promise<SavedRanges> {
  const listed = matching(CHUNK);
  const chunks = parseOplogFiles(listed.map(({ key }) => key));
  const recorded = withChangedChunks(await readOplogCheck(files, path), (key) => sizes.get(path + key));
  const isSharded = backups.some(({ snapshot }) => snapshot?.cluster !== undefined);
  const check = isSharded ? await withLastChunks(files, recorded, chunks, sizes) : recorded;
  return {
    highestTerm: Math.max(0, ...Object.values(recorded.checked).map(({ term }) => Number(term))),
    ...rangesOfChunks(backups, chunks, await withArchivedChunks(files, check, listed)),
  };
}

/** Adds a break for the chunks that cannot be read. Lifecycle rules select by age, so the newest cold chunk stands for the earlier ones. */
async function withArchivedChunks(
  files: StorageFiles,
  check: OplogCheck,
  chunks: readonly StoredFile[],
): Promise<OplogCheck> {
  const cold = parseOplogFiles(chunks.flatMap((file) => (file.cold ? file.key : [])));
  const [first, last] = [cold[0], cold.at(-1)];
  if (!first || !last || !(await files.isArchived?.(last.key))) return check;
  const archived = {
    from: first.start_ts.t * SECOND,
    to: last.end_ts.t * SECOND,
    ...otherEnd(archivedText(last.key)),
  };
  return { ...check, breaks: [...check.breaks, archived] };
}

/** Checks the chunks that are not in the record. A cluster that was lost has not checked its last chunks, which may end inside a transaction. */
async function withLastChunks(
  files: StorageFiles,
  recorded: OplogCheck,
  chunks: readonly OplogFile[],
  sizes: ReadonlyMap<string, number>,
): Promise<OplogCheck> {
  const unread = chunks.filter(
    ({ rs, end_ts }) => end_ts.toBigInt() > BigInt(recorded.checked[rs]?.end ?? 0),
  );
  if (unread.reduce((sum, { key }) => sum + (sizes.get(key) ?? 0), 0) > UNREAD_LIMIT) return recorded;
  let check = recorded;
  for (const chunk of unread) check = await checkChunk(files, check, chunk);
  return check;
}

/** A backup needs the oplog of its own replica sets only. `backups` are newest first. */
function rangesOfChunks(
  backups: readonly BackupInfo[],
  chunks: readonly OplogFile[],
  check: OplogCheck,
): SavedRanges {
  const merged = mergeChunks(chunks);
  const rangesAfter = (base: BackupInfo | undefined): CheckedRanges =>
    checkedRanges(
      rangesOf(merged, base),
      base ? checkOfSets(check, (set) => base.replicaSets.some(({ name }) => name === set)) : check,
    );
  const succeeded = backups.filter(({ state }) => state === 'succeeded');
  const earlier = [...Map.groupBy(succeeded, topologyOf)]
    .slice(1)
    .map(([topology, [base]]) => [topology, rangesAfter(base)]);
  return {
    ...rangesAfter(succeeded[0]),
    ...(earlier.length > 0 && { earlierTopologies: Object.fromEntries(earlier) }),
  };
}

export async function chunksAfter(
  files: StorageFiles,
  { replicaSet }: SavedOplog,
  { ts }: Cursor,
  until: Millis,
): Promise<readonly SavedFile[]> {
  const sizes = await chunkSizes(files, replicaSet, new Timestamp(ts), until);
  const recorded = new Map((await readOplogCheck(files)).sizes);
  return parseOplogFiles(sizes.keys())
    .filter(({ end_ts }) => end_ts.toBigInt() > ts)
    .map((chunk) => {
      const { key, suffix } = chunk;
      const size = sizes.get(key) ?? 0;
      const entries = (cursor: Cursor): AsyncIterable<RawDocument> => {
        if ((recorded.get(key) ?? size) !== size) throw new DamagedFile(key);
        return entriesAfter(files, chunk, cursor);
      };
      return { key, suffix, size, entries, start: chunk.start_ts.toBigInt(), end: chunk.end_ts.toBigInt() };
    });
}
