/** The persisted state: only data that cannot be observed again. */

import type { Bytes, Millis } from '../../../../base/units.ts';
import type { TlsMode } from '../../../../model/index.ts';
import type { PodProcess } from '../../../../model/kinds/kubernetes.ts';
import type { Timing } from '../../../../model/kinds/timing.ts';
import type { LimitName } from '../../../../model/mongodb/limits.ts';
import type { VolumeResult } from '../../../../protocol/comparison.ts';
import type { DataGoal } from '../../../../protocol/dataDirectory.ts';
import type { MemberRole } from '../../../../protocol/goalConfig.ts';
import type { ExposureState, MemberExposure } from '../../changes/exposure/types.ts';
import type { KillHalt, ParallelRollout } from '../../changes/rollout/types.ts';
import type { AppliedUser } from '../../changes/users/types.ts';
import type { AdoptionState } from '../../external/adoption/types.ts';
import type { MigrationState } from '../../external/migration/types.ts';
import type { PatchState } from '../../patches/types.ts';
import type { BackupState, EarlierData, RecoveryPoint } from '../../protection/backup/types.ts';
import type {
  CollectionRestoreState,
  ReplacedCollections,
  Swap,
} from '../../protection/collectionRestore/types.ts';
import type { ProofState } from '../../protection/proof/types.ts';
import type { RehearsalState } from '../../protection/rehearsal/types.ts';
import type { RestoreState } from '../../protection/restore/types.ts';
import type { MemberDamage } from '../../repair/types.ts';
import type { MemberSeeding } from '../../seeding/types.ts';
import type { CertificateOffer } from '../certificates/types.ts';
import type { ClientState } from '../clientState.ts';
import type { ClusterAuthState } from '../clusterAuth.ts';
import type { Fork } from '../forkState.ts';
import type { KeyfileState } from '../keyIds.ts';
import type { EndedOperation, RunningOperation } from '../operations/types.ts';
import type { ReplicaSetState } from '../replicaSetState.ts';
import type { Desired, DesiredMember } from './desired.ts';

export type MemberStage =
  | 'planned'
  | 'imported'
  | 'deployed'
  | 'healthy'
  | 'syncing'
  | 'active'
  /** Sent a new config or binary. The member is `active` again when it runs with it and has caught up. */
  | 'reloading'
  | 'upgrading'
  | 'removing';

export interface MemberState extends MemberExposure, MemberDamage, MemberSeeding {
  /** `orders-0`; also the member's service hostname. */
  readonly name: string;
  /** Increases monotonically and is never reused. */
  readonly index: number;
  readonly role: MemberRole;
  /** For a router, the name of the router group. */
  readonly replicaSet: string;
  readonly shardIndex: number | null;
  readonly stage: MemberStage;
  /** On Kubernetes, the listed process that runs this member. */
  readonly process?: Pick<PodProcess, 'hostname' | 'port'>;
  /**
   * Config versions sent without a reply. The member may be about to restart, or may run a config other than
   * `activated`.
   */
  readonly unanswered?: readonly number[];
  /** A reconfiguration that gives it a vote was sent, so it may vote before an observation shows that. */
  readonly voteSent?: boolean;
  /** Known after provisioning. */
  readonly host: string | null;
  /** The address that peers and clients use. Known after provisioning. */
  readonly address: string | null;
  /** The address that is taking the place of localhost. The member listens on it before it advertises it. */
  readonly nextAddress?: string | undefined;
  readonly port: number | null;
  /** Ports that the member has failed to bind since it last ran. Placement avoids them. */
  readonly lostPorts?: readonly number[];
  readonly serviceId: string | null;
  readonly volumeId: string | null;
  /** The size at creation or after the last expansion; null if unknown. */
  readonly volumeBytes?: Bytes | null;
  /** The last request to resize a dedicated runtime. */
  readonly resources?: Pick<Desired, 'cpus' | 'memoryBytes'> & {
    readonly serviceId: string | null;
    readonly confirmed: boolean;
  };
  /** The size that replSetResizeOplog last set on this member. */
  readonly oplogSizeMB?: number | null;
  readonly deployedVersion: string | null;
  /** The build before the last change of `deployedVersion`, and when that change began. */
  readonly previousBuild?: { readonly version: string; readonly until: Millis };
  /** The binary was changed, and the member has not been observed to recover. */
  readonly unproven?: boolean;
  /** When it first looked healthy after its last planned restart. */
  readonly recoveredAt?: Millis;
  /** The last kill after a shutdown timeout, on the host's clock. */
  readonly killedAt?: Millis;
  /** The newest release series observed to run on its volume. */
  readonly newestRun?: string;
  readonly data?: DataGoal;
  /** A restore has stopped it or assigned it another data directory, and has yet to send its config. */
  readonly awaitsStart?: boolean;
  /** The config that the member's agent last accepted. */
  readonly activated: AssignedConfig | null;
  /** Since when a syncing member has been continuously caught up; null if it lags or is unknown. */
  readonly caughtUpSince: Millis | null;
  /** The position in `spec.memberConfig` order, inherited from a replaced member. Default: `index`. */
  readonly place?: number;
  /** The site in which the member must be placed. With `spec.sites`, the field then follows the member's host. */
  readonly site?: string;
  /** Present while this member is replacing another. */
  readonly replacement?: Replacement;
  /** Read it with `failureOf`. */
  readonly failure?: MemberFailure;
}

/** Why a member's process last failed. It is kept until the member answers again. */
export interface MemberFailure {
  readonly cause: 'OutOfMemory' | 'DataDamaged' | 'DiskFull' | 'ProcessExited' | 'Unresponsive';
  /** A clause that does not name the member. */
  readonly message: string;
  /** Identifies the exit, or the start of the unresponsive process; on the host's clock. */
  readonly at: Millis;
  /** Another start is not expected to help, so the failure blocks. */
  readonly persistent?: true;
  /** The generation of the spec in which it became persistent. */
  readonly generation?: number;
  readonly exitCode?: number;
  /** The agent's error code, if it did not start the process. */
  readonly code?: string;
  readonly rejectsConfig?: true;
  /** The first of the consecutive crashes with this message, on the host's clock. */
  readonly crashedAt?: Millis;
  /** The limit that ended the process. */
  readonly limit?: LimitName;
}

/** Fixed when the operation starts, so that later spec changes do not redirect it. */
export interface Replacement {
  /** The member being replaced. */
  readonly of: string;
  /** The old member's settings, copied unchanged to preserve the number of votes. */
  readonly settings: DesiredMember;
  /** The target host; null lets the platform choose. */
  readonly host: string | null;
  readonly avoidHosts: readonly string[];
  /** Failure domains, as `key=value`. */
  readonly avoidDomains?: readonly string[];
  readonly because: 'Replacing' | 'Moving';
}

export interface AssignedConfig {
  readonly configVersion: number;
  readonly tlsMode: TlsMode;
  readonly configHash: string;
  readonly cacheGb: number;
  /** The certificate and CA bundle last sent; null if unknown. */
  readonly certificate: AssignedCertificate | null;
  /** The operation that last requested a restart. A new value causes another restart. */
  readonly restartToken: string | null;
  /** The rotation whose passwords the agent has, if any. */
  readonly loginToken: string | null;
}

export interface AssignedCertificate extends CertificateOffer {
  /** The bundle contains a supplied CA. */
  readonly suppliedCa?: true;
  /** The member's external names and addresses for which the certificate was issued or accepted. */
  readonly publicNames?: readonly string[];
}

export const INFRASTRUCTURE_ACTIONS = [
  'import',
  'deploy',
  'upgrade',
  'growVolume',
  'resize',
  'openRoute',
  'closeRoute',
  'deleteRuntime',
  'deleteVolume',
] as const;
export type InfrastructureAction = (typeof INFRASTRUCTURE_ACTIONS)[number];

/** A platform operation in progress. Its result is recorded only after it is observed to succeed. */
export interface PendingOperation {
  readonly action: InfrastructureAction;
  readonly member: string;
  /** The step that started it; the platform deduplicates on it. */
  readonly stepId: string;
  readonly operationId: string | null;
  readonly startedAt: Millis;
  readonly version: string | null;
  /** The host that an import was sent to, if the member was placed beforehand. */
  readonly host?: string;
  /** The target size of a volume expansion. */
  readonly volumeBytes?: Bytes;
}

/** Consecutive failures of one action on one member. */
export interface RetryState {
  /** The delay, if `spec.timing` makes it longer than `RETRY_CAP`. */
  readonly longDelay?: Millis;
  readonly action: string;
  readonly member: string;
  readonly failures: number;
  /** The platform's or agent's error code, `PortTaken` for example. */
  readonly code: string;
  readonly message: string;
  readonly nextTryAt: Millis;
  /** The time of the first of these failures. */
  readonly since?: Millis;
  /** The step keeps failing (`failures.ts`). */
  readonly persists?: true;
  /** A permanent rejection. A change of the fingerprint `on` ends the backoff (`refusals.ts`); null until computed. */
  readonly refused?: { readonly on: number | null };
  /** The config version that failed. A newer version skips the backoff. */
  readonly tried?: number;
}

/** The target config of all members: the spec's fingerprint at the current phase of a TLS transition. */
export interface Goal {
  readonly hash: string;
  readonly tlsMode: TlsMode;
  /** Members listen only on their host's address and on loopback. */
  readonly confined?: true;
  /** The address for which the members have left localhost, or are leaving it. It stays, because it is part of the fingerprints. */
  readonly address?: string;
  /** Fingerprints by role in a sharded cluster, so that a change restarts only the affected members. */
  readonly roles?: Readonly<Record<Exclude<MemberRole, 'replicaSet'>, string>>;
  /** By shard index, the fingerprints that differ from that of the role. */
  readonly shards?: Readonly<Record<number, string>>;
}

export interface State extends ExposureState {
  readonly schema: 1;
  readonly uid: string;
  /** The directory for the backups of the current data. */
  readonly backupPrefix: string;
  readonly backup?: BackupState;
  /** Present while the database lacks data that was backed up under its name. A new one in pods or a container has it until that is known. */
  readonly earlierData?: EarlierData;
  readonly phase: 'creating' | 'running' | 'suspended' | 'deleting';
  /** Incremented for every new goal. */
  readonly configVersion: number;
  /** Set by `belay state restore`: lower config versions were issued by the lost control plane. */
  readonly restoredAtVersion?: number;
  /** The installation in the owner markers, if the database was recovered into another one. */
  readonly installation?: string;
  /** A copy of `Desired.timing`, for state updates and health checks, which have no spec. */
  readonly timing?: Timing | undefined;
  readonly haltedByKill?: KillHalt | undefined;
  readonly parallelRollout?: ParallelRollout | undefined;
  readonly patch?: PatchState | undefined;
  readonly goal: Goal | null;
  /** By replica set or router group. Indexes are never reused. */
  readonly nextMemberIndex: Readonly<Record<string, number>>;
  readonly credentialsReady: boolean;
  /** The system users and roles have the prefix of an adoption, because the database began with the data of one. */
  readonly prefixesUsers?: true;
  /** Absent while the members have the original key. */
  readonly keyfile?: KeyfileState;
  /** Absent while every member is known to use only the keyfile. */
  readonly clusterAuth?: ClusterAuthState | undefined;
  readonly members: readonly MemberState[];
  readonly replicaSets: readonly ReplicaSetState[];
  readonly pending: readonly PendingOperation[];
  readonly retries: readonly RetryState[];
  /** The attempts in a row whose outcome is unknown, as after a timeout. Only the status reads them. */
  readonly unanswered?: readonly RetryState[];
  readonly users: readonly AppliedUser[];
  /** The latest users of deleted MongoDBUsers, as `db.name`. A restore of a database's users does not bring them back. */
  readonly droppedUsers?: readonly string[];
  /** By system user, the end of its last password rotation. */
  readonly passwordsRotatedAt?: Readonly<Record<string, Millis>>;
  /** By user of the MCP server, the uid of the last operation that rotated its password. */
  readonly dataAccessRotations?: Readonly<Record<string, string>>;
  /** The spec enables SCRAM-SHA-1, and every member has been started with it. */
  readonly scramSha1?: boolean;
  readonly suspended: boolean;
  /** When the suspension ended; present while the members start and catch up. */
  readonly resumingSince?: Millis;
  /** The Kubernetes resource was deleted, and no member has run on its data since. */
  readonly retained?: true;
  /** The storage has not been searched for the database's own data yet, so no member is created. */
  readonly searchesOwnData?: true;
  /** The search has found data among which a user must choose. */
  readonly sourceChoices?: {
    readonly cause: string;
    readonly points: readonly RecoveryPoint[];
    readonly at: Millis;
  };
  /** By member, what the volume of a `retained` database lacks. */
  readonly volumeComparison?: Readonly<Record<string, VolumeResult>> | undefined;
  /** The database began without data, and these storages had no earlier data when they were last searched. */
  readonly emptyStart?: {
    readonly at: Millis;
    readonly searched: readonly string[];
    readonly searchedAt: Millis;
  };
  /** The generation that had a `dataSource`, and found the data still on its volumes. */
  readonly sourceIgnoredIn?: number;
  readonly secretsDeleted: boolean;
  /** Set while a rollout needs the balancer stopped, even if it was already off. */
  readonly balancer: SavedBalancer | null;
  /** The shards that were told to drain, until that is cancelled or nothing of them is left. */
  readonly drainingShards?: readonly string[];
  /** The last move of a collection or database off such a shard. `locked` has the primaries of a running `movePrimary`. */
  readonly lastMove?: {
    readonly at: Millis;
    readonly generation?: number;
    readonly locked: readonly string[];
  };
  /** The last balancer change that a router confirmed. Other routers report it with a delay. */
  readonly balancerSet?: { readonly on: boolean; readonly at: Millis; readonly autoMerge?: boolean };
  /**
   * Removed members whose runtime or volume still exists. They are cleaned up when their host is reachable, and do not
   * delay other changes.
   */
  readonly retired?: readonly MemberState[];
  /** A user has allowed voluntary disruptions outside the maintenance windows. */
  readonly windowOverride?: WindowOverride;
  /** One operation runs at a time; the others queue in creation order. */
  readonly operation: RunningOperation | null;
  /** Repairs do not queue. These started while `operation` was running. */
  readonly repairs?: readonly RunningOperation[];
  /** Finished operations whose documents have not been updated yet. */
  readonly ended: readonly EndedOperation[];
  readonly restore?: RestoreState;
  readonly clients?: ClientState;
  /** The forced reconfigurations, oldest first. */
  readonly forks?: readonly Fork[];
  readonly collectionRestore?: CollectionRestoreState;
  readonly replacedCollections?: readonly ReplacedCollections[];
  readonly swaps?: readonly Swap[];
  readonly rehearsal?: RehearsalState;
  readonly proofs?: ProofState;
  /** Present if the replica set existed before the database. */
  readonly adoption?: AdoptionState;
  readonly migration?: MigrationState;
  /** Unknown keys are preserved on every save. */
  readonly [foreign: string]: unknown;
}

/** State written by older versions lacks `reason` and `requestedBy`. */
export interface WindowOverride {
  readonly until: Millis;
  readonly operation: string;
  readonly reason?: string;
  readonly requestedBy?: string;
}

/** The balancer settings to restore after a rollout. */
export interface SavedBalancer {
  readonly wasEnabled: boolean;
  /** The stop was acknowledged. Until then its outcome is unknown. */
  readonly confirmed: boolean;
  /** The time of the acknowledgement, if known. */
  readonly at?: Millis;
  /** A start was sent without a reply, so Belay may have started the balancer. */
  readonly waking?: true;
  /** The stop was repeated, so a reply of "already off" may reflect an earlier attempt. */
  readonly again?: true;
  /** The previous AutoMerger setting, if known. The server switches it with the balancer. */
  readonly autoMerge?: boolean;
  /** Since when no router has reported the balancer's state although the config servers have a primary. */
  readonly unobservedSince?: Millis;
}
