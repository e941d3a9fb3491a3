/** The commands with which an agent reads and changes a backup storage, and their results. */

import { z } from 'zod';
import { bucketProtectionSchema } from '../model/kinds/backupStorage.ts';
import { restoreCauseSchema } from '../model/kinds/restoreCause.ts';
import { backupInfo } from './backupInfo.ts';
import { forkRecord } from './fork.ts';
import { checkedRanges } from './oplogRanges.ts';
import { SEARCH_FIELDS, searchResult } from './oplogSearch.ts';
import { keyCopies, keyFiles, openedKeys, READ_BACK_FIELDS, readBackResult } from './readBack.ts';
import {
  flag,
  identifier,
  list,
  number,
  type ObjectOf,
  object,
  record,
  secretText,
  text,
  unchecked,
  union,
} from './schema.ts';
import { snapshotMetadata } from './snapshot.ts';
import { storage } from './storage.ts';

/** The directory has snapshots. With the password, `list` also checks their data. */
const snapshots = object({ password: secretText.exactOptional() }).exactOptional();
const withoutSnapshots = { snapshots: unchecked<never>() };

/** Direct access to a storage from a host. Needs no database. All are idempotent. */
export const storageCommand = union('kind', {
  /**
   * Lists the storage and, unless it is read-only, writes, reads and deletes a small file. `withTrial` also tries a large one, and
   * `withRestic` adds restic to that trial.
   */
  check: { storage, withTrial: flag.exactOptional(), withRestic: flag.exactOptional(), ...withoutSnapshots },
  /** Tests whether the keys can destroy a new file in an S3 bucket. */
  protection: { storage, ...withoutSnapshots },
  /** Extends the Object Lock of all files in these folders of an S3 bucket. It continues in the background. */
  extendLocks: { storage, folders: list(text.min(1), Number.POSITIVE_INFINITY), ...withoutSnapshots },
  /** Reads the marker file at the top of a storage, after writing or removing it. */
  marker: {
    storage,
    name: text.regex(/^\.belay-storage-[\w-]+$/),
    action: z.enum(['read', 'write', 'remove']),
    ...withoutSnapshots,
  },
  /** Reads the encrypted record of a database in its directory, or replaces it with `data`. Both are in base64. */
  record: { storage, data: text.exactOptional(), ...withoutSnapshots },
  /** Reads the record that the database has left this directory at a forced reconfiguration, or writes it. */
  fork: { storage, record: forkRecord.exactOptional(), ...withoutSnapshots },
  /** Writes the metadata of a continuation. */
  continuation: { storage, metadata: snapshotMetadata, ...withoutSnapshots },
  /** Finds the directories of databases at or below the prefix. */
  list: {
    storage,
    snapshots,
    /** Directories whose names start otherwise may be left out. */
    startingWith: text.exactOptional(),
    keyCopies: keyCopies.exactOptional(),
  },
  /** Checks the files of a backup, and the oplog that a restore would replay. `skipChecks` only checks that they exist. */
  verify: {
    storage,
    backup: identifier,
    time: number.exactOptional(),
    namespaces: list(text).exactOptional(),
    skipChecks: flag.exactOptional(),
    ...withoutSnapshots,
  },
  /** Estimates the disk space for replaying the saved oplog of the replica set that has the most. */
  measureOplog: {
    storage,
    replicaSets: list(text),
    from: number,
    to: number,
    continuous: flag.exactOptional(),
    ...withoutSnapshots,
  },
  /** Finds drops and bursts in the saved oplog. */
  searchOplog: { storage, snapshots, ...SEARCH_FIELDS },
  /** Deletes the segments of the oplog archive, and the oplog chunks, that end before these times. */
  pruneOplog: { storage, before: number, chunksBefore: number, ...withoutSnapshots },
  /** Deletes one backup's files, also those of an unfinished one. */
  deleteBackup: {
    storage,
    snapshots,
    backup: identifier,
    /** The restic snapshots of this backup, and those of the other Backups in its directory. */
    resticIds: object({
      own: list(identifier),
      needed: list(identifier, Number.POSITIVE_INFINITY),
    }).exactOptional(),
  },
  /** Reads a part of the snapshots and of the oplog archive, and checks their hashes. It continues in the background. */
  readBack: { storage, snapshots, ...READ_BACK_FIELDS, keyFiles },
  /** Tries a password on the keys of the repository and of the oplog archive in a database's directory. */
  tryPassword: { storage, password: secretText, previous: secretText, ...withoutSnapshots },
  /** Deletes the backups, snapshots, oplog chunks and markers directly at the prefix, and no other files. */
  purge: {
    storage,
    snapshots,
    /** Nothing is deleted if a backup's metadata is listed, even if that cannot be read. */
    onlyWithoutBackups: flag.exactOptional(),
  },
});
export type StorageCommand = z.output<typeof storageCommand>;
export type MarkerCommand = Extract<StorageCommand, { readonly kind: 'marker' }>;

const storedBackups = object({
  /** Relative to the storage; empty for the storage itself. */
  prefix: text,
  backups: list(backupInfo),
  ...checkedRanges,
  /** By `topologyOf`: the ranges of the backups that have other shards than the newest. */
  earlierTopologies: record(object(checkedRanges)).exactOptional(),
  /** The highest election term in the saved oplog. */
  highestTerm: number.exactOptional(),
  /** The size of the directory. Only the top directory of a listing has it. */
  bytes: number.exactOptional(),
});
export type StoredBackups = z.output<typeof storedBackups>;

const clientTrial = union('state', {
  works: {},
  running: {},
  fails: { message: text },
  untested: { message: text },
});
export type ClientTrial = z.output<typeof clientTrial>;

/** `own` is Belay's own client, which is rclone for some storages. restic is tried only if that works. */
const storageTrial = object({ own: clientTrial, restic: clientTrial.exactOptional() });
export type StorageTrial = z.output<typeof storageTrial>;

/** The result of trying a password. `lost` is the first key that only the previous password opens. */
const passwordTrial = object({ opensAny: flag, lost: text.exactOptional() });
export type PasswordTrial = z.output<typeof passwordTrial>;

const succeeded = {
  ok: z.literal(true),
  /** For `list`, and for `verify` with the one backup. */
  found: list(storedBackups),
  /** For `verify`: the `db.collection` names in a logical backup. */
  namespaces: list(text, Number.POSITIVE_INFINITY).exactOptional(),
  /** The collections' UUIDs in hex; empty for a view or a time series collection. */
  uuids: record(text).exactOptional(),
  /** For `measureOplog`. */
  replayBytes: number.exactOptional(),
  search: searchResult.exactOptional(),
  /** For `list` with the password, by the name of the directory. */
  opened: record(openedKeys).exactOptional(),
  readBack: readBackResult.exactOptional(),
  password: passwordTrial.exactOptional(),
  /** For reading a `record`. Absent if the directory has none. */
  record: text.exactOptional(),
  /** For reading a `fork`. Absent if the directory has none. */
  fork: forkRecord.exactOptional(),
  /** For `check`. */
  trial: storageTrial.exactOptional(),
  /** For the deletion of a snapshot: why it has freed less space than it should. */
  shortfall: text.exactOptional(),
  protection: bucketProtectionSchema.exactOptional(),
  /** For `extendLocks`: the end of the new locks. */
  lockedUntil: number.exactOptional(),
  /** For `marker`. `mounted`: it is on another file system than the root directory. */
  marker: object({ present: flag, mounted: flag, altered: flag.exactOptional() }).exactOptional(),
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
  /** A `verify`, an `extendLocks` or the deletion of a snapshot, is still running. Send it again. */
  pending: flag.exactOptional(),
  /** The storage's mount does not respond on this host. Another host may reach it. */
  hanging: flag.exactOptional(),
  /** For `extendLocks`: all files are locked until then, but some only in governance mode. */
  lockedUntil: number.exactOptional(),
  message: text,
  /** Why a `verify` refuses the backup. */
  cause: restoreCauseSchema.exactOptional(),
};
export type StorageResult = ObjectOf<typeof succeeded> | ObjectOf<typeof failed>;
export const storageResult: z.ZodType<StorageResult> = z.discriminatedUnion('ok', [
  z.looseObject(succeeded),
  z.looseObject(failed),
]);
