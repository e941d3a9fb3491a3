/**
 * Snapshots: copies of a member's data files in a restic repository. In the database's directory of a storage,
 * `restic/` is the repository and `NAME.snapshot.json` is the `SnapshotMetadata` of each successful snapshot.
 */

import type { Secret } from '../base/secret.ts';
import { type Bytes, HOUR, type Millis } from '../base/units.ts';
import type { DatabaseSettings } from '../model/kinds/databaseSettings.ts';
import type { PbmStorage } from './storage.ts';

/** The longest time for which a member stays under `fsyncLock`. */
export const SNAPSHOT_LOCK_LIMIT: Millis = 2 * HOUR;

/** `storage` is the database's own directory, as for PBM. */
export interface SnapshotRepository {
  readonly storage: PbmStorage;
  readonly password: Secret<string>;
}

/** The position of an oplog entry: the two parts of its `ts`, and its `t`. */
export interface OpTime {
  readonly seconds: number;
  readonly increment: number;
  readonly term: number;
}

/** What only the control plane knows about the database. */
export interface SnapshotSource {
  readonly uid: string;
  readonly name: string;
  readonly type: 'Standalone' | 'ReplicaSet';
  /** The non-default options that determine the format of the data files. */
  readonly fileLayout: Readonly<Record<string, string>>;
}

/** Not encrypted, so that a storage can be listed without the password. Written last: without it, a snapshot is not usable. */
export interface SnapshotMetadata {
  readonly name: string;
  /** restic's id of the snapshot. */
  readonly id: string;
  /** The data directory within the snapshot, for `restic restore ID:PATH`. */
  readonly path: string;
  /** The last oplog entry in the files. It is majority-committed. */
  readonly lastWrite: OpTime;
  readonly mongodbVersion: string;
  readonly fcv: string;
  readonly replicaSet: string;
  readonly member: string;
  readonly source: SnapshotSource;
  readonly settings?: DatabaseSettings;
  /** The size of the files once they are restored. */
  readonly restoredBytes: Bytes;
  /** The growth of the repository. */
  readonly addedBytes: Bytes;
  readonly lockedMillis: Millis;
  readonly startedAt: Millis;
  readonly finishedAt: Millis;
}

/** Runs on the member whose files are copied. */
export interface SnapshotJob {
  readonly kind: 'snapshot';
  readonly name: string;
  readonly repository: SnapshotRepository;
  readonly source: SnapshotSource;
  /** The spec allows the lock to stall writes. */
  readonly interrupts: boolean;
  /** An earlier snapshot could not be restored, so the whole repository is read before its data is reused. */
  readonly readData: boolean;
}

export interface SnapshotProgress {
  /** `awaitingLock` ends with the command `pbmLock`. The member is under `fsyncLock` only during `locked`. */
  readonly stage: 'copying' | 'awaitingLock' | 'locked' | 'confirming';
  /** Of the current pass over the files. */
  readonly doneBytes: Bytes;
  readonly totalBytes: Bytes;
}

export const isSnapshotName = (name: string): boolean => name.startsWith('snapshot-');
