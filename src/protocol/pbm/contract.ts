/** The goal, jobs and facts of Percona Backup for MongoDB (PBM). Times are Unix milliseconds. */

import { z } from 'zod';
import { backupInfo } from '../backupInfo.ts';
import { backupOrigin } from '../backupOrigin.ts';
import { disabledUserFields } from '../dataDirectory.ts';
import { login } from '../login.ts';
import { checkedRanges } from '../oplogRanges.ts';
import {
  flag,
  identifier,
  list,
  number,
  type ObjectOf,
  object,
  record,
  text,
  type UnionOf,
  unchecked,
} from '../schema.ts';
import { s3Keys, storage } from '../storage.ts';

/** PBM's part of a member's `BackupGoal`. */
export const pbmGoalFields = {
  /** Used by pbm-agent and the pbm CLI. It must exist on this replica set and on the config servers. */
  login,
  /** Used when `login` is rejected, during a password rotation. */
  nextLogin: login.exactOptional(),
  /** The CAs of all S3 storages in use, trusted in addition to the system's. */
  storageCaPem: text.exactOptional(),
  /** PBM uses these keys, and not the host's identity, for an S3 storage that has none in its config. Empty: their Secret is missing. */
  keyFile: object({ keys: s3Keys.exactOptional() }).exactOptional(),
  /** The only backup directories that pbm-agent may see. Absent: it is not confined. */
  storagePaths: list(text.startsWith('/')).exactOptional(),
  /** A physical restore: neither mongod nor pbm-agent is started again after it exits. */
  physicalRestore: flag.exactOptional(),
  /** The physical restore replays no oplog, so every restored member has all of the data. */
  withoutReplay: flag.exactOptional(),
  /** PBM is neither installed nor started, even with `run`. */
  withoutPbm: flag.exactOptional(),
};

/** With `keyFile`, every member has the storage's keys from its goal, so PBM's config gets none. */
const configuredStorage = { storage, keyFile: flag.exactOptional() };
export type ConfiguredStorage = ObjectOf<typeof configuredStorage>;

export const pbmJobs = {
  /** Replaces PBM's config. If the storage changes, or with `resync`, it ends when the resync has ended. */
  configure: {
    ...configuredStorage,
    pitr: object({ enabled: flag, oplogSpanMin: number.exactOptional(), compression: text.exactOptional() }),
    resync: flag.exactOptional(),
    /** The resync need only find this backup, and its oplog up to `time`. */
    only: object({ backup: identifier, time: number.exactOptional() }).exactOptional(),
    /** Saves the oplog without a base backup of PBM's. When the job ends, every later write will be saved. */
    oplogOnly: object({
      /** The data was restored, so the saved oplog must not be continued. */
      restart: flag,
      /** A backup of PBM's to continue from, if no saved oplog follows it yet. */
      base: identifier.exactOptional(),
    }).exactOptional(),
  },
  /** Turning it off ends when oplog slicing has stopped or, with `saveRest`, when the oplog after the last chunk is saved. */
  setPitr: { enabled: flag, saveRest: flag.exactOptional() },
  /** Adds or replaces a profile and reads its backups. */
  addProfile: { name: identifier, ...configuredStorage },
  removeProfile: { name: identifier },
  resync: { profile: identifier.exactOptional() },
  backup: {
    type: z.enum(['logical', 'physical']),
    profile: identifier.exactOptional(),
    compression: text.exactOptional(),
    origin: backupOrigin.exactOptional(),
  },
  /** Succeeds if PBM does not know the backup. */
  deleteBackup: { name: identifier },
  /** Deletes oplog chunks on the main storage, all of them without `olderThan`. */
  deletePitr: {
    olderThan: number.exactOptional(),
    /** `olderThan` is the time of a snapshot, which PBM does not know. The chunk that contains it stays. */
    snapshot: flag.exactOptional(),
  },
  restore: {
    backup: identifier,
    /** Rounded down to the second. Writes made in that second are not restored. */
    time: number.exactOptional(),
    namespaces: list(text).exactOptional(),
    /** Target replica set name to source replica set name. */
    remap: record(text).exactOptional(),
    /** Required for a physical backup: the main storage, where PBM records progress while mongod is down. */
    physical: storage.exactOptional(),
    /** The lowest memory limit of the members, if they have one. */
    memoryBytes: number.exactOptional(),
    ...disabledUserFields,
    /** Until the data of a full logical restore is complete, only these users of `admin` can log in. */
    admittedUsers: list(text).exactOptional(),
    /** Leaves the oplog and the result as PBM has them. */
    skipChecks: flag.exactOptional(),
  },
};
export type PbmJob = UnionOf<typeof pbmJobs>;

export const isPbmJob = (job: { readonly kind: string }): job is PbmJob => Object.hasOwn(pbmJobs, job.kind);

/** The contents of PBM's control collections. */
const pbmInventory = object({
  /** `storageLocation` of the main storage; null before the first config. */
  storage: text.nullable(),
  profiles: list(text),
  /** A collection is being resharded or moved. */
  resharding: flag.exactOptional(),
  /** `host` is `host:port`. Includes removed members, which are not `ok`. */
  nodes: list(
    object({
      replicaSet: text,
      host: text,
      ok: flag,
      error: text.exactOptional(),
      /** The storage lacks PBM's marker file. */
      storageEmptied: unchecked<boolean>(),
    }),
  ),
  /** In an adopted replica set, the addresses of pbm-agents that Belay does not run. Absent if there are none. */
  foreignAgents: list(text).exactOptional(),
  /** Holders of PBM's locks, except oplog slicing. `stale`: the heartbeat is over 30 s old, and the lock blocks nothing. */
  operations: list(object({ type: text, replicaSet: text, stale: flag })),
  /** Newest first, whatever their replica set names. */
  backups: list(backupInfo),
  pitr: object({
    enabled: flag,
    running: flag,
    /** The `host:port` of the members that save the oplog. */
    hosts: list(text).exactOptional(),
    error: text.exactOptional(),
    ...checkedRanges,
    /** The ranges have not been split at the operations that a restore cannot cross. */
    unchecked: flag.exactOptional(),
    /** Slicing cannot continue from the last chunk. */
    needsBase: unchecked<boolean>(),
  }),
});
export type PbmInventory = z.output<typeof pbmInventory>;

/** PBM's part of a member's `BackupFacts`. */
export const pbmFactsFields = {
  agent: z.enum(['stopped', 'installing', 'starting', 'running', 'failed']),
  /** Installation progress, or why pbm-agent is not running. The agent keeps retrying. */
  message: text,
  version: text.nullable(),
  /** Why pbm-agent could not be confined to its goal's `storagePaths`. */
  unconfined: text.exactOptional(),
  /** Reported by the primary of the replica set or of the config servers. Null elsewhere, and when it cannot be read. */
  inventory: pbmInventory.nullable(),
};
export type PbmFacts = ObjectOf<typeof pbmFactsFields>;

/** Sets `storageEmptied` and `needsBase` from PBM's errors, which have no codes. It runs on receipt. */
export function classifyErrors(inventory: PbmInventory): PbmInventory {
  const nodes = inventory.nodes.map((node) =>
    node.error?.includes('not initialized') ? { ...node, storageEmptied: true } : node,
  );
  const needsBase = /insufficient range|backup is required/.test(inventory.pitr.error ?? '');
  return { ...inventory, nodes, pitr: { ...inventory.pitr, ...(needsBase && { needsBase }) } };
}
