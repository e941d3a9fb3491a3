/**
 * Raw reports from agents and platforms. The channel carries them unchanged, and `interpret.ts` derives health from
 * them. They must never contain a secret.
 */

import { z } from 'zod';
import { TLS_MODES } from '../model/kinds/security.ts';
import { backupFacts } from './backups.ts';
import { compactionReport } from './compaction.ts';
import { dataFacts, outsidePart } from './dataDirectory.ts';
import { dataMoveReport } from './dataMove.ts';
import { diskFacts } from './disk.ts';
import { expiryFacts } from './expiry.ts';
import { exposureFacts, type Horizons, listeningFacts } from './exposure.ts';
import { oplogSize, syncFailures } from './initialSync.ts';
import { damagedFile, MAX_DAMAGED_FILES, MAX_PRESERVED, preservedFiles } from './integrity.ts';
import { migrationReport } from './migration.ts';
import { recoveryReport } from './recovery.ts';
import {
  flag,
  list,
  number,
  type ObjectOf,
  object,
  opaque,
  record,
  text,
  time,
  unchecked,
  union,
} from './schema.ts';
import { withholding } from './serving.ts';
import { stuckWorkFacts } from './stuckWork.ts';
import { majorityWrites, slownessFacts } from './writes.ts';

/** The process that an agent supervises for a service. */
const processFacts = union('kind', {
  absent: {},
  starting: {
    pid: number,
    since: number,
    /** The process responded to an earlier agent, so it has finished starting. */
    answered: unchecked<true>(),
  },
  running: {
    pid: number,
    since: number,
    adopted: flag,
    /** The process is shutting down, but may still respond. */
    stopping: unchecked<true>(),
  },
  exited: {
    since: number,
    exitCode: number.nullable(),
    signal: text.nullable(),
    /** Consecutive failed starts. */
    failures: number,
    /** When the agent restarts the process; null if it waits for a new config. */
    nextStartAt: number.nullable(),
    /** Last error lines of the process, one sentence, no secrets. */
    message: text,
    /** The Belay error code, if the agent did not start the process. */
    code: text.exactOptional(),
    /** The process blamed its disk. */
    diskFull: z.literal(true).exactOptional(),
    /** The kernel killed the process for lack of memory. */
    outOfMemory: z.literal(true).exactOptional(),
    /** The process was ended, or is not started, because its disk hangs. */
    diskHung: z.literal(true).exactOptional(),
    /** The process found its data files damaged. */
    dataDamaged: z.literal(true).exactOptional(),
    /** The member's data has a collation of another ICU version. Set on receipt. */
    otherCollation: unchecked<true>(),
  },
});
export type ProcessFacts = z.output<typeof processFacts>;

const memberState = z.enum([
  'STARTUP',
  'PRIMARY',
  'SECONDARY',
  'RECOVERING',
  'STARTUP2',
  'UNKNOWN',
  'ARBITER',
  'DOWN',
  'ROLLBACK',
  'REMOVED',
]);
export type MemberStateName = z.output<typeof memberState>;

/** One row of replSetGetStatus.members as this member sees it. */
const peerFacts = object({
  id: number,
  /** host:port. */
  host: text,
  state: memberState,
  healthy: flag,
  /** Replication lag; null if unknown. In whole seconds, so that an idle replica set sends no updates. */
  lagMillis: number.nullable(),
  message: text.nullable(),
  /** Why heartbeats fail, if waiting does not help. Set on receipt, and only in an external replica set. */
  misconfigured: unchecked<'name' | 'security'>(),
  /** Heartbeats to the peer get no answer, not even a refusal, so it may run beyond a broken link. Set on receipt. */
  unanswered: unchecked<true>(),
  /** The election term of the peer's last applied write. Absent if unknown. */
  appliedTerm: number.exactOptional(),
});
export type PeerFacts = z.output<typeof peerFacts>;

/** One entry of `members` in the replica set configuration. */
const configMember = object({
  _id: number,
  host: text,
  priority: number,
  votes: z.literal([0, 1]),
  hidden: unchecked<boolean>(),
  arbiterOnly: unchecked<boolean>(),
  buildIndexes: unchecked<boolean>(),
  horizons: unchecked<Horizons>(),
  secondaryDelaySecs: unchecked<number>(),
  tags: unchecked<Readonly<Record<string, string>>>(),
});
export type ConfigMember = z.output<typeof configMember>;

const configFields = {
  _id: text,
  version: number,
  members: list(configMember, 50),
  term: unchecked<number>(),
  settings: unchecked<Readonly<Record<string, unknown>>>(),
};
/** The replica set configuration. Unknown fields are preserved on reconfiguration. */
export interface ReplSetConfig extends ObjectOf<typeof configFields> {
  readonly [other: string]: unknown;
}
const replSetConfig: z.ZodType<ReplSetConfig> = object(configFields);

const indexBuild = object({
  /** Only the primary knows the database; a secondary reports the collection's name alone. */
  namespace: text,
  indexes: list(text),
  /** The member has scanned the collection, and only applies the latest writes. */
  draining: flag.exactOptional(),
});
export type IndexBuild = z.output<typeof indexBuild>;

/** State that affects elections or write acknowledgement and is not in the replica set configuration. */
const replicationFacts = object({
  /** The `w` set with `setDefaultRWConcern`. In a sharded cluster the config servers report it. */
  defaultWriteConcern: z.union([text, number]).exactOptional(),
  /** The arguments of `setDefaultRWConcern` that reproduce the current defaults. Absent if none was set. */
  defaultConcerns: record(z.unknown()).exactOptional(),
  fsyncLocked: flag.exactOptional(),
  /** Within the period of a `replSetFreeze` or `replSetStepDown`. */
  frozen: flag.exactOptional(),
  /** host:port of the members whose vote does not count yet. */
  newlyAdded: list(text, 50).exactOptional(),
  /** host:port of the sync source, if that is a secondary. */
  syncSource: text.exactOptional(),
});
export type ReplicationFacts = z.output<typeof replicationFacts>;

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
  /** The AutoMerger setting. Absent if it was never set. */
  readonly autoMerge?: boolean;
}

/** The status of a router that has not reached a majority of the config servers. */
export const ROUTER_UNREACHED: RouterFacts = {
  configReachable: false,
  shards: null,
  balancer: null,
  balancing: false,
};

/** The database's status, read over loopback. */
export const databaseFacts = union('kind', {
  unreachable: {
    message: text,
    /** A slow start does not explain it, because the port is open or a signal has stopped the process. */
    stuck: unchecked<true>(),
    /** The time-out says nothing about the server, because the agent itself was not running in time. */
    starved: unchecked<true>(),
  },
  reachable: {
    /** `buildInfo.version` of the running process, including any Percona suffix (`8.0.32-14`). */
    binaryVersion: text,
    featureCompatibilityVersion: text.nullable(),
    /** Whether the member has a replica set configuration; null if unknown. */
    initiated: flag.nullable(),
    setName: text.nullable(),
    /** `settings.replicaSetId` in hex. Conflicting ids within a replica set block reconciliation. */
    replicaSetId: text.nullable(),
    state: memberState.nullable(),
    term: number.nullable(),
    writablePrimary: flag,
    /** host:port of the primary this member knows. */
    primary: text.nullable(),
    peers: list(peerFacts, 50),
    config: replSetConfig.nullable(),
    /** The member's replication state. Absent before authentication. */
    replication: replicationFacts.exactOptional(),
    /** Initial sync progress in percent while it runs. */
    initialSyncPercent: number.nullable(),
    syncFailures: syncFailures.exactOptional(),
    /** The size of the oplog. Only a primary reports it. */
    oplog: oplogSize.exactOptional(),
    /** Whether the agent's monitor login works; null: not tried (no users yet). */
    authenticated: flag.nullable(),
    /** Whether users exist on this member (the localhost exception is closed); null when unknown. */
    usersExist: flag.nullable(),
    /** The cluster authentication mode that the process reports. Absent before authentication. */
    clusterAuthMode: text.exactOptional(),
    /** The running index builds. Absent if there are none. */
    indexBuilds: list(indexBuild).exactOptional(),
    /** Time of the last applied write. Reported only while there is no primary, because every write changes it. */
    lastAppliedAt: unchecked<number>(),
    /** The election term of the last applied write. */
    appliedTerm: number.exactOptional(),
    /** The oplog has no entry before this time. Read on a primary, and rounded down so that it seldom changes. */
    oplogStart: number.exactOptional(),
    /** The cluster time, while it is more than a minute ahead of the host's clock. Rounded up so that it seldom changes. */
    futureClusterTime: number.exactOptional(),
    /** No sync source has the oplog entries that this member needs. */
    tooStale: unchecked<true>(),
    /** On a primary that was elected because no primary had answered for this long. */
    electedAfterMillis: number.exactOptional(),
    majorityWrites: majorityWrites.exactOptional(),
    /** Present only for a mongos. */
    router: unchecked<RouterFacts>(),
  },
});
export type DatabaseFacts = z.output<typeof databaseFacts>;
export type Reachable = Extract<DatabaseFacts, { readonly kind: 'reachable' }>;

/** The agent killed a process that did not shut down in time. */
const killFacts = object({
  at: time,
  timeoutMillis: number,
  /** The process was a working mongod when its shutdown began. */
  responsive: flag,
});
export type KillFacts = z.output<typeof killFacts>;

/** How a process ended that the agent had not stopped. */
const crashFacts = object({
  at: time,
  exitCode: number.nullable(),
  signal: text.nullable(),
  /** The process's last errors, without secrets or documents. */
  logLines: list(text, 50),
  osError: object({ code: text, message: text }).exactOptional(),
  /** The limit that ended it. A newer agent may send an unknown name. */
  limit: text.exactOptional(),
  /** The kernel killed the process for lack of memory. */
  outOfMemory: z.literal(true).exactOptional(),
  /** The storage watchdog or the agent ended the process, because its disk hung. */
  diskHung: flag.exactOptional(),
});
export type CrashFacts = z.output<typeof crashFacts>;

const clientCount = object({ address: text, application: text.exactOptional(), connections: number });
export type ClientCount = z.output<typeof clientCount>;

/** A limit that the member is near, or has reached. */
const limitFacts = object({
  /** A newer agent may send an unknown name. */
  name: text,
  reached: flag,
  used: number.exactOptional(),
  max: number.exactOptional(),
  /** The clients with the most connections, if the limit can refuse clients. */
  clients: list(clientCount, 50).exactOptional(),
});
export type LimitFacts = z.output<typeof limitFacts>;

const workFacts = object({
  phase: z.enum(['starting', 'recovering', 'syncing', 'stopping']),
  /** The latest step in its log. */
  step: text.exactOptional(),
  /** The CPU time and the I/O since the start of the phase, or of the agent. */
  cpuMillis: number,
  ioBytes: number,
});
export type WorkFacts = z.output<typeof workFacts>;

const volumeFacts = object({
  id: text,
  /** The size of the underlying file system. */
  totalBytes: number,
  freeBytes: number,
  /** The volume's own usage, measured periodically. Absent before the first measurement. */
  usedBytes: number.exactOptional(),
  /** Whether the data files can be cloned. Absent until a probe has answered. */
  reflinks: flag.exactOptional(),
  /** Present if links or mount points lead to the database's files. The space above is that of the data directory's own disk. */
  outside: object({
    /** The first few. */
    parts: list(outsidePart),
    /** The share of `usedBytes` that is behind them. */
    bytes: number,
    /** The free space for a new data directory. */
    volumeFreeBytes: number,
  }).exactOptional(),
});
export type VolumeFacts = z.output<typeof volumeFacts>;

/** The memory for work beside a member. The members of a host share it. */
const memoryFacts = object({
  /** Unused or reclaimable. */
  availableBytes: number,
  /** The limit of the container or service, if that is tighter than the host's memory. */
  limitBytes: number.exactOptional(),
  /** What stopping the member's process would add to `availableBytes`. */
  memberBytes: number,
});
export type MemoryFacts = z.output<typeof memoryFacts>;

/** The first measurement of a period in which a member's processes wait for memory. */
const exhaustionFacts = object({
  /** The memory limit of the member's cgroup, or else the host's memory. */
  limitBytes: number,
  /** The memory in use, without the page cache. */
  usedBytes: number,
  majorFaultsPerSecond: number,
  /** The time in which every process waited for memory; 0 if the kernel does not tell. */
  stalledPercent: number,
  oomKills: number,
});
export type ExhaustionFacts = z.output<typeof exhaustionFacts>;

/** An agent's report on one service. Sent when it changes. */
export const memberFacts = object({
  serviceId: text,
  /** The config version that is on disk and in effect; 0 if none. */
  configVersion: number,
  /** Why the agent could not apply the latest config. */
  configError: text.nullable(),
  process: processFacts,
  database: databaseFacts.nullable(),
  certificate: object({ notAfter: number, fingerprint: text }).nullable(),
  volume: volumeFacts.nullable(),
  /** The newest release series (`8.0`) that has served this volume's data; null if none has. Absent for a predicted member. */
  newestRun: text.nullable().exactOptional(),
  /** The binary and config on the agent's disk, for a control plane restored from a backup. */
  assigned: object({
    version: text,
    configVersion: number,
    configHash: text,
    tlsMode: z.enum(TLS_MODES),
    cacheGb: number,
    restartToken: text.nullable(),
  }).exactOptional(),
  /** Changes whenever the agent may have lost jobs: at its start, and with the member's data directory. */
  incarnation: text,
  /** See `HostFacts.features`. */
  features: list(text),
  /** See `HostFacts.simulated`. */
  simulated: flag.exactOptional(),
  /** Absent if it is unknown. */
  memory: memoryFacts.exactOptional(),
  memoryExhausted: exhaustionFacts.exactOptional(),
  /** The state of the member's disk. Absent for a router. */
  disk: diskFacts.exactOptional(),
  /** `buildInfo.debug` of the running process. */
  debugBuild: flag.exactOptional(),
  /** How the previous process ended, if it was killed. */
  killed: killFacts.exactOptional(),
  /** The last crash, until the agent stops a later process. */
  crash: crashFacts.exactOptional(),
  /** When the agent began to start a member that had shut down cleanly with its container. Absent once it is primary. */
  resumingSince: number.exactOptional(),
  /** The limits that the member is near or has reached. Absent if there are none. */
  limits: list(limitFacts, 50).exactOptional(),
  /** The process runs, but refuses new clients. `limit` names an entry of `limits`. */
  refusing: object({ limit: text.exactOptional() }).exactOptional(),
  /** Present while a mongod that does not serve clients is making progress. */
  work: workFacts.exactOptional(),
  backup: backupFacts.exactOptional(),
  recoveries: list(recoveryReport).exactOptional(),
  data: dataFacts.exactOptional(),
  /** Present while the agent runs no member on the data directory in use. */
  withheld: withholding.exactOptional(),
  /** The damaged files of the data directory in use. Absent if there are none. */
  damagedFiles: list(damagedFile, MAX_DAMAGED_FILES).exactOptional(),
  expiry: expiryFacts.exactOptional(),
  /** Present while the agent has the job of a migration. */
  migration: migrationReport.exactOptional(),
  /** The agent's last job of a compaction. */
  compaction: compactionReport.exactOptional(),
  /** The agent's last move of the volume. */
  dataMove: dataMoveReport.exactOptional(),
  exposure: exposureFacts.exactOptional(),
  /** Where the process listens. Absent in pods and on Zerops. */
  listening: listeningFacts.exactOptional(),
  /** The server's work that does not advance. Absent if there is none. */
  stuckWork: stuckWorkFacts.exactOptional(),
  /** The peers, as `host:port`, whose heartbeats fail and whose names this host cannot resolve. Absent if there are none. */
  lookupFailures: list(object({ peer: text, error: text }), 50).exactOptional(),
  /** The stored replica set configuration lists the member, but its name did not lead to mongod at the start. */
  unrecognized: object({ resolvesTo: list(text) }).exactOptional(),
  /** What is slow, and why. Absent if nothing is. */
  slowness: slownessFacts.exactOptional(),
  /** Spec fields in effect on the running process. An earlier release may have started it. */
  enforced: object({
    authenticationModes: flag,
    resourceLimits: flag,
    clientCertificates: flag.exactOptional(),
  }).exactOptional(),
});
export type MemberFacts = z.output<typeof memberFacts>;

/**
 * Binds a service or volume to a member. `proof` is an HMAC of the other fields under the cluster's owner key. It opens
 * a part of the database's record, so it must not appear in the API or on a storage.
 */
export const ownerMarker = object({
  installation: text,
  clusterUid: text,
  member: text,
  hostname: text,
  proof: text,
});
export type OwnerMarker = z.output<typeof ownerMarker>;

/** A service (runtime) or volume as the platform lists it. */
export const serviceFacts = object({
  id: text,
  hostname: text,
  /** Null if the platform does not report it. */
  host: text.nullable(),
  kind: z.enum(['runtime', 'volume']),
  owner: ownerMarker.nullable(),
  /** The platform hides variables and the marker can't be read. */
  masked: flag,
  deployed: flag,
  port: number.nullable(),
  dataPath: text.nullable(),
  sizeBytes: number.nullable(),
  /** The agent of a dedicated runtime confirms that it has no member. */
  withoutMember: unchecked<boolean>(),
});
export type ServiceFacts = z.output<typeof serviceFacts>;

/** A setting of the host that its administrator should change. */
const hostWarning = object({
  /** With `PublicRoutes`, the host cannot serve exposed databases. */
  code: text,
  message: text,
  fix: text,
});
export type HostWarning = z.output<typeof hostWarning>;

const hostIdentity = object({
  notAfter: number,
  /** Fingerprint of the issuing CA; null if it is not a trusted one. */
  issuer: text.nullable(),
  /** See `CaInfo.trust`. */
  trust: text,
});
export type HostIdentity = z.output<typeof hostIdentity>;

/** An agent's report on its host, sent on connecting and after changes. */
export const hostFacts = object({
  name: text,
  /** The address for peers and clients. A host name, except in a single local installation. */
  address: text,
  /** See `ObservedHost.publicAddresses`. Absent if the agent opens no public routes. */
  publicAddresses: list(text).exactOptional(),
  agentVersion: text,
  /** The addresses of control planes that the agent tries. Absent until it has joined. */
  controlPlanes: list(text).exactOptional(),
  /** The agent's features; read them with `lacks`. A newer agent may list unknown names. */
  features: list(text),
  /** The host runs the simulator in place of MongoDB, so it has no backups. */
  simulated: flag.exactOptional(),
  os: text,
  architecture: text,
  /** The release that the agent last used. */
  resticVersion: text.exactOptional(),
  cpus: number,
  memoryBytes: number,
  diskTotalBytes: number,
  diskFreeBytes: number,
  /** Machine identity for failure domains, best effort. */
  fingerprint: text.nullable(),
  /** Executables found: product to versions, `mongod: ['8.0.32-14']`. */
  executables: record(list(text)),
  /** By installed version of mongod: the major version of its ICU library, or 0. */
  icu: record(number).exactOptional(),
  /** The versions that are installed from conda-forge, and the missing ones that it offers. */
  conda: list(text).exactOptional(),
  /** The missing versions in `conda` that come from a mirror or the vendor, unless the data needs conda-forge's ICU. */
  alsoFromVendor: list(text).exactOptional(),
  /** Versions that were downloaded and do not run here. */
  unusable: list(text).exactOptional(),
  warnings: list(hostWarning).exactOptional(),
  /** `service` for Belay's systemd unit, `container`, or `command`. */
  startedBy: text.exactOptional(),
  /** The mount points of network file systems. */
  networkMounts: list(text).exactOptional(),
  /** The settings that end the `KernelSetting` warnings, such as `vm.swappiness=1`. They become part of a shell command. */
  wantedSysctls: list(text.regex(/^[\w.]+=\d+$/)).exactOptional(),
  /** The member on this port gets a cache that follows the memory of the agent's container. */
  sizedPort: number.exactOptional(),
  /** The preserved files on this host. Absent if there are none. */
  preserved: list(preservedFiles, MAX_PRESERVED).exactOptional(),
  /** Exact versions its install sources offer. Null until the first probe ends. */
  installable: list(text).nullable().exactOptional(),
  labels: record(text),
  /** The agent's certificate and CA bundle. */
  identity: hostIdentity.exactOptional(),
});
export type HostFacts = z.output<typeof hostFacts>;

/** The status of a platform operation. */
export const operationFacts = union('kind', {
  running: { detail: text },
  succeeded: { result: opaque<Readonly<Record<string, string | number>>>() },
  failed: { code: text, message: text },
  cancelled: { message: text },
  /** The platform has no record of it. */
  unknown: {},
});
export type OperationFacts = z.output<typeof operationFacts>;
