/**
 * Snapshots: copies of a member's data files in a restic repository. In the database's directory of a storage,
 * `restic/` is the repository and `NAME.snapshot.json` is the `SnapshotMetadata` of each successful snapshot.
 */

import { z } from 'zod';
import { HOUR, type Millis } from '../base/units.ts';
import { databaseSettings } from './recordedSettings.ts';
import { flag, list, number, object, record, secretText, text, time, type UnionOf } from './schema.ts';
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
  type: z.enum(['Standalone', 'ReplicaSet', 'ShardedCluster']),
  /** The non-default options that determine the format of the data files. */
  fileLayout: record(text),
});
export type SnapshotSource = z.output<typeof snapshotSource>;

const resticId = text.regex(/^[0-9a-f]{64}$/);

/** As in `SnapshotMetadata`. */
const partFields = {
  replicaSet: text,
  /** Absent for the config servers. */
  shardIndex: z.int().exactOptional(),
  member: text,
  id: resticId,
  path: text.startsWith('/'),
  lastWrite: opTime,
  mongodbVersion: text,
  fcv: text,
  fileLayout: record(text),
  restoredBytes: number,
  addedBytes: number,
  lockedMillis: number,
};

/** The files of one replica set of a sharded cluster. */
const snapshotPart = object(partFields);
export type SnapshotPart = z.output<typeof snapshotPart>;

/** The only file in the restic snapshot `oplogId`: BSON entries from the part's last write on, with Zstandard. */
export const PART_OPLOG = 'oplog.zst';

const clusterSnapshot = object({
  /** Each part's oplog has every write before this second, and the outcome of every transaction that was prepared by then. */
  restoreTo: time,
  /** The config servers, and then the shards. */
  parts: list(object({ ...partFields, oplogId: resticId })),
});

/** Not encrypted, so that a storage can be listed without the password. Written last: without it, a snapshot is not usable. */
export const snapshotMetadata = object({
  name: snapshotName,
  /** restic's id of the snapshot. */
  id: resticId,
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
  /** Of a sharded cluster. The sizes above are then totals, the lock is the longest, and the rest is of the config servers. */
  cluster: clusterSnapshot.exactOptional(),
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
    /** It is a part of a sharded cluster's snapshot, and writes no metadata. The `later` parts run at the same time. */
    part: z.enum(['first', 'later']).exactOptional(),
  },
};
export type SnapshotJob = UnionOf<typeof snapshotJobs>;

export const clusterSnapshotJobs = {
  /** Runs on a config server. Adds the oplog that brings all parts to one time, and writes the metadata. */
  completeSnapshot: {
    name: snapshotName,
    repository: snapshotRepository,
    source: snapshotSource,
    parts: list(snapshotPart),
    /** The balancer is on, or is stopped only for a rollout. */
    balancer: flag,
    startedAt: time,
  },
};
export type ClusterSnapshotJob = UnionOf<typeof clusterSnapshotJobs>;

export const snapshotProgress = object({
  /** `awaitingLock` ends with the command `pbmLock`. The member is under `fsyncLock` only during `locked`. */
  stage: z.enum(['copying', 'awaitingLock', 'locked', 'confirming']),
  /** Of the current pass over the files. */
  doneBytes: number,
  totalBytes: number,
});
export type SnapshotProgress = z.output<typeof snapshotProgress>;

export const isSnapshotName = (name: string): boolean => name.startsWith('snapshot-');
