/** What the backup planner observes and persists, and its steps. It includes the types of each method. */

import type { Bytes, Millis } from '../../../../base/units.ts';
import type { Backup, BackupPolicy, BackupStorage } from '../../../../model/index.ts';
import type { StoredName } from '../../../../model/kinds/backup.ts';
import type { FailingHost } from '../../../../model/kinds/backupStorage.ts';
import type { DrillSummary } from '../../../../model/kinds/drill.ts';
import type { ArchiveFacts, ArchiveFields, WriteCount, Writes } from '../../../../protocol/archive.ts';
import type { BackupInfo } from '../../../../protocol/backupInfo.ts';
import type { OplogSpan } from '../../../../protocol/continuation.ts';
import type { LastRestore } from '../../../../protocol/dataDirectory.ts';
import type { FileFault } from '../../../../protocol/readBack.ts';
import type { SnapshotPart, SnapshotSource } from '../../../../protocol/snapshot.ts';
import type { StorageMarker } from '../../../../protocol/storage.ts';
import type { GOAL_STEP, JOB_STEP } from '../../core/stepNames.ts';
import type { PbmState, PbmStep, PbmTask } from './pbm/types.ts';

export type BackupStatus = NonNullable<Backup['status']>;

export type StorageFinding = NonNullable<NonNullable<BackupStorage['status']>['findings']>[number];

export type StorageIdentity = NonNullable<NonNullable<BackupStorage['status']>['identity']>;

export interface UnreportedBackup {
  readonly uid: string;
  readonly metadata: BackupInfo;
}

export interface DesiredBackup
  extends Pick<
    BackupPolicy,
    | 'storage'
    | 'compression'
    | 'snapshotMethod'
    | 'maxWriteStall'
    | 'maxUploadRate'
    | 'maxRestoreTime'
    | 'replacePbmConfig'
    | 'proof'
    | 'snapshotMemberTags'
    | 'drill'
  > {
  readonly schedules: NonNullable<BackupPolicy['schedules']>;
  readonly pitr: boolean;
  readonly oplogSpan: Millis;
  /** The agents archive the oplog, instead of PBM. It implies `pitr`. */
  readonly continuous?: {
    readonly window: Millis;
    readonly interval: Millis;
    /** The other storages with a recovery window. Absent if there are none. */
    readonly copies?: readonly {
      readonly storage: string;
      readonly window: Millis;
      readonly readBackPeriod?: string;
    }[];
  };
}

/** A restore to a later time has failed on the oplog, so the backup's range ends here. */
export interface ReplayLimit {
  readonly until: Millis;
  readonly message: string;
  /** The end of the damaged file, if one was the cause. A restore across it removes the limit. */
  readonly damagedUntil?: Millis;
}

/** How far the files in a database's directory have been read back. */
export interface ReadBackProgress {
  /** The number of readings, and the end of the last. */
  readonly count: number;
  readonly at: Millis;
  /** The period of the latest round, or 0 if it follows the proofs. */
  readonly period: Millis;
  /** When that round and its last turn began. */
  readonly since: Millis;
  readonly turnAt: Millis;
  /** The position in the round; null between two rounds. */
  readonly after: string | null;
  readonly readBytes: Bytes;
  readonly totalBytes: Bytes;
  /** When the last round began that has read every file. */
  readonly completeSince?: Millis;
  /** The proof that paid for the last turn, and the bytes that the turn has not spent. */
  readonly proofAt?: string | undefined;
  readonly credit: Bytes;
  readonly faults: readonly FileFault[];
  /** Identifies the snapshots that seemed damaged at the last reading. */
  readonly doubts: string;
  readonly doubtedSince?: Millis | undefined;
  /** Why the last reading had no result, and how many in a row have failed or left files unread. */
  readonly failure?: string | undefined;
  readonly failures?: number;
}

/** A Backup object of the database. */
export interface BackupRequest {
  readonly uid: string;
  readonly name: string;
  readonly createdAt: Millis;
  readonly spec: Backup['spec'];
  readonly status: Partial<BackupStatus>;
  /** The status in the store, if heartbeats have extended its range since. */
  readonly stored?: Partial<BackupStatus>;
  readonly cancelRequested: boolean;
  readonly deleting: boolean;
  /** Why the last drill could not restore it. */
  readonly drillFailure?: string | undefined;
  /** The last drill has validated its collections. */
  readonly validated?: true;
  /** Why its contents made a restore fail. */
  readonly restoreFailure?: string | undefined;
  readonly replayLimit?: ReplayLimit | undefined;
  /** When a restore last found damage in files that other snapshots may share. */
  readonly damageFoundAt?: Millis | undefined;
  readonly readBack?: ReadBackProgress | undefined;
  /** The unfinished restore or clone that depends on it. */
  readonly neededBy: string | null;
}

/** A deletion on a storage that keeps failing. */
export interface FailedDeletion {
  readonly storage: string;
  /** The name of the backup. Absent for a deletion of old oplog. */
  readonly backup?: string;
  readonly error: string;
}

/** How an S3 storage is reached. */
export interface S3Access {
  /**
   * The storage's keys; absent if the host's identity is used. The fingerprint changes with the keys,
   * and is null while their Secret is missing.
   */
  readonly keys?: { readonly secret: string; readonly fingerprint: string | null };
  /** The storage has `client: minio`. */
  readonly minio?: true;
}

export interface ObservedStorage {
  readonly s3?: S3Access | undefined;
  /** URL or path of the database's own folder. */
  readonly location: string;
  /** Changes with the spec and the credentials. */
  readonly revision: string;
  /** The storage's type can hold only snapshots and the oplog archive. */
  readonly snapshotsOnly?: boolean;
  /** The storage names a password for snapshots. */
  readonly encrypted?: boolean;
  /** The storage's `requireEncryptedClones` is false. */
  readonly allowsUnencryptedClones?: true;
  /** Changes with that password; null while its Secret is missing. */
  readonly passwordRevision?: string | null;
  /** When the last check of the current spec began; null before the first. */
  readonly checkedAt: Millis | null;
  /** The reason and message of its Ready condition, if that is False. */
  readonly problem: { readonly reason: string; readonly message: string } | null;
  /** Uids of the Backups whose files are gone. */
  readonly missing: readonly string[];
  readonly findings?: readonly StorageFinding[];
  /** Uids of the Backups that the last check skipped. */
  readonly unchecked?: readonly string[];
  /** Why a folder with backups of the database could not be listed. */
  readonly listingFailure?: string | undefined;
  readonly unreported?: readonly UnreportedBackup[];
  readonly hostsWithoutMarker?: readonly string[];
  readonly failingHosts?: readonly FailingHost[];
  /** With `spec.extendLocks`. */
  readonly locks?: Partial<NonNullable<BackupStorage['status']>['protection']>;
}

/** What a member reports about its archives. */
export interface MemberArchives extends ArchiveFields<ArchiveFacts> {
  readonly member: string;
  readonly replicaSet: string;
}

export interface ObservedBackups {
  /** Oldest first. */
  readonly backups: readonly BackupRequest[];
  readonly storages: ReadonlyMap<string, ObservedStorage>;
  /** The access to the storage that the active restore reads. */
  readonly sourceAccess?: S3Access | undefined;
  /** The reports of the members of removed shards, until they are deleted. */
  readonly removedMembers?: readonly MemberArchives[];
  /** When the last Restore ended that replaced all data by a backup from another directory; 0 if none is known. */
  readonly replacedAt?: Millis;
  /** While a clone awaits its data: changes with the storage of its source, with that storage's Secrets, and with its checks' results. */
  readonly sourceRevision?: string;
  /** The results of the drills, which show how fast a restore is. */
  readonly drills?: DrillSummary | undefined;
  /** Heartbeats cause no plan, and their absence does. */
  readonly isSteady?: boolean;
  /** The CAs of all storages that the database reads or writes. */
  readonly caPem: string;
  /** See `BackupGoal.storagePaths`. */
  readonly storagePaths?: readonly string[];
  readonly storageMarkers?: readonly StorageMarker[];
  /** Hosts that run the simulator, which has no backups. */
  readonly simulatedHosts: readonly string[];
  /** A maintenance task that was refused because of a backup and still waits. */
  readonly waitingTask: string | null;
}

export type JobTask = BackupTask | PbmTask;

export interface BackupTask {
  readonly kind: 'backup';
  readonly uid: string;
  readonly name: string;
  readonly type: Backup['spec']['type'];
  readonly compression: string;
  readonly storage: string;
  /** The storage is not the main one. */
  readonly profile: boolean;
  readonly provenance: Pick<BackupStatus, 'source' | 'prefix' | 'destination'>;
  /** PBM stops the balancer during a backup, and leaves it stopped if pbm-agent dies. */
  readonly balancerWasOn: boolean;
  /** For a sharded cluster, that of the config servers. It comes first, and creates or repairs the repository. */
  readonly snapshot?: SnapshotTask;
  readonly cluster?: ClusterTask;
}

/** The shards' tasks and the other data of a sharded cluster's snapshot. */
export interface ClusterTask {
  readonly shards: readonly SnapshotTask[];
  /** See `ClusterSnapshotJob.balancer`. */
  readonly balancer: boolean;
  /** The finished parts. Once there is one, the task is to complete the snapshot. */
  readonly taken: readonly SnapshotPart[];
}

/** See `SnapshotJob`. */
export interface SnapshotTask {
  readonly name: string;
  readonly member: string;
  readonly source: SnapshotSource;
  readonly interrupts: boolean;
  readonly stallLimit?: Millis;
  readonly online?: { readonly isFirst: boolean };
  readonly maxUploadRate?: number;
  readonly backupMember?: boolean;
  readonly readData: boolean;
  readonly part?: 'first' | 'later';
}

/** An automatic backup is being cancelled for a person's request. */
export interface Yielding {
  /** The request, such as `restore shop-1`. */
  readonly to: string;
  /** The backup's `spec.schedule`. */
  readonly schedule: string;
}

export interface RunningJob extends StoredName {
  readonly requestId: string;
  readonly via: string;
  readonly task: JobTask;
  readonly startedAt: Millis;
  /** The incarnation of the agent that has accepted the job. */
  readonly acceptedBy?: string;
  readonly cancelSent?: true;
  readonly yielding?: Yielding;
  /** The member of a snapshot is, or may soon be, under `fsyncLock`. It keeps its maintenance lock meanwhile. */
  readonly locked?: boolean;
  /** Why a snapshot that is ready for its lock does not get it. */
  readonly lockWait?: string | null;
  /** The first failure of a pbm-agent during the job. PBM itself only notices a missing heartbeat. */
  readonly agentFailure?: string;
  /** Since when no agent has reported the job. */
  readonly silentSince: Millis | null;
  /** The running snapshots of a cluster's shards. This job is sent when they have all succeeded. */
  readonly parts?: readonly RunningJob[];
  /** How the first part ended that did not succeed. The others are being cancelled. */
  readonly failure?: { readonly state: 'failed' | 'cancelled'; readonly message: string };
}

export interface ScheduleState {
  readonly name: string;
  readonly cron: string;
  readonly next: Millis;
  /** When `next` was set. */
  readonly plannedAt?: Millis;
  readonly skipped: number;
  /** When the schedule got this `cron`. */
  readonly since?: Millis;
  /** When it last created a Backup. */
  readonly ranAt?: Millis;
  /** The run at this time has taken no snapshot, and awaits a proof of the oplog until then. */
  readonly provingSince?: Millis | undefined;
}

/** The totals of a replica set's writes at one time. */
export interface WriteSample extends Writes {
  readonly at: Millis;
}

/** How much a replica set has written, by the counts of its archivers. */
export interface WriteLog {
  /** The start of its first day. */
  readonly origin: Millis;
  /** The last count that was added. */
  readonly count: WriteCount;
  /** Oldest first. */
  readonly samples: readonly WriteSample[];
}

/** Tracks the backup that the saved oplog continues from. */
export interface BaseState {
  /** Oplog cannot be replayed across a change of this value. */
  readonly timeline: string;
  /** Only a backup that started at or after this time is a base. */
  readonly since: Millis;
  readonly attempts: number;
}

/** What each destination records about its base backups. */
export interface BaseRecords {
  readonly base: BaseState | null;
  /** The last base backup that was taken because the restorable range had ended, and the least time until the next. */
  readonly renewal?: { readonly at: Millis; readonly delay: Millis };
}

export interface ArchiveTarget {
  readonly storage: string;
  readonly location: string;
  /** Changes with the storage's spec, credentials and password. */
  readonly revision: string;
  readonly interval: Millis;
  /** Only in a member's goal: see `ArchiveGoal`. */
  readonly soleUploader?: true;
}

/** Where the data of the last restore, undo, rollback or fork came from. */
export interface DataOrigin {
  readonly epoch: number;
  /** After a fork, which begins no epoch, this names the continuation. */
  readonly forkId?: number;
  /** The directory with that data's snapshots and archive. */
  readonly prefix: string;
  /** The stored name of the restored backup. Absent if kept data has returned. */
  readonly backup?: string;
  readonly cut?: NonNullable<OplogSpan['cut']>;
  /** The storages that get a continuation, and those that still await it. */
  readonly storages: readonly string[];
  readonly pending: readonly string[];
  /** Why a storage gets no continuation. */
  readonly obstacle?: string;
}

interface PrunedArchive {
  /** The oplog before this time is deleted. */
  readonly before: Millis;
  readonly done: boolean;
  /** When the members stopped archiving to this storage. */
  readonly leftAt?: Millis;
}

export interface RemovedShard {
  readonly name: string;
  /** Since when the other replica sets have been archiving, which shows that the storage works. */
  readonly othersFollowSince?: Millis;
}

/** The state of the oplog archive. It stays after `recoveryWindow` is removed, so that the snapshots and their oplog still expire. */
export interface ArchiveState {
  readonly window: Millis;
  readonly target?: ArchiveTarget;
  /** The targets of `spec.backup.copies`. */
  readonly copies?: readonly ArchiveTarget[];
  /** An earlier destination, which gets the oplog until the new ones have a base snapshot. It also outlasts a suspension. */
  readonly previous?: ArchiveTarget;
  /** The start of the last upload before a deletion or suspension. */
  readonly stoppingSince?: Millis;
  /** The members have not reported that this last upload succeeded. */
  readonly lastUploadPending?: true;
  /** The last upload before a deletion has failed. The members archive again, and the deletion waits until they succeed. */
  readonly holdsDeletion?: true;
  /** Since when each member has been caught up whose own oplog may begin after the end of the archive. */
  readonly newMembers?: Readonly<Record<string, Millis>>;
  /** During the removal of a shard: why the archive that a snapshot needs does not follow the writes. */
  readonly behind?: string;
  /** The removed shards whose members stay until their oplog is archived up to the removal. */
  readonly removedShards?: readonly RemovedShard[];
  /** For each storage that has been a target. */
  readonly pruned: Readonly<Record<string, PrunedArchive>>;
}

interface SentGoal {
  readonly version: number;
  readonly hash: number;
  /** For a goal with PBM and archives: the hash without the archives. */
  readonly pbmHash?: number;
  /** The member has never been told to run PBM. */
  readonly withoutPbm?: true;
}

export interface BackupState extends PbmState, BaseRecords {
  /** The goal last sent to each member. */
  readonly goals: Readonly<Record<string, SentGoal>>;
  readonly archive?: ArchiveState;
  readonly origin?: DataOrigin | undefined;

  /** The last rotation of the backup user's password. */
  readonly rotation: { readonly uid: string; readonly staged: boolean } | null;
  readonly caPem: string;
  readonly storagePaths?: readonly string[];
  readonly storageMarkers?: readonly StorageMarker[];
  /** The active restore, during which `caPem`, `storagePaths` and `storageMarkers` stay fixed. */
  readonly restoreUid: string | null;
  /** A restore has stopped the backups. */
  readonly restoring: boolean;

  /** Storages that the database may have written to. */
  readonly used: readonly string[];
  readonly job: RunningJob | null;
  /** Results that their Backup objects do not show yet. */
  readonly ended: readonly { readonly uid: string; readonly status: Partial<BackupStatus> }[];
  /** When the last backup or restore ended. Queued backups time their wait from then. */
  readonly idleSince: Millis;
  /** The members of the snapshot that ended last. */
  readonly lastLocked?: readonly string[];
  readonly schedules: readonly ScheduleState[];
  /** By the name of the replica set. */
  readonly writes?: Readonly<Record<string, WriteLog>> | undefined;
  /** By the storages of `spec.backup.copies`. */
  readonly copies?: Readonly<Record<string, BaseRecords>>;
  /** The last restore that a successful backup has followed. */
  readonly coveredRestore: Millis | null;
  /** When the latest restores and undos replaced the data, oldest first. */
  readonly restores?: readonly Millis[];

  /** The storages that were searched after the state restore with this `State.restoredAtVersion`. */
  readonly searched?: { readonly restoredAtVersion: number; readonly storages: readonly string[] };
}

/** What a storage shows of the time after a state backup. */
export interface StorageSearch {
  /** The database's newest directory. */
  readonly directory: string;
  /** The results of the Backups that the state shows as unfinished. */
  readonly finished: readonly { readonly uid: string; readonly status: Partial<BackupStatus> }[];
}

/** The latest restorable state of one history. */
export interface RecoveryPoint {
  readonly directory: string;
  readonly backup: string;
  /** The uid of the Backup. Absent in the state of 0.4.0. */
  readonly uid?: string;
  readonly time: Millis;
  readonly replaysOplog: boolean;
  /** Restores the writes of the last second too, which `time` leaves out. */
  readonly position?: string;
}

export interface EarlierData {
  /** What `spec.dataSource` restored. */
  readonly source?: { readonly directory: string; readonly database: string };
  /** The data that the database lacks, likeliest first. Absent until the storages have been searched. */
  readonly missing?: readonly RecoveryPoint[];
  /** Present if the members have started from older data than the storage has. */
  readonly outdated?: OutdatedData;
  /** The members stay stopped until a user chooses. Absent if Belay 0.8.0 has found the outdated data, and has let it serve. */
  readonly holds?: true;
  /** The member whose own agent has found the outdated data, with its epoch and the directory of the backups at that time. */
  readonly found?: { readonly member: string; readonly epoch: number; readonly directory: string };
}

/** A directory with later data. In the database's own, a backup has that data if it begins `before` one time and `reaches` another. */
export interface LaterData {
  readonly directory: string;
  readonly before?: Millis;
  readonly reaches?: Millis;
}

export interface OutdatedData {
  /** Newest first. */
  readonly directories: readonly LaterData[];
  /** The election term of the lost writes, which running applications remember. */
  readonly term?: number;
}

/** What a member's agent is to run. Each method sets its own fields. */
export interface MemberGoal extends ArchiveFields<ArchiveTarget> {
  /** The member accepts jobs. */
  readonly run: boolean;
  readonly pbm?: true;
  readonly restored?: LastRestore;
}

export interface GoalStep extends MemberGoal {
  readonly kind: typeof GOAL_STEP;
  readonly member: string;
  readonly version: number;
  readonly hash: number;
}

/** A Backup that has not started. `task` is null while it must wait. */
export interface QueuedBackup {
  readonly backup: BackupRequest;
  readonly task: BackupTask | null;
}

export type BackupStep =
  /** Writes a continuation to a storage. `primaries` has one member of each replica set. */
  | { readonly kind: 'recordContinuation'; readonly storage: string; readonly primaries: readonly string[] }
  /** Writes the record of a fork into the directory that the database has left. */
  | { readonly kind: 'sealDirectory'; readonly storage: string; readonly directory: string }
  /** The primaries of the forced replica sets save the abandoned writes from the archive there. */
  | {
      readonly kind: 'saveAbandoned';
      readonly storage: string;
      readonly directory: string;
      readonly primaries: readonly string[];
    }
  /** Searches the storages for earlier backups under the database's name, and imports the latest. */
  | {
      readonly kind: 'findEarlierData';
      readonly database: string;
      readonly storages: readonly string[];
      /** The namespace's directory on each storage. Absent before 0.7.0. */
      readonly places?: readonly string[];
    }
  /** Registers the backups that are newer than the restored state, and removes those that have expired since. */
  | { readonly kind: 'searchStorage'; readonly storage: string }
  | GoalStep
  | PbmStep
  /** Runs the storage command `pruneOplog`. */
  | {
      readonly kind: 'pruneOplog';
      readonly storage: string;
      readonly before: Millis;
      readonly chunksBefore: Millis;
    }
  | {
      readonly kind: typeof JOB_STEP;
      readonly via: string;
      readonly requestId: string;
      readonly task: JobTask;
      /** An earlier send may have reached the agent. */
      readonly resend: boolean;
    }
  | {
      readonly kind: 'lockSnapshot';
      readonly member: string;
      readonly requestId: string;
      readonly resend: boolean;
      /** Writes need the member, and wait for at most the job's `stallLimit`. */
      readonly stallsWrites?: true;
    }
  | {
      readonly kind: 'cancelBackup';
      readonly via: string;
      readonly requestId: string;
      readonly yielding?: Yielding;
    }
  | {
      readonly kind: 'createBackup';
      readonly name: string;
      readonly schedule: string;
      readonly storage: string;
      readonly type: Backup['spec']['type'];
      /** The restorable range has ended. */
      readonly renewal?: true;
    }
  | { readonly kind: 'expireBackup'; readonly uid: string; readonly name: string }
  /** Deletes the database's own folders on a storage, and the Backup objects in them. */
  | { readonly kind: 'purgeBackups'; readonly storage: string };
