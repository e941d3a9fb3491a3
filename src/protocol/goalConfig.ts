/**
 * Member configs and commands sent to agents. A config is enough to run the member indefinitely without a control
 * plane. Its secrets are revealed only on the channel and in the agent's 0600 files.
 */

import type { Secret } from '../base/secret.ts';
import type { Bytes } from '../base/units.ts';
import type { TlsMode } from '../model/index.ts';
import type { DatabaseSettingsCommand } from './databaseSettings.ts';
import type { CheckDataCommand } from './dataCheck.ts';
import type { DataGoal, DiscardDataCommand } from './dataDirectory.ts';
import type { ExpiryGoal, SetExpiryCommand } from './expiry.ts';
import type { OwnerMarker, ReplSetConfig } from './facts.ts';
import type { PbmCommand } from './pbm.ts';
import type { RecoveryCommand } from './recovery.ts';
import type { ApplySettingsCommand } from './settings.ts';

export interface Login {
  readonly user: string;
  readonly db: string;
  readonly password: Secret<string>;
}

/** The complete config of one member. Equal `configVersion` means equal content. */
export interface MemberGoalConfig {
  readonly configVersion: number;
  readonly clusterUid: string;
  /** `namespace/name`, for display. */
  readonly cluster: string;
  readonly member: string;
  readonly replicaSet: string;
  readonly role: MemberRole;
  readonly product: 'mongod' | 'mongos';
  /** `set/host:port,…` of the config servers; only a router has it. */
  readonly configServers?: string;
  readonly version: string;
  readonly run: 'running' | 'stopped';
  readonly hostname: string;
  readonly port: number;
  /** Addresses to listen on besides loopback; `*` for all. */
  readonly bindIp: readonly string[];
  readonly tlsMode: TlsMode;
  readonly cacheGb: number;
  /** The user's mongod options, nested. Options that Belay manages take precedence. */
  readonly userConfig: Readonly<Record<string, unknown>>;
  readonly limits: { readonly memoryBytes: Bytes | null; readonly cpus: number | null };
  readonly caPem: string;
  /** A name in a supplied certificate, which need not cover loopback addresses. */
  readonly certificateName?: string;
  /** The agent and PBM present the member's certificate, because some member requires one from clients. */
  readonly mutualTls?: boolean;
  /** Key and certificate in one PEM; written atomically. */
  readonly certificatePem: Secret<string>;
  readonly keyFile: Secret<string>;
  /** The clusterMonitor credentials with which the agent reads the status. */
  readonly monitor: Login;
  /** During a rotation, the new credentials, used when the current ones are rejected. */
  readonly nextMonitor: Login | null;
  readonly hash: string;
  /** A changed value restarts the process even if nothing else changed. */
  readonly restartToken: string | null;
  /** Changed certificates are loaded with `rotateCertificates` instead of a restart. */
  readonly certificatesOnline: boolean;
  /** Absent for the default. It applies to the restart that this config causes. */
  readonly shutdownTimeoutMillis?: number;
  readonly data?: DataGoal;
  readonly expiry?: ExpiryGoal;
}

/** A database user that Belay manages. Its password is sent only within the command. */
export interface ManagedUser {
  readonly user: string;
  readonly db: string;
  readonly password: Secret<string> | null;
  readonly roles: readonly { readonly role: string; readonly db: string }[];
  /** Replaces the password: the user's `credentials` in admin.system.users, as JSON. */
  readonly scramCredentials?: Secret<string>;
  /** Further fields of `createUser`. If present, the agent overwrites the user without trying to log in as it. */
  readonly options?: Readonly<Record<string, unknown>>;
}
export interface ManagedRole {
  readonly role: string;
  readonly db: string;
  readonly privileges: readonly unknown[];
  readonly roles: readonly { readonly role: string; readonly db: string }[];
  readonly authenticationRestrictions?: readonly unknown[];
}

/** Idempotent commands that an agent runs on its member over loopback. */
export type DatabaseCommand =
  /** `as` is only for a router, which accepts no keyfile login from a client. */
  | (DatabaseSettingsCommand & { readonly as?: Login })
  | (CheckDataCommand & { readonly as: Login })
  | { readonly kind: 'initiate'; readonly config: ReplSetConfig }
  | { readonly kind: 'createFirstUser'; readonly user: ManagedUser }
  | {
      /** Logs in as `as` and makes users and roles equal to these; writes only what differs. */
      readonly kind: 'reconcileUsers';
      readonly as: Login;
      readonly roles: readonly ManagedRole[];
      readonly users: readonly ManagedUser[];
      readonly drop: readonly { readonly user: string; readonly db: string }[];
      readonly dropRoles?: ManagedRole['roles'];
      /** Ends with `invalidateUserCache`, and reports `cacheInvalidated`. */
      readonly invalidateCache?: boolean;
    }
  /** Revokes the roles of all users except the named ones in `admin`. */
  | { readonly kind: 'suspendUsers'; readonly as: Login; readonly except: readonly string[] }
  /** On the primary or a router. Users with the `restore` role bypass the block. */
  | { readonly kind: 'setWriteBlock'; readonly as: Login; readonly blocked: boolean }
  /** Drops each `db.collection` or `db.*`. An empty list drops all application databases. */
  | { readonly kind: 'dropData'; readonly as: Login; readonly namespaces: readonly string[] }
  /** Like `reconcileUsers`, but logs in with the keyfile. */
  | {
      readonly kind: 'resetUsers';
      readonly roles: readonly ManagedRole[];
      readonly users: readonly ManagedUser[];
      readonly drop: readonly { readonly user: string; readonly db: string }[];
    }
  | {
      readonly kind: 'setDefaultConcerns';
      readonly as: Login;
      readonly concerns: Readonly<Record<string, unknown>>;
    }
  | { readonly kind: 'clearPbmConfig' }
  /** Removes these hosts, and raises the term and the config version to `epoch`. */
  | { readonly kind: 'reopenReplicaSet'; readonly remove: readonly string[]; readonly epoch: number }
  /** Reports as `conflict` why restoring only these collections would damage others. Changes nothing. */
  | {
      readonly kind: 'checkSelection';
      readonly as: Login;
      /** Each `db.collection` with its UUID in the backup. */
      readonly collections: Readonly<Record<string, string>>;
      /** The time of the backup, or 0 if it is of another database. */
      readonly since: number;
    }
  | { readonly kind: 'resizeOplog'; readonly as: Login; readonly sizeMB: number }
  /** Makes this member primary. The `freeze` hosts do not stand in the election. */
  | { readonly kind: 'switchover'; readonly primary: string; readonly freeze: readonly string[] }
  | { readonly kind: 'verifyLogin'; readonly as: Login }
  /** Loads this config's certificates. Succeeds when the process presents them. */
  | { readonly kind: 'rotateCertificates'; readonly as: Login; readonly configVersion: number }
  | {
      readonly kind: 'reconfig';
      readonly as: Login;
      readonly config: ReplSetConfig;
      readonly maxTimeMillis: number;
      /** Reconfigures without a majority. A user must have acknowledged the possible data loss. */
      readonly force?: true;
    }
  | {
      /** Runs on a router. Succeeds if the shard is already registered. */
      readonly kind: 'addShard';
      readonly as: Login;
      /** `set/host:port,…` */
      readonly shard: string;
    }
  /** Runs on a router. Stopping waits for the current migration. */
  | {
      readonly kind: 'setBalancer';
      readonly as: Login;
      readonly enabled: boolean;
      readonly maxTimeMillis: number;
      /** By default the AutoMerger follows the balancer. */
      readonly autoMerge?: boolean;
    }
  | {
      /** `version` is X.Y. The agent adds `confirm` if the server requires it. */
      readonly kind: 'setFcv';
      readonly as: Login;
      readonly version: string;
    }
  | {
      readonly kind: 'stepDown';
      readonly as: Login;
      readonly forSeconds: number;
      readonly catchUpSeconds: number;
    };

/** Commands for a member that may be down. They leave its options and its config version unchanged. */
export type RepairCommand =
  /** Kills this process unless it responds. The agent then starts another. */
  | { readonly kind: 'killProcess'; readonly pid: number }
  /** Stores the certificate and has a running process load it, by a restart if `restart` is set. */
  | (Pick<MemberGoalConfig, 'caPem' | 'certificatePem' | 'certificateName'> & {
      readonly kind: 'installCertificate';
      readonly as: Login;
      readonly restart: boolean;
    });

export type MemberCommand =
  | DatabaseCommand
  | RepairCommand
  | PbmCommand
  | ApplySettingsCommand
  | SetExpiryCommand
  | DiscardDataCommand
  | RecoveryCommand;

/** `unknown` means sent without a reply; observe before retrying. */
export type CommandOutcome =
  | { readonly kind: 'done'; readonly result: Readonly<Record<string, unknown>> }
  | {
      readonly kind: 'refused';
      /** The server's code, or null when no server answered. */
      readonly code: number | null;
      readonly codeName: string;
      readonly message: string;
      /**
       * `transient`: election, step-down, network or timeout. `credentials`: authentication or authorization.
       * `permanent`: any other error.
       */
      readonly class: 'transient' | 'credentials' | 'permanent';
    }
  | { readonly kind: 'unknown'; readonly message: string };

/** The runtime and volume that a platform provides for one member. Contains no secrets. */
export interface MemberSpec {
  readonly hostname: string;
  readonly owner: OwnerMarker;
  readonly product: 'mongod' | 'mongos';
  readonly version: string;
  readonly environment: Readonly<Record<string, string>>;
  /** As in `MemberGoalConfig`. */
  readonly shutdownTimeoutMillis?: number;
  /** `id` is set when the member already has a volume, and `hasData` once a server has run on it. */
  readonly volume: { readonly sizeBytes: Bytes | null; readonly id: string | null; readonly hasData?: true };
  readonly resources: { readonly cpus: number | null; readonly memoryBytes: Bytes | null };
}

/** A member with its address, as the agent receives it. */
export interface ServiceSpec extends MemberSpec {
  readonly address: string;
  readonly port: number;
  /** If false, the agent uses the next free port when this one is in use. */
  readonly portFixed: boolean;
}

export type MemberRole = 'replicaSet' | 'shardServer' | 'configServer' | 'router';

export type ConfigInputs = Omit<
  MemberGoalConfig,
  'caPem' | 'certificatePem' | 'keyFile' | 'monitor' | 'nextMonitor'
>;
