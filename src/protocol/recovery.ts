/** The contract for jobs that recover data from a snapshot and the saved oplog. They run beside the member, also while it is down. */

import { z } from 'zod';
import { type Bytes, GIB, MIB } from '../base/units.ts';
import { type ProofVerdict, proofVerdictSchema } from '../model/kinds/proof.ts';
import { type IndexChange, type RehearsalResult, rehearsalResult } from '../model/kinds/rehearsal.ts';
import { restoreCauseSchema } from '../model/kinds/restoreCause.ts';
import { type Omissions, omissionsSchema } from '../model/kinds/restoreOmissions.ts';
import { type Revert, type RevertResult, revertResultSchema, revertSchema } from '../model/kinds/revert.ts';
import type { TransformStep } from '../model/kinds/transform.ts';
import { login } from './login.ts';
import { keyCopies } from './readBack.ts';
import {
  flag,
  list,
  number,
  object,
  opaque,
  record,
  secretText,
  text,
  type UnionOf,
  union,
} from './schema.ts';
import { snapshotName } from './snapshot.ts';
import { storage } from './storage.ts';

/** A job gives up when less memory than this is left. */
export const MEMORY_RESERVE: Bytes = 32 * MIB;
/** The available memory that a job needs, with the reserve. With less than `normal`, it uses smaller buffers and is slower. */
export const JOB_MEMORY: Readonly<Record<'normal' | 'small' | 'withoutReplay', Bytes>> = {
  normal: 600 * MIB,
  small: 280 * MIB,
  withoutReplay: 192 * MIB,
};

/** The memory and space that a proof leaves free. No user waits for a proof, so it gives up much earlier than other jobs. */
export const PROOF_RESERVE: Readonly<Record<'memory' | 'space', Bytes>> = { memory: 128 * MIB, space: GIB };

const recoverySource = object({
  /** The source database's directory, which holds the repository and the oplog. */
  storage,
  password: secretText,
  /** restic's id. */
  snapshot: text.regex(/^[0-9a-f]{8,64}$/),
  /** Names the snapshot's metadata, without which the oplog's file cannot be skipped. */
  name: snapshotName.exactOptional(),
  /** The name under which the oplog is saved. */
  replicaSet: text,
  /** The time of the snapshot's last write or, for a sharded cluster, the second before which it has all writes. */
  restoreTo: number,
  /** The source's storage options that differ from their defaults. Absent: those of the member. */
  fileLayout: record(text).exactOptional(),
  /** Only for a replica set of a sharded cluster: restic's id of the oplog that reaches `restoreTo`. */
  oplog: text.regex(/^[0-9a-f]{8,64}$/).exactOptional(),
  /** See `SnapshotSource.continuous`. */
  continuous: flag.exactOptional(),
  keyCopies: keyCopies.exactOptional(),
  /** The same directory on other storages. Their archives are read where this one is damaged. */
  otherArchives: list(object({ storage, password: secretText })).exactOptional(),
});
export type RecoverySource = z.output<typeof recoverySource>;

const extendedJsonConfig: z.ZodType<Readonly<Record<string, unknown>>> = object({
  _id: text,
  version: number,
  members: list(opaque(), 50),
});

/** The cluster that restored data joins. Addresses have the form `set/host:port,…`. */
const clusterSeed = object({
  configServers: text,
  /** `from` is the shard's name in the source. */
  shards: list(object({ from: text, name: text, address: text })),
});
export type ClusterSeed = z.output<typeof clusterSeed>;

/** `address` is `host:port`. A router does not accept the keyfile's login. */
const routerAccess = object({ address: text, as: login });
export type RouterAccess = z.output<typeof routerAccess>;

/** Members that are prepared with equal seeds form a replica set without initial sync. */
const replicaSetSeed = object({
  /** The replica set configuration, with `settings.replicaSetId`. */
  config: extendedJsonConfig,
  term: z.int(),
  /** The time of the only oplog entry, unless the data is newer. */
  at: number,
  cluster: clusterSeed.exactOptional(),
});
export type ReplicaSetSeed = z.output<typeof replicaSetSeed>;

const jobFields = {
  source: recoverySource,
  /** Rounded down to the second. Writes made in that second are not restored. Absent: no saved oplog is replayed. */
  time: number.exactOptional(),
  /** The writes of that second with a lower increment are restored too. */
  increment: z.int().exactOptional(),
  /** The result is not compared with the oplog or with the snapshot's settings record. */
  skipChecks: flag.exactOptional(),
};

/** What a job does about the users and roles that its whole databases have lost. Names have the form `db.name`. */
const userRules = object({
  /** `name` only reports them. `only` brings them back, and copies no collection. */
  action: z.enum(['name', 'restore', 'only']),
  /** The users that Belay manages, which a restore never brings back. */
  managedUsers: list(text, 100_000),
  managedRoles: list(text),
  /** If set, users with privileges outside the restored databases are not brought back either. */
  withinDatabases: flag,
});
export type UserRules = z.output<typeof userRules>;

/** Oplog positions. A restore to `from` has nothing of a swap, and one to `until` has all of it. */
const swapPeriod = object({ from: text, until: text });
export type SwapPeriod = z.output<typeof swapPeriod>;

const collectionFields = {
  ...jobFields,
  /** The name of the Restore, under which its omissions are recorded. */
  restore: text.exactOptional(),
  users: userRules.exactOptional(),
  /** For a sharded cluster. `source` is then that of the config servers. */
  cluster: object({ shards: list(recoverySource), router: routerAccess }).exactOptional(),
  /** The copies take the place of the selected collections, which stay under other names. `to` is then `*.*`. */
  replace: object({ keepsExpiry: flag }).exactOptional(),
  /** Without `replace`: a copy that gets its source's name also gets its TTLs. */
  keepsExpiry: flag.exactOptional(),
  /** The replaced collections need not be kept. */
  discards: flag.exactOptional(),
};

const recoveryJob = union('kind', {
  /** Creates a data directory that is set aside under this number. It has the snapshot's users, and none of the source's backup state. */
  directory: {
    ...jobFields,
    directory: z.int().min(1),
    seed: replicaSetSeed,
    /** Why the oplog's file is read even if the saved oplog could replace it. */
    allFilesReason: text.exactOptional(),
    transform: list(opaque<TransformStep>()).exactOptional(),
  },
  /** Creates such a directory for a member that is about to join the snapshot's replica set. Addresses are `host:port`. */
  seed: {
    source: recoverySource,
    name: snapshotName,
    directory: z.int().min(1),
    self: text,
    peers: list(text),
    onlyIfFaster: flag,
  },
  /** Reads the whole snapshot and the oplog, and needs no disk space. */
  check: jobFields,
  /** Restores a part of the snapshot, and reads it back. It downloads at most `maxBytes` of files and oplog. */
  proof: {
    ...jobFields,
    maxBytes: number,
    /** The proof stands in for a new snapshot. It reads all saved oplog until `time`, which does not count against `maxBytes`. */
    wholeOplog: flag.exactOptional(),
  },
  /** Copies `db.collection` into the running database under a name that does not exist there. */
  collection: { ...collectionFields, from: text, to: text },
  /**
   * Does the same for each `db.collection` and `db.*` in `from`, and is reported with the kind `collection`. A `*` in `to`
   * stands for the old name of the database or collection.
   */
  collections: { ...collectionFields, from: list(text), to: text },
  /** Returns or drops the collections that the job with the request id `by` has replaced. It is reported with the kind `collection`. */
  replaced: {
    action: z.enum(['undo', 'drop']),
    by: text,
    skipChecks: flag.exactOptional(),
    discards: flag.exactOptional(),
    restore: text.exactOptional(),
    from: list(text),
    cluster: object({ router: routerAccess }).exactOptional(),
  },
  /** Takes back writes from the target time on. It is reported with the kind `collection`. */
  revert: { ...jobFields, namespaces: list(text), revert: revertSchema as z.ZodType<Revert> },
  /** Undoes the revert with the request id `by`, or drops what that needs. It is reported with the kind `collection`. */
  reverted: {
    action: z.enum(['undo', 'drop']),
    by: text,
    namespaces: list(text),
    skipChecks: flag.exactOptional(),
  },
  /** Samples the members, and runs the samples on a copy. The saved oplog is read until `time` if the members lack it. */
  rehearsal: {
    ...jobFields,
    members: list(object({ name: text, address: text }), 50),
    sampling: object({ durationMillis: number, perSecond: number, maxSamples: number, primaryOnly: flag }),
    /** Some members are not Belay's, so no profiler is changed. */
    withoutProfiler: flag.exactOptional(),
    /** The build and then the FCV that the copy is upgraded to. */
    version: text.exactOptional(),
    fcv: text.exactOptional(),
    indexes: list(opaque<IndexChange>()).exactOptional(),
  },
});
export type RecoveryJob = z.output<typeof recoveryJob>;
export type RehearsalJob = Extract<RecoveryJob, { kind: 'rehearsal' }>;
export type ProofJob = Extract<RecoveryJob, { kind: 'proof' }>;
export type CollectionJob = Extract<RecoveryJob, { kind: 'collection' | 'collections' }>;
export type ReplacedJob = Extract<RecoveryJob, { kind: 'replaced' }>;
export type RevertJob = Extract<RecoveryJob, { kind: 'revert' }>;
export type RevertedJob = Extract<RecoveryJob, { kind: 'reverted' }>;

export const recoveryCommands = {
  /** Done once the job is on disk. Repeating it restarts a job that failed with the fault `transient`, unless it is a rehearsal. */
  startRecovery: { requestId: text, job: recoveryJob },
  /** Stops and forgets the job, and deletes its directory unless the member has switched to it. A copied collection stays. */
  cancelRecovery: { requestId: text, router: routerAccess.exactOptional() },
  /** Restores the member's profiler if a rehearsal has changed it. */
  endSampling: {},
};
export type RecoveryCommand = UnionOf<typeof recoveryCommands>;

/** The command `setTtls` sets some of the TTLs that a restore has left out. It is repeated until all are counted in its result. */
export const setTtlsFields = {
  restore: text,
  /** The uid of the Operation. Another one tries again what this one could not set. */
  operation: text,
  router: routerAccess.exactOptional(),
};

export const ttlProgress = object({
  total: number,
  set: number,
  /** Somebody has set another value. */
  kept: number,
  /** The collection or the index was not found. */
  gone: number,
  refused: number,
  /** The first that are gone or were refused, with the reasons. */
  examples: list(text),
});
export type TtlProgress = z.output<typeof ttlProgress>;

export const RECOVERY_STAGES = [
  'files',
  'oplog',
  'replay',
  'finish',
  'copy',
  'indexes',
  'swap',
  'sample',
  'change',
  'run',
] as const;
export type RecoveryStage = (typeof RECOVERY_STAGES)[number];

/** `source`: any member would fail. `member`: another member may succeed. `transient`: another attempt may succeed. */
const recoveryFault = z.enum(['source', 'member', 'transient']);
export type RecoveryFault = z.output<typeof recoveryFault>;

export const indexName = object({ namespace: text, index: text });
export type IndexName = z.output<typeof indexName>;

/** The files that a collection restore has downloaded from all parts of a snapshot. */
const snapshotDownload = object({
  /** The files' size on the disk. The storage has them compressed. */
  bytes: number,
  /** What it needed besides the selected files, and why. */
  fallbacks: list(text),
});
export type SnapshotDownload = z.output<typeof snapshotDownload>;

/** The documents that a transform has updated and deleted, and the collections that it has dropped. */
const transformed = object({ updated: number, deleted: number, dropped: number });
export type Transformed = z.output<typeof transformed>;

/** Why transformed data gets no continuation, whose replay would return the original values. */
export const TRANSFORMED = 'the restore has transformed the data';

/** An entry of `MemberFacts.recoveries`. A job is reported until it is cancelled, or the member switches to its directory. */
export const recoveryReport = object({
  requestId: text,
  kind: z.enum(['directory', 'seed', 'check', 'collection', 'rehearsal', 'proof']),
  directory: number.exactOptional(),
  /** A job that was running when its agent stopped has failed with the fault `transient`. */
  state: z.enum(['running', 'succeeded', 'failed']),
  stage: z.enum(RECOVERY_STAGES),
  /** The stage in words, the result, or the redacted error. */
  message: text,
  /** Progress within the stage. The total is 0 if it is unknown. */
  doneBytes: number,
  totalBytes: number,
  fault: recoveryFault.exactOptional(),
  /** The cause of a failure. Absent in the stored results of releases before 0.5.0. */
  cause: restoreCauseSchema.exactOptional(),
  /** The job gave up to leave the member enough memory. */
  outOfMemory: flag.exactOptional(),
  /** The estimated disk space for replaying the oplog. A check reports it, and a job that lacked the space to begin. */
  replayBytes: number.exactOptional(),
  download: snapshotDownload.exactOptional(),
  /** Identifies the last oplog entry in the result, and what a transform has made of the data. It is equal on members with equal data. */
  position: text.exactOptional(),
  /** Absent in the stored results of releases before 0.5.0, which read all files. */
  oplogFile: object({ skippedBytes: number, reason: text.exactOptional() }).exactOptional(),
  replay: object({ entries: number, oplogBytes: number, millis: number }).exactOptional(),
  /** How the result differs from the source, such as an index that was still being built. */
  warnings: list(text).exactOptional(),
  /** The indexes that were left out for that reason. Another shard may have finished them. */
  unfinishedIndexes: list(indexName).exactOptional(),
  /** Why no replay of the oplog leads to the prepared data, which therefore gets no continuation. */
  altered: text.exactOptional(),
  /** Confirms that the job's transform has run. */
  transformed: transformed.exactOptional(),
  /** The result of a rehearsal. It holds no value from a query or a document. */
  rehearsal: (rehearsalResult as z.ZodType<RehearsalResult>).exactOptional(),
  proof: (proofVerdictSchema as z.ZodType<ProofVerdict>).exactOptional(),
  /** The period of a collection restore's swap, if it had one. */
  swap: swapPeriod.exactOptional(),
  omissions: (omissionsSchema as z.ZodType<Omissions>).exactOptional(),
  revert: (revertResultSchema as z.ZodType<RevertResult>).exactOptional(),
});
export type RecoveryReport = z.output<typeof recoveryReport>;

export const isRecoveryCommand = (command: { readonly kind: string }): command is RecoveryCommand =>
  Object.hasOwn(recoveryCommands, command.kind);
