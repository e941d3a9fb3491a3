/** What the planner observes and persists about restores. */
import type { Millis } from '../../../base/units.ts';

/** The provenance of a finished Backup. It does not depend on the source database, which may be gone. */
export interface RestoreSource {
  readonly namespace: string;
  readonly name: string;
  readonly pbmName: string;
  readonly physical: boolean;
  /** The BackupStorage, and the source database's directory on it. */
  readonly storage: string;
  readonly prefix: string;
  readonly database: string;
  readonly replicaSets: readonly {
    readonly name: string;
    readonly shardIndex: number | null;
  }[];
  readonly version: string;
  readonly fcv: string;
  readonly restoreTo: Millis;
  /** The end of the oplog that follows this backup without a gap. */
  readonly restorableUntil: Millis | null;
}

/** A Restore object that has not ended. */
export interface RestoreRequest {
  readonly uid: string;
  readonly name: string;
  readonly source: RestoreSource | { readonly unavailable: string };
  readonly time: Millis | null;
  /** Empty for a full restore. */
  readonly namespaces: readonly string[];
}

export type RestoreStage =
  | 'verifyBackup'
  | 'createRecoveryUser'
  | 'startPbmAgents'
  | 'stopPitr'
  | 'attachStorage'
  | 'suspendUsers'
  | 'blockWrites'
  | 'dropData'
  | 'stopRouters'
  | 'dropShardData'
  | 'restoreData'
  | 'resetUsers'
  | 'unblockWrites'
  | 'detachStorage'
  | 'resumeBalancer'
  | 'releaseRecoveryUser'
  | 'dropRecoveryUser'
  | 'reapplyUsers';

export interface BalancerSetting {
  readonly enabled: boolean;
  readonly autoMerge?: boolean;
}

export interface RestoreOutcome {
  readonly state: 'Succeeded' | 'Failed' | 'Unknown';
  readonly message: string;
  readonly at: Millis;
}

/** The request is copied when the restore begins, so deleting an object cannot change it. */
export interface ActiveRestore extends RestoreRequest {
  readonly source: RestoreSource;
  readonly startedAt: Millis;
  readonly stage: RestoreStage;
  /** The replica sets or members on which this stage is complete. */
  readonly completed: readonly string[];
  /** Since when this stage has been waiting or failing. Its time limit counts from then. */
  readonly waitingSince: Millis | null;
  /** This stage's PBM job. It is only ever sent to this service, and never again once accepted. */
  readonly job: { readonly member: string; readonly serviceId: string; readonly accepted: boolean } | null;
  /** The restore holds every member's maintenance lock, and no other planner runs. */
  readonly exclusive: boolean;
  /** Data or users may have been changed. */
  readonly touched: boolean;
  /** The `storageLocation` of the backup. */
  readonly location?: string;
  readonly balancer?: BalancerSetting;
  readonly routersStopped?: boolean;
  readonly pbmName?: string;
  /** Set when PBM has ended or an earlier stage has failed. The remaining stages clean up. */
  readonly outcome?: RestoreOutcome;
}

export interface EndedRestore extends RestoreOutcome {
  readonly uid: string;
  readonly startedAt?: Millis;
  readonly pbmName?: string;
}

/** The data cannot be trusted, however healthy the members are. */
export interface RestoreHold {
  readonly reason: 'RestoreFailed' | 'RestoreOutcomeUnknown' | 'LegacyRestoreUnproven';
  readonly message: string;
  /** Empty if all data is affected. */
  readonly namespaces: readonly string[];
  /** The balancer stays off during a hold. This is its setting from before. */
  readonly balancer?: BalancerSetting;
  /** PBM may still be replacing the data files. */
  readonly physical?: boolean;
}

export interface RestoreState {
  /** Identifies the data that the members run on, and selects their keyfile. Absent: the original data, 0. */
  readonly generation?: number;
  /** The last switch of all members. */
  readonly epoch?: number;
  readonly active?: ActiveRestore | undefined;
  /** Results that the Restore objects do not show yet. */
  readonly ended?: readonly EndedRestore[];
  readonly hold?: RestoreHold | undefined;
  /** The temporary account that pbm-agent logs in with instead of `backup`. */
  readonly recoveryUser?: string | undefined;
  /** When the last successful restore ended. */
  readonly restoredAt?: Millis;
  /** For `spec.dataSource`: `queued` once its Restore exists, `proven` once a full restore has succeeded. */
  readonly initialRestore?: 'pending' | 'queued' | 'proven';
}

/** The other stages only wait. */
export type StageStepKind = Exclude<RestoreStage, 'startPbmAgents' | 'releaseRecoveryUser' | 'reapplyUsers'>;

/** One stage's work on `target`, a replica set or a router. `restore` is the uid of the Restore. */
export type StageStep = {
  readonly [K in StageStepKind]: {
    readonly kind: K;
    readonly restore: string;
    readonly target: string;
    readonly via: string;
  };
}[StageStepKind];

export type RestoreStep =
  | { readonly kind: 'queueClone' }
  | { readonly kind: 'beginRestore'; readonly request: RestoreRequest & { readonly source: RestoreSource } }
  | StageStep;
