/** The saved oplog of a replica set, from the archive or from PBM's chunks. */

import { Timestamp } from 'mongodb';
import type { Secret } from '../../base/secret.ts';
import { type Bytes, type Millis, SECOND } from '../../base/units.ts';
import { type Cursor, entriesAfter } from '../oplog/cursor.ts';
import { replaySpace, timestampAt } from '../oplog/space.ts';
import { readOplogCheck } from '../pbm/breaks.ts';
import { chunkSizes, listFiles, oplogFiles, parseOplogFiles } from '../pbm/layout.ts';
import type { RawDocument } from '../rawDocument.ts';
import { DamagedFile } from '../storage/documents.ts';
import { inBatches, type StorageFiles } from '../storage/files.ts';
import { segmentsAfter } from './chains.ts';
import { segmentEntries } from './frames.ts';
import { ArchiveKeys } from './keys.ts';
import { ARCHIVE, directoryOf, endOf, type Position, segmentsAmong } from './layout.ts';

export interface SavedOplog {
  readonly replicaSet: string;
  /** The oplog is in the archive. Only reading it needs the password. */
  readonly continuous?: boolean | undefined;
  readonly password?: Secret<string>;
  /** The keys of segments that are left out. */
  readonly damaged?: readonly string[];
}

export interface SavedFile {
  readonly key: string;
  /** It has all entries after this timestamp, up to `end`. */
  readonly start: bigint;
  readonly end: bigint;
  readonly size: Bytes;
  /** Names its compression. */
  readonly suffix: string;
  /** Yields the entries after the cursor, and advances it. */
  readonly entries: (cursor: Cursor) => AsyncIterable<RawDocument>;
}

/** The files that end after `from`, oldest first, at least until that time. They may have gaps. */
export async function savedFiles(
  files: StorageFiles,
  { replicaSet, continuous, password, damaged = [] }: SavedOplog,
  from: Position,
  until: Millis,
): Promise<readonly SavedFile[]> {
  if (!continuous) return chunksAfter(files, replicaSet, from.ts, until);
  const keys = password && new ArchiveKeys(replicaSet, password);
  const segments = segmentsAmong(await listFiles(files, directoryOf(replicaSet)));
  const intact = segments.filter(({ key }) => !damaged.includes(key));
  return segmentsAfter(intact, from).map((segment) => ({
    ...segment,
    start: segment.start.ts,
    end: segment.end.ts,
    suffix: '.zst',
    entries(cursor) {
      if (keys === undefined) throw new Error('the oplog archive cannot be read without the password');
      return segmentEntries(files, keys, segment, cursor);
    },
  }));
}

async function chunksAfter(
  files: StorageFiles,
  replicaSet: string,
  ts: bigint,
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

/** The estimated disk space for replaying the saved oplog between two times. */
export async function savedSpace(
  files: StorageFiles,
  oplog: SavedOplog,
  from: Millis,
  to: Millis,
  increment = 0,
): Promise<Bytes> {
  return (await savedFiles(files, oplog, { ts: timestampAt(from), term: 0n }, to))
    .filter(({ start }) => start < timestampAt(to, increment))
    .reduce((sum, { size, suffix }) => sum + replaySpace(size, suffix), 0);
}

/** Deletes the segments and PBM's chunks that end before these times, oldest first. */
export async function pruneOplog(files: StorageFiles, before: Millis, chunksBefore: Millis): Promise<void> {
  const segments = (await listFiles(files, ARCHIVE)).filter((file) => (endOf(file) ?? before) < before);
  const chunks = (await oplogFiles(files, 'pbmPitr/')).filter(
    ({ end_ts }) => end_ts.t * SECOND < chunksBefore,
  );
  await inBatches([...segments, ...chunks].map(({ key }) => key).sort(), (key) => files.remove(key));
}
