/** The list of backup methods, and the choice between them. No other file of this module imports PBM's folder. */
import type { MongoClient } from 'mongodb';
import type { Bytes, Millis } from '../base/units.ts';
import { timestampAt } from '../collections/oplog/timestamp.ts';
import type { ExistingBackups } from '../protocol/backups.ts';
import { storedArchive } from './archive/method.ts';
import type { OplogMethod, StoredMethod } from './method.ts';
import type { SavedOplog } from './oplog/cursor.ts';
import { replaySpace } from './oplog/space.ts';
import { readExistingPbm } from './pbm/existing.ts';
import { storedPbm } from './pbm/method.ts';
import { storedSnapshots } from './snapshots/method.ts';
import { inBatches, type StorageFiles } from './storage/files.ts';

// The storage commands `verify` and `deleteBackup` use these for a logical or physical backup.
export { deletePbmBackup as deleteBackup } from './pbm/method.ts';
export { verifyBackup } from './pbm/verify.ts';

export const METHODS: readonly StoredMethod[] = [storedPbm, storedSnapshots, storedArchive];

/** Reads the saved oplog from the archive, or else from PBM's chunks. */
export const savedFiles: OplogMethod['filesAfter'] = (files, oplog, from, until) =>
  (oplog.continuous ? storedArchive : storedPbm).filesAfter(files, oplog, from, until);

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

/** Deletes the archive's segments and PBM's chunks that end before these times, oldest first. */
export async function pruneOplog(files: StorageFiles, before: Millis, chunksBefore: Millis): Promise<void> {
  const segments = await storedArchive.keysBefore(files, before);
  const chunks = await storedPbm.keysBefore(files, chunksBefore);
  await inBatches([...segments, ...chunks].sort(), (key) => files.remove(key));
}

/** The backup tools that an adopted replica set already uses. */
export async function readExistingBackups(client: MongoClient): Promise<ExistingBackups> {
  const pbm = await readExistingPbm(client);
  return pbm === null ? {} : { pbm };
}
