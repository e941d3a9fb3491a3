/**
 * Snapshots: copies of a member's data files in a restic repository. In the database's directory of a storage,
 * `restic/` is the repository and `NAME.snapshot.json` is the `SnapshotMetadata` of each successful snapshot.
 */

import { z } from 'zod';
import { fieldNames } from '../base/records.ts';
import { type Bytes, formatBytes, GIB, HOUR, MIB, type Millis } from '../base/units.ts';
import { backupOrigin } from './backupOrigin.ts';
import { continuation } from './continuation.ts';
import { opTime } from './oplogRanges.ts';
import { keyFiles } from './readBack.ts';
import { databaseSettings } from './recordedSettings.ts';
import { flag, list, number, object, record, secretText, text, time, type UnionOf } from './schema.ts';
import { storage } from './storage.ts';

/** The longest time for which a member stays under `fsyncLock` to clone its files. */
export const SNAPSHOT_LOCK_LIMIT: Millis = 2 * HOUR;

/**
 * The free space that mongod keeps for its own work. A clone of the data files is deleted when less is
 * free, and a spool leaves this much.
 */
export const cloneReserve = (totalBytes: Bytes): Bytes =>
  Math.min(Math.max(GIB, totalBytes / 20), 5 * GIB, totalBytes / 4);

/** The share of the data that mongod must be able to overwrite while restic reads the clone. */
const CLONE_GROWTH = 0.1;

interface CloneVolume {
  readonly totalBytes: Bytes;
  readonly freeBytes: Bytes;
  readonly usedBytes?: Bytes;
  readonly reflinks?: boolean;
}

/** Why a member's files cannot be cloned; null if they can. */
export function cloneObstacle(volume: CloneVolume | null | undefined): string | null {
  if (volume?.reflinks === undefined)
    return 'its agent has not reported whether its volume supports reflinks';
  if (!volume.reflinks) return 'its volume does not support reflinks';
  return spaceObstacle(volume, CLONE_GROWTH * (volume.usedBytes ?? 0));
}

/**
 * Why a volume has too little space for an online snapshot. The snapshot may begin with as little space as it may leave.
 * Its files keep their growth and reuse it in the next pause, so asking for more would let one snapshot rule out the next.
 */
export function spaceObstacle(volume: CloneVolume, growth: Bytes = 0): string | null {
  const needed = cloneReserve(volume.totalBytes) + growth;
  return volume.freeBytes >= needed
    ? null
    : `a clone needs ${formatBytes(needed)} of free space on its volume`;
}

/** The space for new journal files: the lock starts one, and mongod prepares another. */
const NEW_JOURNAL: Bytes = 256 * MIB;

/** The space for a spool, if the files may grow by this much meanwhile. Negative if even their growth does not fit. */
export const spoolRoom = ({ totalBytes, freeBytes }: CloneVolume, growth: Bytes): Bytes =>
  freeBytes - cloneReserve(totalBytes) - NEW_JOURNAL - growth;

/** What the copy took. The hold is the lock of two passes or of a reflink clone, or the pause of checkpoints. */
const measureFields = {
  holdMillis: number.exactOptional(),
  /** The size of the local copy that restic has read after the hold. Such a snapshot has no rounds and no spool. */
  copyBytes: number.exactOptional(),
  /** The uploads before the hold. */
  rounds: number.exactOptional(),
  /** What restic wrote during the hold. */
  spoolBytes: number.exactOptional(),
  /** The part of `spoolBytes` for which the volume had no room, and which was uploaded during the hold. */
  overflowBytes: number.exactOptional(),
  /** How long the upload of the spool took. */
  uploadMillis: number.exactOptional(),
  /** By how much the data directory grew during the pause of checkpoints. */
  growthBytes: number.exactOptional(),
};
export type Measures = Pick<SnapshotMetadata, keyof typeof measureFields>;

/** Combines the measures of one member, or of a sharded cluster's parts: their largest time and count, and their total sizes. */
export function measuresOf(copies: readonly Measures[]): Measures {
  const entries = fieldNames(measureFields).flatMap((field) => {
    const values = copies.flatMap((copy) => copy[field] ?? []);
    const total = field.endsWith('Bytes') ? values.reduce((a, b) => a + b, 0) : Math.max(...values);
    return values.length === 0 ? [] : [[field, total]];
  });
  return Object.fromEntries(entries);
}

/** How a member's files were copied. Absent in the snapshots of earlier releases, which took two passes. */
const methodFields = {
  method: z.enum(['reflink', 'twoPass']).exactOptional(),
  /** Takes the place of `method`, whose values were fixed before online snapshots existed. */
  online: flag.exactOptional(),
  /** Why the method is `twoPass`. */
  methodReason: text.exactOptional(),
  /** Majority writes needed the member, and waited while it was locked. */
  stalledWrites: flag.exactOptional(),
};

/** `storage` is the database's own directory. */
const snapshotRepository = object({ storage, password: secretText });
export type SnapshotRepository = z.output<typeof snapshotRepository>;

/** Used as a file name and as a restic tag. */
export const snapshotName = text.regex(/^snapshot-[\w-]+$/);

/** What only the control plane knows about the database. */
const snapshotSource = object({
  uid: text,
  name: text,
  type: z.enum(['Standalone', 'ReplicaSet', 'ShardedCluster']),
  /** The non-default options that determine the format of the data files. */
  fileLayout: record(text),
  origin: backupOrigin.exactOptional(),
  /** The oplog archive continues the snapshot, instead of oplog chunks. */
  continuous: flag.exactOptional(),
});
export type SnapshotSource = z.output<typeof snapshotSource>;

const resticId = text.regex(/^[0-9a-f]{64}$/);

/** The fields of one part of a snapshot; see `SnapshotMetadata`. */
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
  ...methodFields,
  ...measureFields,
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
  ...methodFields,
  ...measureFields,
  startedAt: time,
  finishedAt: time,
  /** When the data was captured, by the agent's clock. The timestamp of `lastWrite` can be ahead of that. */
  capturedAt: time.exactOptional(),
  /** Present for a sharded cluster. The sizes above are then totals, the lock is the longest, and the rest is of the config servers. */
  cluster: clusterSnapshot.exactOptional(),
  /** Present in a continuation, whose `lastWrite` is the first entry of its history. */
  continues: continuation.exactOptional(),
});
export type SnapshotMetadata = z.output<typeof snapshotMetadata>;

/** The files of one replica set; undefined if the snapshot has no such replica set. */
export const partOfSet = (
  metadata: SnapshotMetadata,
  name: string,
): SnapshotMetadata | SnapshotPart | undefined =>
  (metadata.cluster?.parts ?? [metadata]).find(({ replicaSet }) => replicaSet === name);

export type MethodFields = Pick<SnapshotMetadata, keyof typeof methodFields>;

export const methodFieldsOf = ({
  method,
  online,
  methodReason,
  stalledWrites,
}: MethodFields): MethodFields => ({
  ...(method && { method }),
  ...(online && { online }),
  ...(methodReason && { methodReason }),
  ...(stalledWrites && { stalledWrites }),
});

export const snapshotJobs = {
  /** Runs on the member whose files are copied. */
  snapshot: {
    name: snapshotName,
    repository: snapshotRepository,
    source: snapshotSource,
    /** The spec allows the lock to stall writes. */
    interrupts: flag,
    /** The lock for a clone may stall writes, and must end within this time. */
    stallLimit: number.exactOptional(),
    /** Checkpoints may be paused. Nothing reads `isFirst`, but agents of 0.8.0 require it. */
    online: object({ isFirst: flag.exactOptional() }).exactOptional(),
    /** The highest upload rate, in bytes a second. */
    maxUploadRate: number.positive().exactOptional(),
    /** Belay has added the member only for backups, so the recorded settings leave it out. */
    backupMember: flag.exactOptional(),
    /** An earlier snapshot could not be restored, so the whole repository is read before its data is reused. */
    readData: flag,
    /**
     * The copies of the key files. With them, a repository that seems to be gone is continued, because a
     * new one would overwrite its config.
     */
    keyFiles: keyFiles.exactOptional(),
    /** There are no copies yet, but a snapshot has succeeded. So a storage that seems empty gets no new repository. */
    hasRepository: flag.exactOptional(),
    /** The job is a part of a sharded cluster's snapshot, and writes no metadata. The `later` parts run at the same time. */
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
    maxUploadRate: number.positive().exactOptional(),
    startedAt: time,
  },
};
export type ClusterSnapshotJob = UnionOf<typeof clusterSnapshotJobs>;

export const snapshotProgress = object({
  /** `awaitingLock` ends with the command `allowSnapshotLock`. The member is under `fsyncLock` only during `locked`, and a clone, a copy or a spool is uploaded during `confirming`. */
  stage: z.enum(['copying', 'awaitingLock', 'locked', 'confirming']),
  /** A snapshot that gives up its clone continues with two passes, and asks for another lock. */
  method: z.enum(['reflink', 'online', 'twoPass']).exactOptional(),
  /** The bytes done in the current pass over the files. */
  doneBytes: number,
  totalBytes: number,
  /** Set while restic keeps retrying a request. */
  storageError: text.exactOptional(),
});
export type SnapshotProgress = z.output<typeof snapshotProgress>;

export const isSnapshotName = (name: string): boolean => name.startsWith('snapshot-');
