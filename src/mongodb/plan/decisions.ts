/** What is decided: steps, why they are done, what is waited for, what blocks, and what became of them. */
import type { Millis } from '../../base/units.ts';
import type { BootstrapStep } from './bootstrap/types.ts';
import type { MembershipStep } from './membership/types.ts';
import type { ProvisioningStep } from './provisioning/types.ts';
import type { RemovalStep } from './removal/types.ts';
import type { RolloutStep } from './rollout/types.ts';
import type { ShardingStep } from './sharding/types.ts';
import type { TlsStep } from './tls/types.ts';
import type { ActivatedSnapshot } from './types.ts';
import type { UserStep } from './users/types.ts';

/** One small effect, idempotent or deduplicated by its id. `via` names the member that receives the command. */
export type Step =
  | ProvisioningStep
  | BootstrapStep
  | MembershipStep
  | RolloutStep
  | UserStep
  | TlsStep
  | ShardingStep
  | RemovalStep;

export type StepOf<K extends Step['kind']> = Extract<Step, { readonly kind: K }>;

/** Why something is done. A closed set: the same names in log, event, condition, metric and UI. */
export type Reason =
  | 'Creating'
  | 'Adopting'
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
  | 'QuorumLost'
  | 'VolumeGrowth'
  | 'PasswordRotation'
  | 'FcvRequested'
  | 'CertificateRotation'
  | 'CertificateExpiring'
  | 'AuthorityChanged'
  | 'ShardMissing'
  /** A person's maintenance task waits for it. */
  | 'HostMaintenance'
  | 'BalancerRests'
  | 'BalancerResumes'
  | 'BalancerSwitched'
  | 'Replacing'
  | 'Moving'
  | 'TlsChanged'
  | 'VersionChanged'
  | 'Resuming'
  | 'Suspending'
  | 'Deleting';

/** Why we wait for the world. */
export type WaitReason =
  | 'AgentNotConnected'
  | 'OperationRunning'
  | 'Backoff'
  | 'ProcessStarting'
  | 'WaitingForPrimary'
  | 'WaitingForMembers'
  | 'WaitingForRouter'
  | 'BalancerFinishing'
  | 'SnapshotNotAcknowledged'
  | 'ObservationStale'
  | 'NoHostAvailable'
  | 'InitialSync'
  | 'RepairRetrying'
  | 'WouldLoseMajority'
  | 'DisruptionInProgress'
  | 'NoElectableSecondary'
  /** Clients do not know yet that the members that could take over are back. */
  | 'ClientsLookAgain'
  /** A13.6: an operation runs, and this waits for its end. */
  | 'OperationInProgress'
  | 'MaintenanceWindow'
  /** C6.4: somebody works on a member's machine, and nobody reports it meanwhile. */
  | 'InMaintenance'
  /** C3.2: somebody else's maintenance, or the state of the fleet, stands in the way; mostly the engine says it. */
  | 'MaintenanceGrant';

/** Why we can't go on without somebody. */
export type BlockReason =
  | 'Paused'
  | 'PortTaken'
  | 'NoExecutables'
  | 'NoHosts'
  | 'OwnershipConflict'
  | 'ForeignData'
  | 'SplitIdentity'
  | 'CredentialRepairRequired'
  | 'ProcessFailing'
  | 'SnapshotRejected'
  | 'OwnershipUnreadable'
  /** Less than a majority of a set's voters is left; only a person may go on without the others (QRM-03). */
  | 'QuorumLost'
  /** A member's volume is not on its host any more; it is never made anew under the same name (S6). */
  | 'VolumeLost'
  | 'DiskFull'
  | 'WouldInterrupt'
  | 'FcvTooOld'
  /** The database or a host refused a step for good, in its own words. */
  | 'Refused'
  | 'VersionStep';

export type Decision =
  | {
      readonly kind: 'act';
      readonly steps: readonly Step[];
      readonly because: Reason;
      readonly detail: string;
    }
  | {
      readonly kind: 'wait';
      readonly on: WaitReason;
      readonly until: Millis;
      readonly detail: string;
      readonly member?: string;
    }
  | {
      readonly kind: 'blocked';
      readonly by: BlockReason;
      readonly needs: 'person' | 'spec' | 'capacity';
      readonly detail: string;
      readonly fix: string;
    }
  | { readonly kind: 'converged' };

/** All a pass decided: at most one `act`, and every wait and block that stands beside it. */
export interface Plan {
  readonly act: Extract<Decision, { kind: 'act' }> | null;
  readonly waits: readonly Extract<Decision, { kind: 'wait' }>[];
  readonly blocks: readonly Extract<Decision, { kind: 'blocked' }>[];
  readonly converged: boolean;
  /** The database itself has converged; `act` only changes MongoDBUsers. */
  readonly usersOnly?: boolean;
  /** When a failed MongoDBUser is next retried. */
  readonly retryAt?: Millis;
}

/** What became of a step; `unknown` (sent, no answer) is followed by observing, never by a blind retry. */
export type StepOutcome =
  | { readonly kind: 'done'; readonly result: StepResult }
  | {
      readonly kind: 'failed';
      readonly code: string;
      readonly message: string;
      readonly retry: 'later' | 'never';
    }
  | { readonly kind: 'unknown'; readonly message: string };

/** What an effect brings back for the state. */
export interface StepResult {
  /** Infrastructure steps: what to observe from now on. */
  readonly operationId?: string;
  readonly snapshot?: ActivatedSnapshot;
  readonly usersHash?: string;
  /** stopBalancer: what it was right before. */
  readonly balancerWas?: boolean;
  readonly autoMergeWas?: boolean;
  /** reconfig: the one the server gave the configuration, whatever was asked for. */
  readonly term?: number;
  /** setSuspend: the document's generation from then on. */
  readonly generation?: number;
}
