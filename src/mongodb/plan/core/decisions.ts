/** Planner output: steps, waits, blocks, their reason codes, and step outcomes. */

import type { Outcome } from '../../../base/result.ts';
import type { Millis } from '../../../base/units.ts';
import type { DataSource } from '../../../model/index.ts';
import type { BlockCode } from '../../../model/kinds/problemTable.ts';
import type { Remedy } from '../../../model/remedies/remedy.ts';
import type { VolumeResult } from '../../../protocol/comparison.ts';
import type { OpTime } from '../../../protocol/oplogRanges.ts';
import type { TtlProgress } from '../../../protocol/recovery.ts';
import type { BalancerStep } from '../changes/balancer/types.ts';
import type { CompactionStep } from '../changes/compaction/types.ts';
import type { DataMoveStep } from '../changes/dataMove/types.ts';
import type { ExposureStep } from '../changes/exposure/types.ts';
import type { RolloutStep } from '../changes/rollout/types.ts';
import type { ShardRemovalStep } from '../changes/shardRemoval/types.ts';
import type { TlsStep } from '../changes/tls/types.ts';
import type { UserStep } from '../changes/users/types.ts';
import type { AdoptionStep } from '../external/adoption/types.ts';
import type { MigrationStep } from '../external/migration/types.ts';
import type { BootstrapStep } from '../lifecycle/bootstrap/types.ts';
import type { MembershipStep } from '../lifecycle/membership/types.ts';
import type { ProvisioningStep } from '../lifecycle/provisioning/types.ts';
import type { RemovalStep } from '../lifecycle/removal/types.ts';
import type { ShardingStep } from '../lifecycle/sharding/types.ts';
import type { BackupStep, RecoveryPoint, StorageSearch } from '../protection/backup/types.ts';
import type { CollectionRestoreStep, SetTtlsStep } from '../protection/collectionRestore/types.ts';
import type { ProofStep } from '../protection/proof/types.ts';
import type { RehearsalStep } from '../protection/rehearsal/types.ts';
import type { ActiveRestore, DataStep, OwnDataStep, RestoreStep } from '../protection/restore/types.ts';
import type { RepairStep } from '../repair/types.ts';
import type { SeedingStep } from '../seeding/types.ts';
import type { Predecessor, Recovered } from './clientState.ts';
import type { AssignedConfig } from './inputs/state.ts';

/** One small effect, idempotent or deduplicated by its id. `via` names the member that receives the command. */
export type Step =
  | ProvisioningStep
  | BootstrapStep
  | AdoptionStep
  | MigrationStep
  | BackupStep
  | MembershipStep
  | RolloutStep
  | CompactionStep
  | DataMoveStep
  | UserStep
  | TlsStep
  | ExposureStep
  | ShardingStep
  | BalancerStep
  | ShardRemovalStep
  | RestoreStep
  | CollectionRestoreStep
  | SetTtlsStep
  | OwnDataStep
  | ProofStep
  | RehearsalStep
  | RepairStep
  | SeedingStep
  | RemovalStep;

export type StepOf<K extends Step['kind']> = Extract<Step, { readonly kind: K }>;

/** Why a step runs. Logs, events, conditions and metrics use the same codes. */
export type Reason =
  | 'Creating'
  | 'Adopting'
  | 'AddingBackupMember'
  | 'TakingOver'
  | 'AbortingAdoption'
  | 'Migrating'
  | 'Backup'
  | 'Rehearsing'
  | 'Bootstrapping'
  | 'UsersMissing'
  | 'UsersChanged'
  | 'UserChanged'
  | 'UserRemoved'
  | 'PortTaken'
  | 'ScaleUp'
  | 'ScaleDown'
  | 'MemberConfigChanged'
  | 'ConfigurationChanged'
  | 'RestartRequested'
  | 'SwitchoverRequested'
  | 'SlowDisk'
  | 'QuorumLost'
  /** The data is withheld because a later history is known, or is served again after a user's choice. */
  | 'LaterHistory'
  | 'VolumeGrowth'
  | 'PasswordRotation'
  | 'KeyfileRotation'
  | 'FcvRequested'
  | 'CertificateRotation'
  | 'CertificateExpiring'
  | 'AuthorityChanged'
  | 'ShardMissing'
  | 'ShardRemoval'
  /** A maintenance task waits for the step. */
  | 'HostMaintenance'
  | 'BalancerRests'
  | 'BalancerResumes'
  | 'BalancerSwitched'
  | 'Replacing'
  | 'Moving'
  | 'Resyncing'
  | 'Compacting'
  | 'Seeding'
  | 'TlsChanged'
  | 'ClusterAuthChanged'
  | 'ExposureChanged'
  | 'AddressChanged'
  | 'VersionChanged'
  | 'Restoring'
  | 'RaisingTerm'
  | 'Resuming'
  | 'Suspending'
  | 'Deleting';

/** Conditions that end without intervention. */
export type WaitReason =
  | 'AgentNotConnected'
  | 'OperationRunning'
  | 'Backoff'
  | 'BackupRunning'
  | 'IndexBuildRunning'
  | 'ProcessStarting'
  | 'WaitingForPrimary'
  | 'WaitingForMembers'
  | 'WaitingForRouter'
  | 'BalancerFinishing'
  | 'ShardDraining'
  | 'BalancerWindow'
  | 'MovingData'
  | 'UndoAvailable'
  | 'WaitingForArchive'
  | 'RestoreQueued'
  | 'RestoreInProgress'
  | 'SnapshotNotAcknowledged'
  | 'ObservationStale'
  | 'NoHostAvailable'
  | 'InitialSync'
  | 'Compacting'
  | 'CopyingVolume'
  | 'Seeding'
  | 'RepairRetrying'
  | 'WouldLoseMajority'
  | 'DisruptionInProgress'
  /** A parallel rollout waits for a member of another replica set. */
  | 'ClusterNotHealthy'
  | 'NoElectableSecondary'
  /** Drivers have not rediscovered the restarted secondaries yet. */
  | 'ClientsLookAgain'
  /** The first member must stay healthy on a patch release. */
  | 'PatchObservation'
  | 'OperationInProgress'
  | 'MaintenanceWindow'
  /** The new members of an adoption collect oplog. */
  | 'OplogWindow'
  /** A migration has not been cut over. */
  | 'Migrating'
  /** The member is unreachable during host maintenance. */
  | 'InMaintenance'
  /** A maintenance lock has not been granted. */
  | 'MaintenanceGrant';

/** Conditions that need intervention. */
export type BlockReason = BlockCode;

/** A remedy, or a request to `advice/recovery.ts` to choose the remedies for damage. */
export type Advice =
  | Remedy
  | { readonly recover: 'member' | 'replicaSet'; readonly name: string }
  | { readonly recover: 'data' };

/** What a block concerns, if not the whole database. */
export interface Subject {
  readonly members?: readonly string[];
  /** The replica set as a whole. */
  readonly replicaSet?: string;
  /** The detail without the members' names. Blocks with the same reason and cause are reported once. */
  readonly cause?: string;
}

export type Decision =
  | {
      readonly kind: 'act';
      readonly steps: readonly Step[];
      readonly because: Reason;
      readonly detail: string;
      /** The detail without its member, for a plan, which shows the targets beside it. */
      readonly change?: string;
      /** The steps should begin together. */
      readonly wave?: true;
    }
  | {
      readonly kind: 'wait';
      readonly on: WaitReason;
      /** When to reconcile again. The default is the pending interval. */
      readonly until?: Millis;
      readonly detail: string;
      readonly member?: string;
      /** For a wait that stalls; see `replicaSet` and `cause` in `Subject`. */
      readonly replicaSet?: string;
      readonly cause?: string;
      /** Replaces the advice of its reason if it stalls. */
      readonly remedy?: Remedy;
    }
  | (Subject & {
      readonly kind: 'blocked';
      readonly by: BlockReason;
      /** The cause in one or two short sentences. Commands belong in the advice. */
      readonly detail: string;
      /** Alternatives, least destructive first. */
      readonly advice: readonly [Advice, ...Advice[]];
    })
  | { readonly kind: 'converged' };

export type Wait = Extract<Decision, { kind: 'wait' }>;
export type Block = Extract<Decision, { kind: 'blocked' }>;

/** Why a platform cannot place a member. The planner reports it as its decision. */
export type PlacementError = Wait | Block;

/** `fix` is the text of the remedies, for plans and errors, which cannot list them. */
export type ExplainedBlock = Block & { readonly remedies: readonly Remedy[]; readonly fix: string };

/** The decisions of one reconcile: at most one action, and all waits and blocks. */
export interface Plan {
  readonly act: Extract<Decision, { kind: 'act' }> | null;
  readonly waits: readonly Wait[];
  readonly blocks: readonly ExplainedBlock[];
  readonly converged: boolean;
  readonly backup?: BackupPlan;
  /** The database itself has converged; `act` only changes MongoDBUsers. */
  readonly usersOnly?: boolean;
  /** When the passing of time can next change the plan. */
  readonly retryAt?: Millis;
}

/** `unknown` means sent without a reply; Belay observes before it retries. */
export type StepOutcome = Outcome<StepResult>;

/** The values that an effect returns for `onSuccess`. */
export interface StepResult {
  /** Infrastructure steps: the platform operation to observe. */
  readonly operationId?: string;
  readonly activated?: AssignedConfig;
  /** The incarnation of the agent that has accepted a job. */
  readonly incarnation?: string;
  readonly usersHash?: string;
  /** ensureCredentials: see `State.prefixesUsers`. */
  readonly prefixesUsers?: true;
  /** returnFiles: see `StandaloneState.returned`. */
  readonly leftovers?: string;
  /** applyUser: the user did not exist. */
  readonly userCreated?: boolean;
  /** rotateUsers: the members and routers that have not confirmed the end of the connections. */
  readonly unconfirmed?: readonly string[];
  readonly restore?: Pick<
    ActiveRestore,
    'location' | 'balancer' | 'dropOnly' | 'restoredSettings' | 'hasTtls' | 'warnings' | 'damage'
  >;
  /** findOwnData: absent if the storage has none. */
  readonly dataSource?: DataSource;
  /** findEarlierData */
  readonly recoveryPoints?: readonly RecoveryPoint[];
  readonly storageSearch?: StorageSearch;
  /** ensureCredentials */
  readonly predecessor?: Predecessor;
  readonly recovered?: Recovered;
  /** stopBalancer: the previous settings. */
  readonly balancerWas?: boolean;
  readonly autoMergeWas?: boolean;
  /** reconfig: the term that the server assigned. Searches of a storage: the highest that it has recorded. */
  readonly term?: number;
  /** The result of `findFork`. */
  readonly ends?: readonly OpTime[];
  /** markOplog: the timestamp of the write. */
  readonly mark?: string;
  /** recordContinuation: why there is none. findOwnData: why a user must choose among the `recoveryPoints`. */
  readonly obstacle?: string;
  /** The result of `compareVolume`; absent while the comparison continues. */
  readonly comparison?: VolumeResult;
  /** findOwnData: the storage that `spec.dataSource` named. */
  readonly searchedStorage?: string;
  /** setTtls */
  readonly ttls?: TtlProgress;
  /** setSuspend: the resulting generation. */
  readonly generation?: number;
}

/** The part of a plan that concerns only backups. It does not affect the database's phase. */
export interface BackupPlan {
  readonly steps: readonly (
    | BackupStep
    | DataStep
    | CollectionRestoreStep
    | ProofStep
    | RehearsalStep
    | MigrationStep
    | StepOf<'stopCompaction' | 'discardVolumeCopy'>
  )[];
  /** The other work that queued backups wait for. */
  readonly busy: string | null;
}
