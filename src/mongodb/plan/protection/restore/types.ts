/** What the planner observes and persists about restores. */

import type { RestorePoint } from '../../../../base/oplogPosition.ts';
import type { Revocation } from '../../../../base/revocations.ts';
import type { Period } from '../../../../base/uncertainTimes.ts';
import type { Bytes, Millis } from '../../../../base/units.ts';
import type { DataSource } from '../../../../model/index.ts';
import type { StoredName } from '../../../../model/kinds/backup.ts';
import type { OplogFileUse } from '../../../../model/kinds/oplogFile.ts';
import type { Replay } from '../../../../model/kinds/replay.ts';
import type { Restore } from '../../../../model/kinds/restore.ts';
import type { RestoreCause } from '../../../../model/kinds/restoreCause.ts';
import type { Omissions } from '../../../../model/kinds/restoreOmissions.ts';
import type { RevertResult } from '../../../../model/kinds/revert.ts';
import type { Transform } from '../../../../model/kinds/transform.ts';
import type { ClusterSettings, DatabaseSettings } from '../../../../protocol/databaseSettings.ts';
import type { ExpiryGoal } from '../../../../protocol/expiry.ts';
import type { ReplSetConfig } from '../../../../protocol/facts.ts';
import type { IndexName, Transformed } from '../../../../protocol/recovery.ts';
import type { AppliedUser } from '../../changes/users/types.ts';
import type { JobRecord } from '../../core/jobRecord.ts';
import type { ReplicaSetState } from '../../core/replicaSetState.ts';
import type { PbmStage, PbmWaitStage } from './pbm/types.ts';

/** The provenance of a finished Backup. It does not depend on the source database, which may be gone. */
export interface RestoreSource extends StoredName {
  readonly namespace: string;
  readonly name: string;

  readonly physical: boolean;
  /** restic's id of a snapshot, and the size of its files. */
  readonly snapshot?: { readonly id: string; readonly filesBytes: Bytes };
  /** The backup's oplog is in the archive. */
  readonly continuous?: true;
  /** For a snapshot of a recovery window: the election term of its last write. */
  readonly term?: number;
  /** For a continuation: the time of the snapshot that has the files. */
  readonly snapshotTime?: Millis;
  /** The BackupStorage, and the source database's directory on it. */
  readonly storage: string;
  readonly prefix: string;
  /** The storages whose archives are read where that of `storage` is damaged. */
  readonly otherArchives?: readonly string[];
  readonly database: string;
  readonly replicaSets: readonly {
    readonly name: string;
    readonly shardIndex: number | null;
    readonly fileLayout?: Readonly<Record<string, string>>;
    /** The replica set's share of a sharded cluster's snapshot, with restic's id of its oplog. */
    readonly part?: { readonly id: string; readonly filesBytes: Bytes; readonly oplog: string };
  }[];
  readonly version: string;
  readonly fcv: string;
  readonly sizeBytes?: Bytes;
  readonly restoreTo: Millis;
  /** The end of the oplog that follows this backup without a gap. */
  readonly restorableUntil: Millis | null;
  readonly rangeEndReason?: string;
  /** Where its own data ends in the oplog. Read it with `startOf`. */
  readonly start?: RestorePoint;
  /** The position after the last archived write. */
  readonly latest?: RestorePoint;
  /** The periods in which timestamps were not the time of day. */
  readonly uncertain?: readonly Period[];
  /** Absent if the backup has no record of them. */
  readonly settings?: DatabaseSettings;
}

/** One of several ways to restore the same data. */
export interface SourceChoice {
  readonly backup: string;
  readonly storage: string;
  /** Why its storage is unlikely to work. */
  readonly problem?: string;
  readonly fields: Pick<RestoreRequest, 'source' | 'time' | 'increment' | 'sourceStorage'>;
}

export type SkippedSource = NonNullable<NonNullable<Restore['status']>['skipped']>[number];

/** What the present knows about the users in a restore's data. Their names are like `db.name`. */
export interface KnownAccess {
  /** Those of the database that the data comes from. */
  readonly revocations: readonly Revocation[];
  /** The users that had a MongoDBUser when the backup was taken. */
  readonly managed: readonly string[];
  /** The source's current MongoDBUsers. Absent if the source no longer exists. */
  readonly declaredBySource?: readonly string[];
}

/** A Restore object that has not ended. */
export interface RestoreRequest {
  /** The backup to suggest if this one's contents make the restore fail. */
  readonly nextBase?: string;
  /** The observed alternatives, if other storages have the same data. The named backup comes first. */
  readonly choices?: readonly SourceChoice[];
  /** Replaces `choices` once `withChosenSource` has chosen. */
  readonly skipped?: readonly SkippedSource[];
  readonly uid: string;
  readonly name: string;
  /** Null for an undo, unless `resolveUndo` finds a safety backup. */
  readonly source: RestoreSource | { readonly unavailable: string } | null;
  readonly time: Millis | null;
  /** With `time`, an oplog position. */
  readonly increment?: number | undefined;
  /** Empty for a full restore. */
  readonly namespaces: readonly string[];
  /** The name of the Restore to reverse. */
  readonly undo?: string | undefined;
  readonly previousData?: 'Keep' | 'Backup' | 'Discard' | undefined;
  readonly keepForMillis?: Millis;
  /** `encrypted`: it has a password, which applies only to snapshots. */
  readonly sourceStorage?: { readonly readOnly: boolean; readonly encrypted: boolean };
  readonly access?: KnownAccess;
  /** The user has asked for every user of the backup, also for the revoked ones. */
  readonly allUsers?: true;
  readonly transform?: Transform | undefined;
  readonly skipChecks?: boolean;
  readonly pauseExpiry?: boolean;
  /** `pauseExpiry` is the default of a clone, so the pause ends by itself if the restored data has no TTL. */
  readonly pausesByDefault?: true;
  readonly createdAt?: Millis;
  readonly startWithinMillis?: Millis;
}

/** How a restore replaces the data, and keeps the previous data. */
export interface RestoreStrategy {
  /** The members switch to other data directories. */
  readonly switches: boolean;
  readonly keeps: 'directories' | 'backup' | 'nothing';
  /** The BackupStorage for the safety backup of a database without `spec.backup`. */
  readonly safetyStorage?: string;
  /** The safety backup is not encrypted, although its storage has a password. */
  readonly unencrypted?: true;
  /**
   * What the members do with a snapshot before the restore begins. Unless they `prepare` the data, they load it after
   * a switch to empty directories: with too little room they can only `check` it, and new members can do `nothing`.
   */
  readonly before?: 'prepare' | 'check' | 'nothing';
}

/** A request that can begin. Without a source, it returns to directories that were set aside. */
export interface AcceptedRestore extends RestoreRequest, RestoreStrategy {
  readonly source: RestoreSource | null;
}

export interface PreparingMember extends JobRecord {
  readonly name: string;
  readonly index: number;
  /** Only in a sharded cluster. */
  readonly replicaSet?: string;
  readonly state: 'working' | 'ready' | 'leftOut';
  /** Why it is left out. */
  readonly reason?: string;
  /** See `RecoveryReport.position`. */
  readonly position?: string;
  readonly replayBytes?: Bytes;
  /** The member found a fault that any member would find. */
  readonly sourceFault?: boolean;
  /** The cause of the member's failed job. */
  readonly cause?: RestoreCause;
  /** How many members on its host may work at the same time, if the memory is too small for all. */
  readonly atOnce?: number;
  /** With `atOnce`, when its turn came. */
  readonly startedAt?: Millis;
}

/** The members' work on a snapshot, beside their current data. */
export interface Preparation {
  readonly request: AcceptedRestore;
  /** Reserved for the switch. It is the first term and config version of the prepared replica set. */
  readonly epoch: number;
  /** The configuration of the replica set, or of the config servers. */
  readonly config: ReplSetConfig;
  /** The configurations of the shards that the snapshot has. */
  readonly shards?: readonly ReplSetConfig[];
  /** The snapshot is only read. */
  readonly checkOnly: boolean;
  readonly members: readonly PreparingMember[];
  readonly startedAt: Millis;
  readonly firstReadyAt?: Millis;
  /** For a sharded cluster: when the first member of each replica set was ready. */
  readonly firstReadyIn?: Readonly<Record<string, Millis>>;
  /** Since when each replica set has a member that is ready, and none is still working. */
  readonly readyAt?: Millis;
}

/** Pods reuse names, so the index is part of a member's identity. */
export interface KeptMember extends Pick<PreparingMember, 'name' | 'index'> {
  readonly host: string | null;
  readonly directory: number;
  readonly hasData: boolean;
}

/** The part of the state that describes the data in a set of directories. */
export interface KeptDirectories {
  readonly generation: number;
  /** The directory of the kept data's backups. Absent before 0.7.0. */
  readonly backupPrefix?: string;
  /** Every replica set had a primary. */
  readonly available: boolean;
  readonly members: readonly KeptMember[];
  readonly replicaSets: readonly ReplicaSetState[];
  readonly users: readonly AppliedUser[];
}

/** The data from before a restore: directories that are set aside, or the name of a safety Backup. */
export interface KeptData extends Pick<RestoreRequest, 'uid' | 'name' | 'namespaces'> {
  readonly directories?: KeptDirectories;
  readonly backup?: string;
  readonly at: Millis;
  readonly until: Millis;
  /** The hold that applied to this data. */
  readonly hold?: RestoreHold;
  /** A replica set that had no data to keep, so the restore cannot be undone. */
  readonly noCopyOf?: string;
  /** A replica set without a running member, whose data may be damaged. */
  readonly stoppedSet?: string;
  /**
   * The store was recovered, so a missing Restore was not deleted by a user. `recreated`: it has been created again.
   * Absent once the Restore has been observed.
   */
  readonly recovered?: 'pending' | 'recreated';
  /** Found on the members without a note, so the name is made up and the times are unknown. */
  readonly unidentified?: true;
  /** The kept data is being deleted. */
  readonly expired?: true;
}

export interface RestoreProblem {
  readonly field: keyof Restore['spec'];
  readonly message: string;
}

export type RestoreStage =
  | PbmStage
  | 'freezeWrites'
  | 'takeSafetyBackup'
  | 'verifySafetyBackup'
  | 'saveArchive'
  | 'switchData'
  | 'loadSnapshot'
  | 'openSnapshot'
  | 'switchBack'
  | 'stopRouters'
  | 'restoreSettings'
  | 'dropIndexes'
  | 'checkResult'
  | 'unblockWrites'
  | 'resumeBalancer'
  | 'reapplyUsers';

export interface BalancerSetting {
  readonly enabled: boolean;
  readonly autoMerge?: boolean;
}

export interface RestoreFailure {
  readonly message: string;
  /** Absent: `Unrelated`. */
  readonly cause?: RestoreCause | undefined;
}

export interface RestoreOutcome extends RestoreFailure {
  readonly state: 'Succeeded' | 'Failed' | 'Unknown';
  readonly at: Millis;
  /** The restore failed, and the database has its previous data again. */
  readonly rolledBack?: true;
  /** What a restore of collections has left out. */
  readonly omissions?: Omissions;
  readonly revert?: RevertResult;
}

/** The request is copied when the restore begins, so deleting an object cannot change it. */
export interface ActiveRestore extends AcceptedRestore, StoredName {
  readonly startedAt: Millis;
  /** The start of the first stage that affects clients. */
  readonly outageSince?: Millis;
  readonly stage: RestoreStage;
  /** When this stage began. Absent in the first one. */
  readonly stageSince?: Millis;
  /** The replica sets or members on which this stage is complete. */
  readonly completed: readonly string[];
  /** Since when this stage has been waiting or failing. Its time limit counts from then. */
  readonly waitingSince: Millis | null;
  /** How often this stage's check has started again after an error. */
  readonly restarts?: number | undefined;
  /** By target, what this stage last had left to drop. */
  readonly left?: Readonly<Record<string, string>> | undefined;
  /** This stage's job. It is only ever sent to this service, and never again once accepted. */
  readonly job: { readonly member: string; readonly serviceId: string; readonly accepted: boolean } | null;
  /** The restore holds every member's maintenance lock, and no other planner runs. */
  readonly exclusive: boolean;
  /** Data or users may have been changed. */
  readonly touched: boolean;
  /** Writes may have been blocked. */
  readonly blocked: boolean;
  /** Members that did not start on their new directories in time. They join later, by initial sync. */
  readonly leftOut?: readonly string[];
  /** By replica set, the `settings` of its config before the restore. */
  readonly settings?: Readonly<Record<string, Readonly<Record<string, unknown>>>>;
  /** The default read and write concerns before the restore. */
  readonly defaultConcerns?: Readonly<Record<string, unknown>> | undefined;
  /** The replicated settings that the source had at the target time, as the job reports them. */
  readonly clusterSettings?: ClusterSettings | undefined;
  /** The settings that `restoreSettings` has given the database. */
  readonly restoredSettings?: ClusterSettings | undefined;
  /** Whether the restored data has a TTL. Absent if that was not checked. */
  readonly hasTtls?: boolean;
  /** Why the check of a snapshot failed after applications could write to its data, so that it is not rolled back. */
  readonly unverified?: string;
  /** The indexes that a shard was still building at the target time. Other shards may have finished them. */
  readonly unfinishedIndexes?: readonly IndexName[];
  readonly transformed?: Transformed;
  readonly oplogFile?: OplogFileUse;
  readonly replay?: Replay;
  /** The damage that this stage's check has found in the stored files. */
  readonly damage?: RestoreFailure | undefined;
  /** Appended to the message of the result. */
  readonly warnings?: readonly string[];
  /** Present during the rollback, which runs the stages again with the kept data as their source. */
  readonly failure?: RestoreOutcome;
  /** The safety backup has none of the namespaces, so dropping them is enough. */
  readonly dropOnly?: boolean;
  /** The `storageLocation` of the backup. */
  readonly location?: string;
  readonly balancer?: BalancerSetting;
  readonly routersStopped?: boolean;

  /** Set when the data is proven or cannot be repaired. The remaining stages clean up. */
  readonly outcome?: RestoreOutcome;
}

export interface EndedRestore extends RestoreOutcome, StoredName, SourceStatus {
  readonly uid: string;
  readonly startedAt?: Millis;
  readonly outageMillis?: Millis;
  readonly oplogFile?: OplogFileUse;
  readonly replay?: Replay;
}

export type SourceStatus = Pick<NonNullable<Restore['status']>, 'backup' | 'storage' | 'skipped'>;

/** The data cannot be trusted, however healthy the members are. */
export interface RestoreHold {
  readonly reason: 'RestoreFailed' | 'RestoreOutcomeUnknown' | 'LegacyRestoreUnproven';
  readonly message: string;
  /** The Restore that caused it. */
  readonly restore?: string;
  /** Empty if all data is affected. */
  readonly namespaces: readonly string[];
  /** The balancer stays off during a hold. This is its setting from before. */
  readonly balancer?: BalancerSetting;
  /** A physical restore may still be replacing the data files. */
  readonly physical?: boolean;
}

interface ReopeningSet {
  readonly name: string;
  readonly gone: readonly string[];
  /** An interrupted restore may have left its writes blocked. */
  readonly blocked?: boolean;
}

/** A restore or clone whose outcome the control plane lost with its store. */
export interface InterruptedRestore {
  /** Absent if it had not begun when the store was copied. */
  readonly restore?: ActiveRestore | undefined;
  readonly isClone: boolean;
  /** The generation of the data before the restore. Absent if that data was discarded. */
  readonly generation?: number | undefined;
  /** The hold that the current data has for another reason. */
  readonly hold?: RestoreHold | undefined;
  /** A user has accepted the current data. */
  readonly accepted?: true;
}

export interface RestoreState {
  /** Identifies the data that the members run on, and selects their keyfile. Absent: the original data, 0. */
  readonly generation?: number;
  /** The last switch of all members. */
  readonly epoch?: number;
  readonly preparation?: Preparation | undefined;
  /** The directory of the last preparation. No other data may get its number. */
  readonly reserved?: number;
  /** Oldest first. */
  readonly kept?: readonly KeptData[];
  /** Replica sets on kept or prepared directories, which have old passwords and PBM settings, and list the `gone` hosts. */
  readonly reopening?: readonly ReopeningSet[] | undefined;
  /** `by`: the uid of the Restore that paused it. */
  readonly expiry?: ExpiryGoal & { readonly by?: string };
  /** After the store went back in time, no kept data is deleted until then. */
  readonly keepAllUntil?: Millis;
  readonly active?: ActiveRestore | undefined;
  readonly interrupted?: InterruptedRestore | undefined;
  /** The source that the search for the database's own data has found, or that of a clone that must run again after a state restore. */
  readonly dataSource?: DataSource | undefined;
  /** The storage that `spec.dataSource` named at that search. */
  readonly searchedStorage?: string;
  /** Results that the Restore objects do not show yet. */
  readonly ended?: readonly EndedRestore[];
  readonly hold?: RestoreHold | undefined;
  /** The temporary account that pbm-agent logs in with instead of `backup`. */
  readonly recoveryUser?: string | undefined;
  /** When the data was last replaced, by a restore, an undo or a rollback. */
  readonly restoredAt?: Millis;
  /** For `spec.dataSource`: `queued` once its Restore exists, `proven` once a full restore has succeeded. */
  readonly initialRestore?: 'pending' | 'queued' | 'proven';
  /** The latest Restore of `spec.dataSource`. */
  readonly cloneAttempt?: CloneAttempt;
}

export type OwnDataStep =
  /** Searches the storages for the database's data. `chosen` is the Backup that a user's Restore names. */
  | { readonly kind: 'findOwnData'; readonly chosen?: string }
  | { readonly kind: 'compareVolume'; readonly member: string };

interface CloneAttempt {
  readonly number: number;
  /** The value of `ObservedBackups.sourceRevision` when the clone was queued. */
  readonly sourceRevision: string;
  /** The generation of the spec. Absent before 0.7.0. */
  readonly generation?: number;
}

/** The stages that have a step. The other stages only wait. */
export type StageStepKind = Exclude<
  RestoreStage,
  | 'saveArchive'
  | 'switchData'
  | 'loadSnapshot'
  | 'openSnapshot'
  | 'switchBack'
  | PbmWaitStage
  | 'reapplyUsers'
>;

/** One stage's work on `target`, a replica set or a router. `restore` is the uid of the Restore. */
export type StageStep = {
  readonly [K in StageStepKind]: {
    readonly kind: K;
    readonly restore: string;
    readonly target: string;
    readonly via: string;
  };
}[StageStepKind];

export type PreparationStep =
  | { readonly kind: 'prepareData'; readonly member: string; readonly requestId: string }
  | { readonly kind: 'cancelPreparation'; readonly member: string; readonly requestId: string };

/** Steps that can outlast a restore, because their member or primary is unavailable. */
export type DataStep =
  | PreparationStep
  | { readonly kind: 'setExpiry'; readonly member: string; readonly expiry: ExpiryGoal }
  | { readonly kind: 'recreateRestore'; readonly uid: string; readonly name: string }
  | { readonly kind: 'startMember'; readonly member: string; readonly configVersion: number }
  | { readonly kind: 'stopMember'; readonly member: string; readonly configVersion: number }
  | {
      readonly kind: 'reopenSet';
      readonly replicaSet: string;
      readonly via: string;
      readonly primary: boolean;
    }
  | {
      readonly kind: 'discardData';
      readonly member: string;
      readonly epoch: number;
      readonly directories: readonly number[];
    };

export type TermStep =
  /** Reads the highest term in the directories of earlier databases with this name, which are in `parent`. */
  | { readonly kind: 'findEarlierTerm'; readonly storage: string; readonly parent: string }
  | { readonly kind: 'raiseTerm'; readonly replicaSet: string; readonly via: string; readonly term: number };

export type RestoreStep =
  | TermStep
  | { readonly kind: 'queueClone'; readonly attempt?: CloneAttempt }
  | { readonly kind: 'beginRestore'; readonly request: AcceptedRestore }
  | DataStep
  | StageStep;
