/**
 * What an agent is given for one member: everything it needs to run it alone, for ever, when nobody answers (fail-static).
 * Secrets are `Secret` values here; the channel and the agent's 0600 cache are the only places that reveal them.
 */

import type { Secret } from '../../base/secret.ts';
import type { Bytes } from '../../base/units.ts';
import type { TlsMode } from '../../model/index.ts';
import type { PbmCommand } from './backup/pbm.ts';
import type { CheckDataCommand } from './drill/dataCheck.ts';
import type { OwnerMarker, ReplSetConfig } from './facts.ts';
import type { MemberRole } from './types.ts';

export interface Login {
  readonly user: string;
  readonly db: string;
  readonly password: Secret<string>;
}

/** Individually activated goal of one member (A9.1). Equal `configVersion` means equal content. */
export interface MemberSnapshot {
  readonly configVersion: number;
  readonly clusterUid: string;
  /** `namespace/name` of the cluster, for people. */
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
  /** The user's own mongod configuration, nested; managed keys lose against ours by the shared policy (A9.5). */
  readonly userConfig: Readonly<Record<string, unknown>>;
  readonly limits: { readonly memoryBytes: Bytes | null; readonly cpus: number | null };
  readonly caPem: string;
  /** Key and certificate in one PEM; written atomically (A2.6). */
  readonly certificatePem: Secret<string>;
  readonly keyFile: Secret<string>;
  /** clusterMonitor: the agent's own reading of status. */
  readonly monitor: Login;
  /** While passwords change: the one to come, taken when the other is refused (A13.4). */
  readonly nextMonitor: Login | null;
  readonly hash: string;
  /** Another value than before: the process restarts even if nothing else changed (A13.2). Null: never asked for. */
  readonly restartToken: string | null;
  /** Other certificates than those the process runs with reach it by `rotateCertificates`, not by a restart (A9.4). */
  readonly certificatesOnline: boolean;
}

/** Users and roles a set must have; passwords travel only inside the command. */
export interface ManagedUser {
  readonly user: string;
  readonly db: string;
  readonly password: Secret<string> | null;
  readonly roles: readonly { readonly role: string; readonly db: string }[];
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

/** What an agent can be asked to do with its member's database, over loopback with the official driver. All are idempotent. */
export type DatabaseCommand =
  | CheckDataCommand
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
  /** Drops each `db.collection` or `db.*`. An empty list drops all application databases. */
  | { readonly kind: 'dropData'; readonly as: Login; readonly namespaces: readonly string[] }
  /** Like `reconcileUsers`, but logs in with the keyfile. */
  | {
      readonly kind: 'resetUsers';
      readonly roles: readonly ManagedRole[];
      readonly users: readonly ManagedUser[];
      readonly drop: readonly { readonly user: string; readonly db: string }[];
    }
  | { readonly kind: 'clearPbmConfig' }
  /** Through a router. Reports as `moved` the databases whose primary shard may have changed since that time. */
  | {
      readonly kind: 'findMovedDatabases';
      readonly as: Login;
      readonly names: readonly string[];
      readonly since: number;
    }
  | { readonly kind: 'resizeOplog'; readonly as: Login; readonly sizeMB: number }
  | { readonly kind: 'verifyLogin'; readonly as: Login }
  /** The running process takes the certificates of this snapshot; done when it was seen to present them. */
  | { readonly kind: 'rotateCertificates'; readonly as: Login; readonly configVersion: number }
  | {
      readonly kind: 'reconfig';
      readonly as: Login;
      readonly config: ReplSetConfig;
      readonly maxTimeMillis: number;
      /** Without a majority, because a person acknowledged what that may cost (S5). */
      readonly force?: true;
    }
  | {
      /** Through a router. Done when the set is a shard already. */
      readonly kind: 'addShard';
      readonly as: Login;
      /** `set/host:port,…` */
      readonly shard: string;
    }
  /** Through a router: on, or off with the end of a migration waited for. */
  | {
      readonly kind: 'setBalancer';
      readonly as: Login;
      readonly enabled: boolean;
      readonly maxTimeMillis: number;
      /** What the AutoMerger is afterwards; left out: on or off like the balancer. */
      readonly autoMerge?: boolean;
    }
  | {
      /** X.Y; confirmed where the binary asks for it (A8.5). */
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

export type MemberCommand = DatabaseCommand | PbmCommand;

/** A command's answer. `unknown`: it was sent and no answer came; observe. */
export type CommandOutcome =
  | { readonly kind: 'done'; readonly result: Readonly<Record<string, unknown>> }
  | {
      readonly kind: 'refused';
      /** The server's code, or null when no server answered. */
      readonly code: number | null;
      readonly codeName: string;
      readonly message: string;
      /** transient: election, stepdown, network, timeout · credentials: authentication or privileges · permanent: anything else (A5.4). */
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
  /** `id` is set when the member already has a volume. */
  readonly volume: { readonly sizeBytes: Bytes | null; readonly id: string | null };
  readonly resources: { readonly cpus: number | null; readonly memoryBytes: Bytes | null };
}

/** A member with its address, as the agent receives it. */
export interface ServiceSpec extends MemberSpec {
  readonly address: string;
  readonly port: number;
  /** If false, the agent uses the next free port when this one is in use. */
  readonly portFixed: boolean;
}
