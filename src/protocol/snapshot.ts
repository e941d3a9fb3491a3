/**
 * Snapshots: copies of a member's data files in a restic repository. In the database's directory of a storage,
 * `restic/` is the repository and `NAME.snapshot.json` is the `SnapshotMetadata` of each successful snapshot.
 */

import { z } from 'zod';
import { HOUR, type Millis } from '../base/units.ts';
import { databaseSettings } from './recordedSettings.ts';
import { flag, number, object, record, secretText, text, time, type UnionOf } from './schema.ts';
import { storage } from './storage.ts';

/** The longest time for which a member stays under `fsyncLock`. */
export const SNAPSHOT_LOCK_LIMIT: Millis = 2 * HOUR;

/** `storage` is the database's own directory, as for PBM. */
const snapshotRepository = object({ storage, password: secretText });
export type SnapshotRepository = z.output<typeof snapshotRepository>;

/** Used as a file name and as a restic tag. */
const snapshotName = text.regex(/^snapshot-[\w-]+$/);

/** The position of an oplog entry: the two parts of its `ts`, and its `t`. */
const opTime = object({ seconds: z.uint32(), increment: z.uint32(), term: z.int() });

/** What only the control plane knows about the database. */
const snapshotSource = object({
  uid: text,
  name: text,
  type: z.enum(['Standalone', 'ReplicaSet']),
  /** The non-default options that determine the format of the data files. */
  fileLayout: record(text),
});
export type SnapshotSource = z.output<typeof snapshotSource>;

/** Not encrypted, so that a storage can be listed without the password. Written last: without it, a snapshot is not usable. */
export const snapshotMetadata = object({
  name: snapshotName,
  /** restic's id of the snapshot. */
  id: text.regex(/^[0-9a-f]{64}$/),
  /** The data directory within the snapshot, for `restic restore ID:PATH`. */
  path: text.startsWith('/'),
  /** The last oplog entry in the files. It is majority-committed. */
  lastWrite: opTime,
  mongodbVersion: text,
  fcv: text,
  replicaSet: text,
  member: text,
  source: snapshotSource,
  settings: databaseSettings.exactOptional(),
  /** The size of the files once they are restored. */
  restoredBytes: number,
  /** The growth of the repository. */
  addedBytes: number,
  lockedMillis: number,
  startedAt: time,
  finishedAt: time,
});
export type SnapshotMetadata = z.output<typeof snapshotMetadata>;

export const snapshotJobs = {
  /** Runs on the member whose files are copied. */
  snapshot: {
    name: snapshotName,
    repository: snapshotRepository,
    source: snapshotSource,
    /** The spec allows the lock to stall writes. */
    interrupts: flag,
    /** An earlier snapshot could not be restored, so the whole repository is read before its data is reused. */
    readData: flag,
  },
};
export type SnapshotJob = UnionOf<typeof snapshotJobs>;

export const snapshotProgress = object({
  /** `awaitingLock` ends with the command `pbmLock`. The member is under `fsyncLock` only during `locked`. */
  stage: z.enum(['copying', 'awaitingLock', 'locked', 'confirming']),
  /** Of the current pass over the files. */
  doneBytes: number,
  totalBytes: number,
});
export type SnapshotProgress = z.output<typeof snapshotProgress>;

export const isSnapshotName = (name: string): boolean => name.startsWith('snapshot-');
