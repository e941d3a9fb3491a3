/**
 * Raw reports from agents and platforms. The channel carries them unchanged, and `interpret.ts` derives health from
 * them. They must never contain a secret.
 */

import type { Bytes, Millis } from '../base/units.ts';
import type { TlsMode } from '../model/index.ts';
import type { DataFacts } from './dataDirectory.ts';
import type { ExpiryFacts } from './expiry.ts';
import type { ExposureFacts, Horizons } from './exposure.ts';
import type { PbmFacts } from './pbm.ts';
import type { RecoveryReport } from './recovery.ts';

/** The one process an agent supervises for a service. */
export type ProcessFacts =
  | { readonly kind: 'absent' }
  /** `answered`: the process responded to an earlier agent, so it has finished starting. */
  | { readonly kind: 'starting'; readonly pid: number; readonly since: Millis; readonly answered?: true }
  | {
      readonly kind: 'running';
      readonly pid: number;
      readonly since: Millis;
      readonly adopted: boolean;
      /** The process is shutting down, but may still respond. */
      readonly stopping?: true;
    }
  | {
      readonly kind: 'exited';
      readonly since: Millis;
      readonly exitCode: number | null;
      readonly signal: string | null;
      /** Consecutive failed starts. */
      readonly failures: number;
      /** When the agent restarts the process; null if it waits for a new config. */
      readonly nextStartAt: Millis | null;
      /** Last error lines of the process, one sentence, no secrets. */
      readonly message: string;
      /** The Belay error code, if the agent did not start the process. */
      readonly code?: string;
      /** The process blamed its disk. Absent for older agents. */
      readonly diskFull?: true;
      /** The kernel killed it for lack of memory. Absent for older agents. */
      readonly outOfMemory?: true;
      /** It found its data files damaged. Absent for older agents. */
      readonly dataDamaged?: true;
    };

export type MemberStateName =
  | 'STARTUP'
  | 'PRIMARY'
  | 'SECONDARY'
  | 'RECOVERING'
  | 'STARTUP2'
  | 'UNKNOWN'
  | 'ARBITER'
  | 'DOWN'
  | 'ROLLBACK'
  | 'REMOVED';

/** One row of replSetGetStatus.members as this member sees it. */
export interface PeerFacts {
  readonly id: number;
  /** host:port. */
  readonly host: string;
  readonly state: MemberStateName;
  readonly healthy: boolean;
  /** Replication lag; null if unknown. In whole seconds, so that an idle replica set sends no updates. */
  readonly lagMillis: Millis | null;
  readonly message: string | null;
}

/** One entry of `members` in the replica set configuration. */
export interface ConfigMember {
  readonly _id: number;
  readonly host: string;
  readonly priority: number;
  readonly votes: 0 | 1;
  readonly hidden?: boolean;
  readonly arbiterOnly?: boolean;
  readonly buildIndexes?: boolean;
  readonly horizons?: Horizons;
  readonly secondaryDelaySecs?: number;
  readonly tags?: Readonly<Record<string, string>>;
}

/** The replica set configuration. Unknown fields are preserved on reconfiguration. */
export interface ReplSetConfig {
  readonly _id: string;
  readonly version: number;
  readonly term?: number;
  readonly members: readonly ConfigMember[];
  readonly settings?: Readonly<Record<string, unknown>>;
  readonly [other: string]: unknown;
}

/** The database's status, read over loopback. */
export type DatabaseFacts =
  /** `stuck`: a slow start does not explain it, because the port is open or a signal has stopped the process. */
  | { readonly kind: 'unreachable'; readonly message: string; readonly stuck?: true }
  | {
      readonly kind: 'reachable';
      /** `buildInfo.version` of the running process, including any Percona suffix (`8.0.32-14`). */
      readonly binaryVersion: string;
      readonly featureCompatibilityVersion: string | null;
      /** Whether the member has a replica set configuration; null if unknown. */
      readonly initiated: boolean | null;
      readonly setName: string | null;
      /** `settings.replicaSetId` in hex. Conflicting ids within a replica set block reconciliation. */
      readonly replicaSetId: string | null;
      readonly state: MemberStateName | null;
      readonly term: number | null;
      readonly writablePrimary: boolean;
      /** host:port of the primary this member knows. */
      readonly primary: string | null;
      readonly peers: readonly PeerFacts[];
      readonly config: ReplSetConfig | null;
      /** Time of the last applied write. Reported only while there is no primary, because every write changes it. */
      readonly lastAppliedAt?: Millis;
      /** No sync source has the oplog entries that this member needs. */
      readonly tooStale?: true;
      /** Initial sync progress in percent while it runs. */
      readonly initialSyncPercent: number | null;
      /** Whether the agent's monitor login works; null: not tried (no users yet). */
      readonly authenticated: boolean | null;
      /** Whether users exist on this member (the localhost exception is closed); null when unknown. */
      readonly usersExist: boolean | null;
      /** Absent if there are none, and for older agents. */
      readonly indexBuilds?: readonly IndexBuild[];
      /** Absent for older agents and before authentication. */
      readonly replication?: ReplicationFacts;
      /** Present only for a mongos. */
      readonly router?: RouterFacts;
    };

export interface IndexBuild {
  /** Only the primary knows the database; a secondary reports the collection's name alone. */
  readonly namespace: string;
  readonly indexes: readonly string[];
}

/** The agent killed a process that did not shut down in time. */
export interface KillFacts {
  readonly at: Millis;
  readonly timeoutMillis: Millis;
  /** It was a working mongod when its shutdown began. */
  readonly responsive: boolean;
}

/** State that affects elections or write acknowledgement and is not in the replica set configuration. */
export interface ReplicationFacts {
  /** The `w` set with `setDefaultRWConcern`. In a sharded cluster the config servers report it. */
  readonly defaultWriteConcern?: string | number;
  /** The arguments of `setDefaultRWConcern` that reproduce the current defaults. Absent if none was set. */
  readonly defaultConcerns?: Readonly<Record<string, unknown>>;
  readonly fsyncLocked?: boolean;
  /** Within the period of a `replSetFreeze` or `replSetStepDown`. */
  readonly frozen?: boolean;
  /** host:port of the members whose vote does not count yet. */
  readonly newlyAdded?: readonly string[];
  /** host:port of the sync source, if that is a secondary. */
  readonly syncSource?: string;
}

/** The status of a mongos. The replica set fields of its `DatabaseFacts` are empty. */
export interface RouterFacts {
  /** A majority of the config servers responded, so the other fields are current. */
  readonly configReachable: boolean;
  /** Registered shards by replica set name. Null before authentication or while the config servers are unreachable. */
  readonly shards:
    | readonly { readonly name: string; readonly host: string; readonly draining: boolean }[]
    | null;
  /** Null if unknown. */
  readonly balancer: 'full' | 'off' | null;
  /** A migration is in progress. A stopped balancer still finishes it. */
  readonly balancing: boolean;
  /** The AutoMerger setting. Absent if it was never set, and for older agents. */
  readonly autoMerge?: boolean;
}

/** The status of a router that has not reached a majority of the config servers. */
export const ROUTER_UNREACHED: RouterFacts = {
  configReachable: false,
  shards: null,
  balancer: null,
  balancing: false,
};

export interface VolumeFacts {
  readonly id: string;
  /** The size of the underlying file system. */
  readonly totalBytes: Bytes;
  readonly freeBytes: Bytes;
  /** The volume's own usage, measured periodically. Absent before the first measurement. */
  readonly usedBytes?: Bytes;
}

/** The memory for work beside a member. The members of a host share it. */
export interface MemoryFacts {
  /** Unused or reclaimable. */
  readonly availableBytes: Bytes;
  /** The limit of the container or service, if that is tighter than the host's memory. */
  readonly limitBytes?: Bytes;
  /** What stopping the member's process would add to `availableBytes`. */
  readonly memberBytes: Bytes;
}

/** An agent's report on one service. Sent when it changes. */
export interface MemberFacts {
  readonly serviceId: string;
  /** The config version that is on disk and in effect; 0 if none. */
  readonly configVersion: number;
  /** Why the agent could not apply the latest config. */
  readonly configError: string | null;
  readonly process: ProcessFacts;
  readonly database: DatabaseFacts | null;
  readonly certificate: { readonly notAfter: Millis; readonly fingerprint: string } | null;
  readonly volume: VolumeFacts | null;
  /** Absent if it is unknown. */
  readonly memory?: MemoryFacts;
  /** Spec fields in effect on the running process. Absent for older agents, which cannot resize an oplog either. */
  readonly enforced?: {
    readonly authenticationModes: boolean;
    readonly resourceLimits: boolean;
    readonly clientCertificates?: boolean;
  };
  /**
   * The newest release series (`8.0`) that has served this volume's data; null if none has. Absent for older agents,
   * which means unknown.
   */
  readonly newestRun?: string | null;
  /** The binary and config on the agent's disk, for a control plane restored from a backup. */
  readonly assigned?: {
    readonly version: string;
    readonly configVersion: number;
    readonly configHash: string;
    readonly tlsMode: TlsMode;
    readonly cacheGb: number;
    readonly restartToken: string | null;
  };
  /** As in `HostFacts`. */
  readonly features?: readonly string[];
  /** Superseded by `features`. */
  readonly commands?: readonly string[];
  /** How the previous process ended, if it was killed. */
  readonly killed?: KillFacts;
  readonly pbm?: PbmFacts;
  /** Absent for older agents, which cannot switch data directories. */
  readonly data?: DataFacts;
  readonly expiry?: ExpiryFacts;
  /** Absent for older agents, which cannot restore snapshots. */
  readonly recoveries?: readonly RecoveryReport[];
  readonly exposure?: ExposureFacts;
}

/**
 * Binds a service or volume to a member. `proof` is an HMAC of the other fields under the cluster's owner key, and is
 * not secret.
 */
export interface OwnerMarker {
  readonly installation: string;
  readonly clusterUid: string;
  readonly member: string;
  readonly hostname: string;
  readonly proof: string;
}

/** A service (runtime) or volume as the platform lists it. */
export interface ServiceFacts {
  readonly id: string;
  readonly hostname: string;
  /** Null if the platform does not report it. */
  readonly host: string | null;
  readonly kind: 'runtime' | 'volume';
  readonly owner: OwnerMarker | null;
  /** The platform hides variables and the marker can't be read. */
  readonly masked: boolean;
  readonly deployed: boolean;
  /** The agent of a dedicated runtime confirms that it has no member. */
  readonly withoutMember?: boolean;
  readonly port: number | null;
  readonly dataPath: string | null;
  readonly sizeBytes: Bytes | null;
}

/** An agent's report on its host, sent on connecting and after changes. */
export interface HostFacts {
  readonly name: string;
  /** The address for peers and clients. A host name, except in a single local installation. */
  readonly address: string;
  /** As in `ObservedHost`. Absent if the agent opens no public routes. */
  readonly publicAddresses?: readonly string[];
  readonly agentVersion: string;
  /** Read it with `supports`. A newer agent may list unknown names. */
  readonly features?: readonly string[];
  readonly os: string;
  readonly cpus: number;
  readonly memoryBytes: Bytes;
  readonly diskTotalBytes: Bytes;
  readonly diskFreeBytes: Bytes;
  /** Machine identity for failure domains, best effort. */
  readonly fingerprint: string | null;
  /** Executables found: product to versions, `mongod: ['8.0.32-14']`. */
  readonly executables: Readonly<Record<string, readonly string[]>>;
  /** Exact versions its install sources offer. Null until the first probe ends; absent for older agents. */
  readonly installable?: readonly string[] | null;
  /** Absent for older agents, which know no PBM or storage commands. */
  readonly backups?: 'supported' | 'simulated';
  /** Versions that were downloaded and do not run here. */
  readonly unusable?: readonly string[];
  /** The agent knows `PbmGoal.storagePaths`. */
  readonly confinesPbm?: boolean;
  /** The agent takes, lists and deletes snapshots. */
  readonly snapshots?: boolean;
  readonly warnings?: readonly HostWarning[];
  readonly labels: Readonly<Record<string, string>>;
  /** The agent's certificate and CA bundle. Absent for older agents. */
  readonly identity?: HostIdentity;
}

/** A setting of the host that its administrator should change. */
export interface HostWarning {
  /** With `PublicRoutes`, the host cannot serve exposed databases. */
  readonly code: string;
  readonly message: string;
  readonly fix: string;
}

export interface HostIdentity {
  readonly notAfter: Millis;
  /** Fingerprint of the issuing CA; null if it is not a trusted one. */
  readonly issuer: string | null;
  /** As `CaInfo.trust`. */
  readonly trust: string;
}

/** The status of a platform operation. `unknown`: the platform has no record of it. */
export type OperationFacts =
  | { readonly kind: 'running'; readonly detail: string }
  | { readonly kind: 'succeeded'; readonly result: Readonly<Record<string, string | number>> }
  | { readonly kind: 'failed'; readonly code: string; readonly message: string }
  | { readonly kind: 'cancelled'; readonly message: string }
  | { readonly kind: 'unknown' };
