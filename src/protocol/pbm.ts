/** The contract between the control plane and an agent for Percona Backup for MongoDB (PBM). Times are Unix milliseconds. */

import { z } from 'zod';
import { restoreCauseSchema } from '../model/kinds/restoreCause.ts';
import { archiveFacts, archiveGoal, oplogRange } from './archive.ts';
import { backupOrigin } from './backupOrigin.ts';
import { login } from './login.ts';
import { SEARCH_FIELDS, searchResult } from './oplogSearch.ts';
import { clusterSettings, databaseSettings } from './recordedSettings.ts';
import {
  flag,
  list,
  number,
  type ObjectOf,
  object,
  record,
  secretText,
  text,
  type UnionOf,
  unchecked,
  union,
} from './schema.ts';
import { clusterSnapshotJobs, snapshotJobs, snapshotMetadata, snapshotProgress } from './snapshot.ts';
import { type PbmStorage, storage } from './storage.ts';

export type { PbmStorage };

const optionalText = text.exactOptional();
const optionalFlag = flag.exactOptional();
/** Used as a command-line argument and as a file name. */
const name = text.regex(/^\w[\w:.-]*$/);

const storageMarker = object({
  /** The database's directory in the storage. */
  path: text,
  file: text.startsWith('/'),
  /** PBM is configured for this storage, so pbm-agent runs only while the file exists. */
  main: flag,
});
export type StorageMarker = z.output<typeof storageMarker>;

/** Versioned separately from the member's config. A change never restarts mongod. */
export const pbmGoal = object({
  /** A lower version than the agent's is refused. */
  version: number,
  run: flag,
  /** Used by pbm-agent and the pbm CLI. It must exist on this replica set and on the config servers. */
  login,
  /** Used when `login` is rejected, during a password rotation. */
  nextLogin: login.exactOptional(),
  /** The CAs of all S3 storages in use, trusted in addition to the system's. */
  storageCaPem: optionalText,
  /** The only backup directories that pbm-agent may see. Absent: it is not confined. */
  storagePaths: list(text.startsWith('/')).exactOptional(),
  /** Of the filesystem storages. */
  storageMarkers: list(storageMarker).exactOptional(),
  /** A physical restore: neither mongod nor pbm-agent is started again after it exits. */
  physicalRestore: optionalFlag,
  /** The physical restore replays no oplog, so every restored member has all of the data. */
  withoutReplay: optionalFlag,
  /** With `run`, only snapshots are taken. PBM is neither installed nor started. */
  withoutPbm: optionalFlag,
  archive: archiveGoal.exactOptional(),
  /** A second archive, in the storage that the database is leaving. */
  previousArchive: archiveGoal.exactOptional(),
});
export type PbmGoal = z.output<typeof pbmGoal>;

/** Work that the agent journals and then runs in the background, one job at a time per member. */
export const pbmJob = union('kind', {
  ...snapshotJobs,
  ...clusterSnapshotJobs,
  /** Replaces PBM's config. If the storage changes, or with `resync`, it ends when the resync has ended. */
  configure: {
    storage,
    pitr: object({ enabled: flag, oplogSpanMin: number.exactOptional(), compression: optionalText }),
    resync: optionalFlag,
    /** The resync need only find this backup, and its oplog up to `time`. */
    only: object({ backup: name, time: number.exactOptional() }).exactOptional(),
    /** Saves the oplog without a base backup of PBM's. When the job ends, every later write will be saved. */
    oplogOnly: object({
      /** The data was restored, so the saved oplog must not be continued. */
      restart: flag,
      /** A backup of PBM's to continue from, if no saved oplog follows it yet. */
      base: name.exactOptional(),
    }).exactOptional(),
  },
  /** Turning it off ends when oplog slicing has stopped or, with `saveRest`, when the oplog after the last chunk is saved. */
  setPitr: { enabled: flag, saveRest: optionalFlag },
  /** Adds or replaces a profile and reads its backups. */
  addProfile: { name, storage },
  removeProfile: { name },
  resync: { profile: name.exactOptional() },
  backup: {
    type: z.enum(['logical', 'physical']),
    profile: name.exactOptional(),
    compression: optionalText,
    origin: backupOrigin.exactOptional(),
  },
  /** Succeeds if PBM does not know the backup. */
  deleteBackup: { name },
  /** Deletes oplog chunks on the main storage, all of them without `olderThan`. */
  deletePitr: {
    olderThan: number.exactOptional(),
    /** `olderThan` is the time of a snapshot, which PBM does not know. The chunk that contains it stays. */
    snapshot: optionalFlag,
  },
  restore: {
    backup: name,
    /** Rounded down to the second. Writes made in that second are not restored. */
    time: number.exactOptional(),
    namespaces: list(text).exactOptional(),
    /** Target replica set name to source replica set name. */
    remap: record(text).exactOptional(),
    /** Required for a physical backup: the main storage, where PBM records progress while mongod is down. */
    physical: storage.exactOptional(),
    /** The lowest memory limit of the members, if they have one. */
    memoryBytes: number.exactOptional(),
    /** Users, as `db.name`, whose passwords a logical restore disables. */
    replacedPasswords: list(text).exactOptional(),
    /** Leaves the oplog and the result as PBM has them. */
    skipChecks: optionalFlag,
  },
});
export type PbmJob = z.output<typeof pbmJob>;

/** Member commands. Each is done as soon as the agent has it on disk; the result appears in `PbmFacts`. */
export const pbmCommands = {
  pbmGoal: { goal: pbmGoal },
  /** For a member of the replica set, or of the config servers. A known `requestId` is never run again. */
  pbmStart: { requestId: text, job: pbmJob },
  /** Cancels a queued job or a running backup. An unknown `requestId` is recorded as cancelled, so it cannot start later. */
  pbmCancel: { requestId: text },
  /** Lets a snapshot in the stage `awaitingLock` lock its member. */
  pbmLock: { requestId: text },
};
export type PbmCommand = UnionOf<typeof pbmCommands>;

const STATES = ['running', 'succeeded', 'failed', 'cancelled'] as const;

const pbmBackup = object({
  name: text,
  type: text,
  /** A backup without a recent heartbeat is `failed`. */
  state: z.enum(STATES),
  error: optionalText,
  /** Absent on the main storage. */
  profile: optionalText,
  /** Why a full restore of this successful backup would fail or differ from the source. */
  problem: optionalText,
  sizeBytes: number,
  startedAt: number,
  finishedAt: number,
  restoreTo: number,
  mongodbVersion: text,
  fcv: text,
  replicaSets: list(object({ name: text, configServer: flag })),
  /** Absent in PBM's inventory, and for a backup without a record. */
  settings: databaseSettings.exactOptional(),
  /** Only in the listing of a storage. A snapshot has it in its `source`. */
  origin: backupOrigin.exactOptional(),
  /** Present if `type` is `snapshot`. PBM's inventory has none. */
  snapshot: snapshotMetadata.exactOptional(),
});
export type PbmBackup = z.output<typeof pbmBackup>;

const pbmRequest = object({
  id: text,
  /** All but `running` are final. Only a restore can be `unknown`: it was or may have been started, and PBM went silent. */
  state: z.enum([...STATES, 'unknown']),
  startedAt: number,
  finishedAt: number.exactOptional(),
  /** PBM's name for the backup or restore. A failed restore without a name never reached PBM. */
  name: optionalText,
  /** What the job waits for, PBM's stage, or the error. */
  message: text,
  /** The result of a backup job. */
  backup: pbmBackup.exactOptional(),
  /** Of a logical restore: the replicated settings that the source had at the target time. */
  settings: clusterSettings.exactOptional(),
  /** Of a running snapshot. */
  progress: snapshotProgress.exactOptional(),
  /** Of a failed restore. Absent for agents before 0.5.0. */
  cause: restoreCauseSchema.exactOptional(),
});
export type PbmRequest = z.output<typeof pbmRequest>;

export type PbmRange = z.output<typeof oplogRange>;

const checkedRanges = {
  ranges: list(oplogRange),
  /** Present if the oplog has operations that mongod can replay onto a snapshot, and PBM cannot. */
  snapshotRanges: list(oplogRange).exactOptional(),
  /** Present if it has operations that PBM cannot replay onto a physical backup. */
  physicalRanges: list(oplogRange).exactOptional(),
  /** The saved oplog of each removed shard. The other ranges do not depend on it, but its backups do. */
  removedShards: record(list(oplogRange)).exactOptional(),
  /** Only in the listing of a storage: the ranges of the oplog archive, by replica set. */
  archiveRanges: record(list(oplogRange)).exactOptional(),
};
export type CheckedRanges = ObjectOf<typeof checkedRanges>;

export const topologyOf = ({ replicaSets }: Pick<PbmBackup, 'replicaSets'>): string =>
  replicaSets
    .map(({ name }) => name)
    .sort()
    .join();

/** The `endReason` of a range after which saving stopped. Only the control plane knows whether a restore stopped it. */
export const OPLOG_NOT_SAVED = 'the oplog has a gap, in which it was not saved';

/** The contents of PBM's control collections. */
const pbmInventory = object({
  /** `storageLocation` of the main storage; null before the first config. */
  storage: text.nullable(),
  profiles: list(text),
  /** A collection is being resharded or moved. */
  resharding: optionalFlag,
  /** `host` is `host:port`. Includes removed members, which are not `ok`. */
  nodes: list(
    object({
      replicaSet: text,
      host: text,
      ok: flag,
      error: optionalText,
      /** The storage lacks PBM's marker file. */
      storageEmptied: unchecked<boolean>(),
    }),
  ),
  /** In an adopted replica set, the addresses of pbm-agents that Belay does not run. Absent if there are none. */
  foreignAgents: list(text).exactOptional(),
  /** Holders of PBM's locks, except oplog slicing. `stale`: the heartbeat is over 30 s old, and the lock blocks nothing. */
  operations: list(object({ type: text, replicaSet: text, stale: flag })),
  /** Newest first, whatever their replica set names. */
  backups: list(pbmBackup),
  pitr: object({
    enabled: flag,
    running: flag,
    /** The `host:port` of the members that save the oplog. */
    hosts: list(text).exactOptional(),
    error: optionalText,
    ...checkedRanges,
    /** The ranges have not been split at the operations that a restore cannot cross. */
    unchecked: optionalFlag,
    /** Slicing cannot continue from the last chunk. */
    needsBase: unchecked<boolean>(),
  }),
});
export type PbmInventory = z.output<typeof pbmInventory>;

/** `MemberFacts.pbm`, absent until the member has a goal. Messages are redacted. */
export const pbmFacts = object({
  /** The goal on the agent's disk. */
  goalVersion: number,
  /** The last goal that took effect: pbm-agent listened for commands with it, or was stopped. */
  acknowledged: number,
  agent: z.enum(['stopped', 'installing', 'starting', 'running', 'failed']),
  /** Installation progress, or why pbm-agent is not running. The agent keeps retrying. */
  message: text,
  version: text.nullable(),
  /** Why pbm-agent could not be confined to its goal's `storagePaths`. */
  unconfined: optionalText,
  /** The paths of the goal's `storageMarkers` whose files this host does not see. Absent if the goal has none. */
  unmounted: list(text).exactOptional(),
  /** This member's latest requests, oldest first. */
  requests: list(pbmRequest),
  /** Reported by the primary of the replica set or of the config servers. Null elsewhere, and when it cannot be read. */
  inventory: pbmInventory.nullable(),
  /** As in the inventory, for a goal without PBM. */
  resharding: optionalFlag,
  archive: archiveFacts.exactOptional(),
  previousArchive: archiveFacts.exactOptional(),
});
export type PbmFacts = z.output<typeof pbmFacts>;

/** The directory has snapshots, which an older agent would overlook. With the password, `list` also checks their data. */
const snapshots = object({ password: secretText.exactOptional() }).exactOptional();
const withoutSnapshots = { snapshots: unchecked<never>() };

/** Direct access to a storage from a host. Needs neither a database nor PBM. All are idempotent. */
export const storageCommand = union('kind', {
  /** Writes, reads, lists and deletes a small file. `withRestic` also tries restic, if that has its own client for the storage. */
  check: { storage, withRestic: optionalFlag, ...withoutSnapshots },
  /** Reads the marker file at the top of a storage, after writing or removing it. */
  marker: {
    storage,
    name: text.regex(/^\.belay-storage-[\w-]+$/),
    action: z.enum(['read', 'write', 'remove']),
    ...withoutSnapshots,
  },
  /** Finds PBM directories at or below the prefix. */
  list: {
    storage,
    snapshots,
    /** Directories whose names start otherwise may be left out. */
    startingWith: text.exactOptional(),
  },
  /** Checks the files of a backup, and the oplog that a restore would replay. `skipChecks` only checks that they exist. */
  verify: {
    storage,
    backup: name,
    time: number.exactOptional(),
    namespaces: list(text).exactOptional(),
    skipChecks: optionalFlag,
    ...withoutSnapshots,
  },
  /** Estimates the disk space for replaying the saved oplog of the replica set that has the most. */
  measureOplog: {
    storage,
    replicaSets: list(text),
    from: number,
    to: number,
    continuous: optionalFlag,
    ...withoutSnapshots,
  },
  /** Finds drops and bursts in the saved oplog. */
  searchOplog: { storage, snapshots, ...SEARCH_FIELDS },
  /** Deletes the segments of the oplog archive, and PBM's chunks, that end before these times. */
  pruneOplog: { storage, before: number, chunksBefore: number, ...withoutSnapshots },
  /** Deletes one backup's files, also those of an unfinished one. */
  deleteBackup: { storage, snapshots, backup: name },
  /** Deletes the backups, snapshots, oplog chunks and markers directly at the prefix, and no other files. */
  purge: { storage, snapshots },
});
export type StorageCommand = z.output<typeof storageCommand>;
export type MarkerCommand = Extract<StorageCommand, { readonly kind: 'marker' }>;

const storedBackups = object({
  /** Relative to the storage; empty for the storage itself. */
  prefix: text,
  backups: list(pbmBackup),
  ...checkedRanges,
  /** By `topologyOf`: the ranges of the backups that have other shards than the newest. */
  earlierTopologies: record(object(checkedRanges)).exactOptional(),
  /** The highest election term in the saved oplog. */
  highestTerm: number.exactOptional(),
});
export type StoredBackups = z.output<typeof storedBackups>;

const resticTrial = union('state', { works: {}, fails: { message: text }, untested: { message: text } });
export type ResticTrial = z.output<typeof resticTrial>;

const succeeded = {
  ok: z.literal(true),
  /** For `list`, and for `verify` with the one backup. */
  found: list(storedBackups),
  /** For `verify`: the `db.collection` names in a logical backup. */
  namespaces: list(text, Number.POSITIVE_INFINITY).exactOptional(),
  /** Their UUIDs in hex; empty for a view or a time series collection. */
  uuids: record(text).exactOptional(),
  /** For `measureOplog`. */
  replayBytes: number.exactOptional(),
  search: searchResult.exactOptional(),
  /** For `check`. */
  restic: resticTrial.exactOptional(),
  /** For `marker`. `mounted`: it is on another file system than the root directory. */
  marker: object({ present: flag, mounted: flag }).exactOptional(),
};
const failed = {
  ok: z.literal(false),
  /** `StorageUnavailable` may pass on a retry. */
  code: z.enum([
    'StorageUnavailable',
    'StorageAccessDenied',
    'StorageNotMounted',
    'BackupIncomplete',
    'OplogMissing',
  ]),
  /** A `verify`, or the deletion of a snapshot, is still running. Send it again. */
  pending: optionalFlag,
  /** The storage's mount does not respond on this host. Another host may reach it. */
  hanging: optionalFlag,
  message: text,
  /** Why a `verify` refuses the backup. Absent for agents before 0.5.0. */
  cause: restoreCauseSchema.exactOptional(),
};
export type StorageResult = ObjectOf<typeof succeeded> | ObjectOf<typeof failed>;
export const storageResult: z.ZodType<StorageResult> = z.discriminatedUnion('ok', [
  z.looseObject(succeeded),
  z.looseObject(failed),
]);

/** Identifies a storage without its credentials. */
export function storageLocation(
  storage:
    | PbmStorage
    | { readonly path: string }
    | {
        readonly type?: 's3';
        readonly endpointUrl?: string;
        readonly bucket: string;
        readonly prefix?: string;
      },
): string {
  if ('path' in storage) return storage.path;
  if (storage.type === 'sftp') return `sftp://${storage.host}:${storage.port}/${storage.prefix}`;
  const { endpointUrl, bucket, prefix } = storage;
  const service =
    storage.type === 'azure' ? `azure://${storage.account}` : storage.type === 'gcs' ? 'gs:/' : 's3:/';
  return [endpointUrl ? endpointUrl.replace(/\/+$/, '') : service, bucket, prefix].filter(Boolean).join('/');
}

export const isPbmCommand = (command: { readonly kind: string }): command is PbmCommand =>
  command.kind.startsWith('pbm');
