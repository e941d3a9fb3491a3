/**
 * Member configs and commands sent to agents. A config is enough to run the member indefinitely without a control
 * plane. Its secrets are revealed only on the channel and in the agent's 0600 files.
 */

import { z } from 'zod';
import { TLS_MODES } from '../model/kinds/security.ts';
import { CLUSTER_AUTH_MODES } from '../model/mongodb/clusterAuth.ts';
import { backupCommands, backupDatabaseCommands } from './backups.ts';
import { compactionCommands } from './compaction.ts';
import { comparisonCommands } from './comparison.ts';
import { linkHistoryFields } from './continuation.ts';
import { databaseSettingsCommands } from './databaseSettings.ts';
import { dataCheckCommands } from './dataCheck.ts';
import { dataDirectoryCommands, dataGoal } from './dataDirectory.ts';
import { dataMoveCommands } from './dataMove.ts';
import { diskCommands } from './disk.ts';
import { expiryCommands, expiryGoal } from './expiry.ts';
import { type ConfigMember, ownerMarker, type ReplSetConfig } from './facts.ts';
import { findForkFields, forkCommands } from './fork.ts';
import { type Login, login } from './login.ts';
import { migrationCommands } from './migration.ts';
import { recoveryCommands, setTtlsFields } from './recovery.ts';
import {
  flag,
  list,
  number,
  object,
  opaque,
  port,
  record,
  secretText,
  text,
  type UnionOf,
  unchecked,
  union,
} from './schema.ts';
import { servingCommands } from './serving.ts';
import { settingsCommands } from './settings.ts';
import { shardRemovalCommands } from './shardRemoval.ts';
import { standaloneCommands, standaloneGoal } from './standalone.ts';

export type { Login };

const memberRole = z.enum(['replicaSet', 'shardServer', 'configServer', 'router']);
export type MemberRole = z.output<typeof memberRole>;

const product = z.enum(['mongod', 'mongos']);

const inputFields = {
  configVersion: number,
  clusterUid: text,
  /** `namespace/name`, for display. */
  cluster: text,
  member: text,
  replicaSet: text,
  role: memberRole,
  product,
  /** `set/host:port,…` of the config servers; only a router has it. */
  configServers: text.exactOptional(),
  version: text,
  run: z.enum(['running', 'stopped']),
  hostname: text,
  /** Replaces the address with which the member was created. */
  address: text.exactOptional(),
  port: number,
  /**
   * Addresses to listen on besides loopback. `*` leaves them to the agent's `--bind-ip`. Without that flag it stands for all addresses,
   * or only for the member's address if that follows it.
   */
  bindIp: list(text),
  tlsMode: z.enum(TLS_MODES),
  /** Absent for keyFile. */
  clusterAuthMode: z.enum(CLUSTER_AUTH_MODES).exactOptional(),
  cacheGb: number,
  /** The user's mongod options, nested. Options that Belay manages take precedence. */
  userConfig: opaque(),
  // Keep this order: the agent hashes the JSON of `limits` to decide on a restart.
  limits: object({ memoryBytes: number.nullable(), cpus: number.nullable() }),
  hash: text,
  /** A changed value restarts the process even if nothing else changed. */
  restartToken: text.nullable().default(null),
  /** Changed certificates are loaded with `rotateCertificates` instead of a restart. */
  certificatesOnline: flag.default(false),
  /** Absent for the default. It applies to the restart that this config causes. */
  shutdownTimeoutMillis: number.exactOptional(),
  /** How long the member's disk may hang. Absent for the default. A change needs no restart. */
  diskTimeoutMillis: number.exactOptional(),
  data: dataGoal.exactOptional(),
  expiry: expiryGoal.exactOptional(),
  standalone: standaloneGoal.exactOptional(),
};

const certificateFields = {
  caPem: text,
  /** Key and certificate in one PEM; written atomically. */
  certificatePem: secretText,
  /** A separate key and certificate for outgoing connections. */
  clusterPem: secretText.exactOptional(),
  /** A name in a supplied certificate, which need not cover loopback addresses. */
  certificateName: text.exactOptional(),
};

/** The complete config of one member. Equal `configVersion` means equal content. */
export const memberGoalConfig = object({
  ...inputFields,
  port,
  ...certificateFields,
  /** The agent and its sidecars present the member's certificate, because some member requires one from clients. */
  mutualTls: flag.exactOptional(),
  keyFile: secretText,
  /** The clusterMonitor credentials with which the agent reads the status. */
  monitor: login,
  /** During a rotation, the new credentials, used when the current ones are rejected. */
  nextMonitor: login.nullable().default(null),
});
export type MemberGoalConfig = z.output<typeof memberGoalConfig>;

export type ConfigInputs = Omit<
  MemberGoalConfig,
  'caPem' | 'certificatePem' | 'clusterPem' | 'keyFile' | 'monitor' | 'nextMonitor'
>;
export const configInputs: z.ZodType<ConfigInputs> = object(inputFields);

const roleRefs = list(object({ role: text, db: text }));
const userRefs = list(object({ user: text, db: text }));

/** A database user that Belay manages. Its password is sent only within the command. */
const managedUser = object({
  user: text,
  db: text,
  password: secretText.nullable(),
  /** Replaces the password: the user's `credentials` in admin.system.users, as JSON. */
  scramCredentials: secretText.exactOptional(),
  roles: roleRefs,
  /** Further fields of `createUser`. If present, the agent overwrites the user without trying to log in as it. */
  options: opaque().exactOptional(),
  /** Refuses with `UserExists` if the user exists with another password. */
  keepOther: flag.exactOptional(),
});
export type ManagedUser = z.output<typeof managedUser>;

const managedRole = object({
  role: text,
  db: text,
  privileges: list(z.unknown()),
  roles: roleRefs,
  authenticationRestrictions: list(z.unknown()).exactOptional(),
});
export type ManagedRole = z.output<typeof managedRole>;

/** The server validates the rest. */
const config: z.ZodType<ReplSetConfig> = object({
  _id: text,
  version: number,
  members: list(opaque<ConfigMember>(), 50),
});

/** Idempotent commands that an agent runs on its member over loopback. */
const databaseCommands = {
  ...databaseSettingsCommands,
  ...dataCheckCommands,
  ...backupDatabaseCommands,
  changeShard: shardRemovalCommands.changeShard,
  initiate: { config },
  createFirstUser: { user: managedUser },
  /** Logs in as `as` and makes users and roles equal to these; writes only what differs. */
  reconcileUsers: {
    as: login,
    roles: list(managedRole),
    users: list(managedUser),
    dropRoles: roleRefs.exactOptional(),
    /** Ends with `invalidateUserCache`, and reports `cacheInvalidated`. */
    invalidateCache: flag.exactOptional(),
    /** A user with `ifPassword` is dropped only if it has that password. */
    drop: list(object({ user: text, db: text, ifPassword: secretText.exactOptional() })),
  },
  /** Revokes the roles of all users except the named ones in `admin`. */
  suspendUsers: { as: login, except: list(text) },
  /** On the primary or a router. Users with the `restore` role bypass the block. */
  setWriteBlock: {
    as: login,
    blocked: flag,
    /** Until the block ends, the users who can read these databases have no roles, except the named ones in `admin`. */
    reads: object({ databases: list(text), except: list(text) }).exactOptional(),
  },
  /** Drops each `db.collection` or `db.*`. An empty list drops all application databases. */
  dropData: { as: login, namespaces: list(text) },
  /** Like `reconcileUsers`, but logs in as a member. */
  resetUsers: {
    roles: list(managedRole),
    users: list(managedUser),
    drop: userRefs,
    /** Also drops all users except the named ones in `admin`. */
    dropAllBut: list(text).exactOptional(),
  },
  setDefaultConcerns: { as: login, concerns: record(z.unknown()) },
  /** Removes these hosts, and raises the term and the config version to `epoch`. */
  reopenReplicaSet: { remove: list(text), epoch: z.int() },
  /** Reports as `conflict` why restoring only these collections would damage others. Changes nothing. */
  checkSelection: {
    as: login,
    /** Each `db.collection` with its UUID in the backup. */
    collections: record(text),
    /** The time of the backup, or 0 if it is of another database. */
    since: number,
  },
  resizeOplog: { as: login, sizeMB: number },
  linkHistory: linkHistoryFields,
  findFork: findForkFields,
  /** Writes a no-op on this `host:port`, and reports its timestamp as `mark`. */
  markOplog: { primary: text },
  /** Succeeds once the member has applied the oplog up to the mark. */
  awaitMark: { mark: text.regex(/^\d+$/) },
  /** Makes this member primary. The `freeze` hosts do not stand in the election. */
  switchover: {
    primary: text,
    freeze: list(text, 50),
    /** The former primary stands in no election for a minute, in which its priority can be lowered. */
    keepFrozen: flag.exactOptional(),
  },
  verifyLogin: { as: login },
  /** Loads this config's certificates. Succeeds when the process presents them. */
  rotateCertificates: { as: login, configVersion: number },
  reconfig: {
    as: login,
    config,
    maxTimeMillis: number,
    /** Reconfigures without a majority. A user must have acknowledged the possible data loss. */
    force: z.literal(true).exactOptional(),
  },
  /** Runs on a router. `shard` is `set/host:port,…`. Succeeds if the shard is already registered. */
  addShard: { as: login, shard: text },
  /** Runs on a router. Stopping waits for the current migration. */
  setBalancer: {
    as: login,
    enabled: flag,
    maxTimeMillis: number,
    /** By default the AutoMerger follows the balancer. */
    autoMerge: flag.exactOptional(),
  },
  /** `version` is X.Y. The agent adds `confirm` if the server requires it. */
  setFcv: { as: login, version: text },
  stepDown: { as: login, forSeconds: number, catchUpSeconds: number },
};
export type DatabaseCommand = UnionOf<typeof databaseCommands>;

/** Commands for a member that may be down. They leave its options and its config version unchanged. */
const repairCommands = {
  /** Kills this process, and the agent then starts another. One that responds is killed only with `evenIfResponding`. */
  killProcess: { pid: number, evenIfResponding: flag.exactOptional() },
  /** Stores the certificate and has a running process load it, by a restart if `restart` is set. */
  installCertificate: { as: login, ...certificateFields, restart: flag },
};
export type RepairCommand = UnionOf<typeof repairCommands>;

export const memberCommand = union('kind', {
  ...databaseCommands,
  ...repairCommands,
  ...backupCommands,
  ...settingsCommands,
  ...expiryCommands,
  ...diskCommands,
  startMove: shardRemovalCommands.startMove,
  ...dataDirectoryCommands,
  ...comparisonCommands,
  ...forkCommands,
  ...servingCommands,
  ...standaloneCommands,
  ...recoveryCommands,
  setTtls: setTtlsFields,
  ...migrationCommands,
  ...compactionCommands,
  ...dataMoveCommands,
});
export type MemberCommand = z.output<typeof memberCommand>;
export type CommandOf<K extends MemberCommand['kind']> = Extract<MemberCommand, { kind: K }>;

export const commandOutcome = union('kind', {
  done: { result: opaque() },
  refused: {
    /** The server's code, or null when no server answered. */
    code: number.nullable(),
    codeName: text,
    message: text,
    /**
     * `transient`: election, step-down, network or timeout. `credentials`: authentication or authorization.
     * `permanent`: any other error.
     */
    class: z.enum(['transient', 'credentials', 'permanent']),
  },
  /** Sent without a reply; observe before retrying. */
  unknown: { message: text },
});
export type CommandOutcome = z.output<typeof commandOutcome>;

/** A member's runtime and volume with its address, as the agent receives it. Contains no secrets. */
export const serviceSpec = object({
  hostname: text,
  address: text,
  port,
  /** If false, the agent uses the next free port when this one is in use. */
  portFixed: flag,
  /** See `MemberGoalConfig.shutdownTimeoutMillis`. */
  shutdownTimeoutMillis: number.exactOptional(),
  owner: ownerMarker,
  product,
  environment: record(text),
  /** `id` is set when the member already has a volume, and `hasData` once a server has run on it. */
  volume: object({ sizeBytes: number.nullable(), id: text.nullable(), hasData: unchecked<true>() }),
  resources: object({ cpus: number.nullable(), memoryBytes: number.nullable() }),
  version: text,
  /** The ICU of the database's data, or 0 if unknown. It orders the installation sources. Absent without data. */
  icu: number.exactOptional(),
  /** A standalone server listens on the port until the member takes its place. */
  replacesServer: flag.exactOptional(),
});
export type ServiceSpec = z.output<typeof serviceSpec>;

/** The runtime and volume that a platform provides for one member. */
export type MemberSpec = Omit<ServiceSpec, 'address' | 'port' | 'portFixed'>;
