/** The contract between the control plane and an agent for Percona Backup for MongoDB (PBM). Times are Unix milliseconds. */

import type { Secret } from '../base/secret.ts';
import type { Bytes, Millis } from '../base/units.ts';
import type { ClusterSettings, DatabaseSettings } from '../model/kinds/databaseSettings.ts';
import type { SnapshotJob, SnapshotMetadata, SnapshotProgress } from './snapshot.ts';
import type { PbmStorage } from './storage.ts';

export type { PbmStorage };

/** Versioned separately from the member's config. A change never restarts mongod. */
export interface PbmGoal {
  /** A lower version than the agent's is refused. */
  readonly version: number;
  readonly run: boolean;
  /** Used by pbm-agent and the pbm CLI. It must exist on this replica set and on the config servers. */
  readonly login: PbmLogin;
  /** Used when `login` is rejected, during a password rotation. */
  readonly nextLogin?: PbmLogin;
  /** The CAs of all S3 storages in use, trusted in addition to the system's. */
  readonly storageCaPem?: string;
  /** The only backup directories that pbm-agent may see. Absent: it is not confined. */
  readonly storagePaths?: readonly string[];
  /** Of the filesystem storages. */
  readonly storageMarkers?: readonly StorageMarker[];
  /** A physical restore: neither mongod nor pbm-agent is started again after it exits. */
  readonly physicalRestore?: boolean;
}

export interface StorageMarker {
  /** The database's directory in the storage. */
  readonly path: string;
  readonly file: string;
  /** PBM is configured for this storage, so pbm-agent runs only while the file exists. */
  readonly main: boolean;
}

interface PbmLogin {
  readonly user: string;
  readonly db: string;
  readonly password: Secret<string>;
}

/** Work that the agent journals and then runs in the background, one job at a time per member. */
export type PbmJob =
  | SnapshotJob
  | {
      /** Replaces PBM's config. If the storage changes, or with `resync`, it ends when the resync has ended. */
      readonly kind: 'configure';
      readonly storage: PbmStorage;
      readonly pitr: {
        readonly enabled: boolean;
        readonly oplogSpanMin?: number;
        readonly compression?: string;
      };
      readonly resync?: boolean;
      /** Saves the oplog without a base backup of PBM's. When the job ends, every later write will be saved. */
      readonly oplogOnly?: {
        /** The data was restored, so the saved oplog must not be continued. */
        readonly restart: boolean;
        /** A backup of PBM's to continue from, if no saved oplog follows it yet. */
        readonly base?: string;
      };
    }
  /** Turning it off ends when oplog slicing has stopped. */
  /** `saveRest` also saves the oplog after the last chunk, once slicing has stopped. */
  | { readonly kind: 'setPitr'; readonly enabled: boolean; readonly saveRest?: boolean }
  /** Adds or replaces a profile and reads its backups. */
  | { readonly kind: 'addProfile'; readonly name: string; readonly storage: PbmStorage }
  | { readonly kind: 'removeProfile'; readonly name: string }
  | { readonly kind: 'resync'; readonly profile?: string }
  | {
      readonly kind: 'backup';
      readonly type: 'logical' | 'physical';
      readonly profile?: string;
      readonly compression?: string;
    }
  /** Succeeds if PBM does not know the backup. */
  | { readonly kind: 'deleteBackup'; readonly name: string }
  /** Deletes oplog chunks on the main storage, all of them without `olderThan`. */
  | {
      readonly kind: 'deletePitr';
      readonly olderThan?: Millis;
      /** `olderThan` is the time of a snapshot, which PBM does not know. The chunk that contains it stays. */
      readonly snapshot?: boolean;
    }
  | {
      readonly kind: 'restore';
      readonly backup: string;
      /** Rounded down to the second. Writes made in that second are not restored. */
      readonly time?: Millis;
      readonly namespaces?: readonly string[];
      /** Target replica set name to source replica set name. */
      readonly remap?: Readonly<Record<string, string>>;
      /** Required for a physical backup: the main storage, where PBM records progress while mongod is down. */
      readonly physical?: PbmStorage;
      /** Leaves the oplog and the result as PBM has them. */
      readonly skipChecks?: boolean;
    };

/** Member commands. Each is done as soon as the agent has it on disk; the result appears in `PbmFacts`. */
export type PbmCommand =
  | { readonly kind: 'pbmGoal'; readonly goal: PbmGoal }
  /** For a member of the replica set, or of the config servers. A known `requestId` is never run again. */
  | { readonly kind: 'pbmStart'; readonly requestId: string; readonly job: PbmJob }
  /** Cancels a queued job or a running backup. An unknown `requestId` is recorded as cancelled, so it cannot start later. */
  | { readonly kind: 'pbmCancel'; readonly requestId: string }
  /** Lets a snapshot in the stage `awaitingLock` lock its member. */
  | { readonly kind: 'pbmLock'; readonly requestId: string };

export interface PbmRequest {
  readonly id: string;
  /** All but `running` are final. Only a restore can be `unknown`: it was or may have been started, and PBM went silent. */
  readonly state: 'running' | 'succeeded' | 'failed' | 'cancelled' | 'unknown';
  readonly startedAt: Millis;
  readonly finishedAt?: Millis;
  /** PBM's name for the backup or restore. A failed restore without a name never reached PBM. */
  readonly name?: string;
  /** What the job waits for, PBM's stage, or the error. */
  readonly message: string;
  /** The result of a backup job. */
  readonly backup?: PbmBackup;
  /** Of a logical restore: the replicated settings that the source had at the target time. */
  readonly settings?: ClusterSettings;
  /** Of a running snapshot. */
  readonly progress?: SnapshotProgress;
}

export interface PbmBackup {
  readonly name: string;
  readonly type: string;
  /** A backup without a recent heartbeat is `failed`. */
  readonly state: 'running' | 'succeeded' | 'failed' | 'cancelled';
  readonly error?: string;
  /** Why a full restore of this successful backup would fail or differ from the source. */
  readonly problem?: string;
  /** Absent on the main storage. */
  readonly profile?: string;
  readonly sizeBytes: Bytes;
  readonly startedAt: Millis;
  readonly finishedAt: Millis;
  readonly restoreTo: Millis;
  readonly mongodbVersion: string;
  readonly fcv: string;
  readonly replicaSets: readonly { readonly name: string; readonly configServer: boolean }[];
  /** Absent in PBM's inventory, and for a backup without a record. */
  readonly settings?: DatabaseSettings;
  /** Present if `type` is `snapshot`. PBM's inventory has none. */
  readonly snapshot?: SnapshotMetadata;
}

/** Oplog without a gap on every replica set. A time is restorable if `start <= base.restoreTo < time <= end`. */
export interface PbmRange {
  readonly start: Millis;
  readonly end: Millis;
  /** Why later oplog does not extend the range. */
  readonly endReason?: string;
}

/** The `endReason` of a range after which saving stopped. Only the control plane knows whether a restore stopped it. */
export const OPLOG_NOT_SAVED = 'the oplog has a gap, in which it was not saved';

/** The contents of PBM's control collections. */
export interface PbmInventory {
  /** `storageLocation` of the main storage; null before the first config. */
  readonly storage: string | null;
  readonly profiles: readonly string[];
  /** `host` is `host:port`. Includes removed members, which are not `ok`. */
  readonly nodes: readonly {
    readonly replicaSet: string;
    readonly host: string;
    readonly ok: boolean;
    /** The storage lacks PBM's marker file. */
    readonly storageEmptied?: boolean;
    readonly error?: string;
  }[];
  /** Holders of PBM's locks, except oplog slicing. `stale`: the heartbeat is over 30 s old, and the lock blocks nothing. */
  readonly operations: readonly {
    readonly type: string;
    readonly replicaSet: string;
    readonly stale: boolean;
  }[];
  /** A collection is being resharded or moved. */
  readonly resharding?: boolean;
  /** Newest first, whatever their replica set names. */
  readonly backups: readonly PbmBackup[];
  readonly pitr: {
    readonly enabled: boolean;
    readonly running: boolean;
    readonly error?: string;
    /** Slicing cannot continue from the last chunk. */
    readonly needsBase?: boolean;
    readonly ranges: readonly PbmRange[];
    /** The ranges have not been split at the operations that a restore cannot cross. */
    readonly unchecked?: boolean;
  };
}

/** `MemberFacts.pbm`, absent until the member has a goal. Messages are redacted. */
export interface PbmFacts {
  /** The goal on the agent's disk. */
  readonly goalVersion: number;
  /** The last goal that took effect: pbm-agent listened for commands with it, or was stopped. */
  readonly acknowledged: number;
  readonly agent: 'stopped' | 'installing' | 'starting' | 'running' | 'failed';
  /** Installation progress, or why pbm-agent is not running. The agent keeps retrying. */
  readonly message: string;
  readonly version: string | null;
  /** Why pbm-agent could not be confined to its goal's `storagePaths`. */
  readonly unconfined?: string;
  /** The paths of the goal's `storageMarkers` whose files this host does not see. Absent if the goal has none. */
  readonly unmounted?: readonly string[];
  /** This member's latest requests, oldest first. */
  readonly requests: readonly PbmRequest[];
  /** Reported by the primary of the replica set or of the config servers. Null elsewhere, and when it cannot be read. */
  readonly inventory: PbmInventory | null;
}

/** Reads the marker file at the top of a storage, after writing or removing it. */
export interface MarkerCommand {
  readonly kind: 'marker';
  readonly storage: PbmStorage;
  readonly name: string;
  readonly action: 'read' | 'write' | 'remove';
}

/** Direct access to a storage from a host. Needs neither a database nor PBM. All are idempotent. */
export type StorageCommand = {
  readonly storage: PbmStorage;
  /** The directory has snapshots, which an older agent would overlook. With the password, `list` also checks their data. */
  readonly snapshots?: { readonly password?: Secret<string> };
} & (
  | /** Writes, reads, lists and deletes a small file. */ { readonly kind: 'check' }
  | MarkerCommand
  /** Finds PBM directories at or below the prefix. */
  | { readonly kind: 'list' }
  /** Checks the files of a backup, and the oplog that a restore would replay. `skipChecks` only checks that they exist. */
  | {
      readonly kind: 'verify';
      readonly backup: string;
      readonly time?: Millis;
      readonly namespaces?: readonly string[];
      readonly skipChecks?: boolean;
    }
  /** Deletes one backup's files, also those of an unfinished one. */
  | { readonly kind: 'deleteBackup'; readonly backup: string }
  /** Deletes the backups, snapshots, oplog chunks and markers directly at the prefix, and no other files. */
  | { readonly kind: 'purge' }
);

export interface StoredBackups {
  /** Relative to the storage; empty for the storage itself. */
  readonly prefix: string;
  readonly backups: readonly PbmBackup[];
  readonly ranges: readonly PbmRange[];
}

export type StorageResult =
  | {
      readonly ok: true;
      /** For `list`, and for `verify` with the one backup. */
      readonly found: readonly StoredBackups[];
      /** For `verify`: the `db.collection` names in a logical backup. */
      readonly namespaces?: readonly string[];
      /** Their UUIDs in hex; empty for a view or a time series collection. */
      readonly uuids?: Readonly<Record<string, string>>;
      /** For `marker`. `mounted`: it is on another file system than the root directory. */
      readonly marker?: { readonly present: boolean; readonly mounted: boolean };
    }
  | {
      readonly ok: false;
      /** `StorageUnavailable` may pass on a retry. */
      readonly code:
        | 'StorageUnavailable'
        | 'StorageAccessDenied'
        | 'StorageNotMounted'
        | 'BackupIncomplete'
        | 'OplogMissing';
      /** A `verify`, or the deletion of a snapshot, is still running. Send it again. */
      readonly pending?: boolean;
      readonly message: string;
    };

/** Identifies a storage without its credentials. */
export function storageLocation(
  storage:
    | { readonly path: string }
    | { readonly endpointUrl?: string; readonly bucket: string; readonly prefix?: string },
): string {
  if ('path' in storage) return storage.path;
  const { endpointUrl, bucket, prefix } = storage;
  return [endpointUrl ? endpointUrl.replace(/\/+$/, '') : 's3:/', bucket, prefix].filter(Boolean).join('/');
}

export const isPbmCommand = (command: { readonly kind: string }): command is PbmCommand =>
  command.kind.startsWith('pbm');
