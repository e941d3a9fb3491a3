import { z } from 'zod';
import { commonStatus, envelope } from '../schema/envelope.ts';
import {
  type DeepReadonly,
  durationWithin,
  nameText,
  objectReference,
  timestampText,
} from '../schema/fields.ts';
import { oplogRangeFields } from './backupStorage.ts';
import { continuesSchema } from './continuation.ts';
import { databaseSettingsSchema } from './databaseSettings.ts';
import { BACKUP_TYPE_TEXT, BACKUP_TYPES, COMPRESSIONS } from './mongodbParts.ts';
import { proofSchema } from './proof.ts';
import { protectionSchema } from './protection.ts';

const backupSpec = z.strictObject({
  mongodbResourceRef: objectReference('MongoDB').describe('The MongoDB to back up.'),
  storage: nameText('minio')
    .optional()
    .describe("Name of the BackupStorage. Defaults to the database's main storage."),
  type: z.enum(BACKUP_TYPES).default('snapshot').describe(BACKUP_TYPE_TEXT),
  compression: z
    .enum(COMPRESSIONS)
    .optional()
    .describe("Compression method. Defaults to the database's setting."),
  schedule: z.string().optional().describe('Schedule that created the backup. Absent for on-demand backups.'),
  expireAfter: durationWithin('1s', '36500d')
    .optional()
    .describe('Retention period after the backup completes, such as "30d".'),
});

const snapshotFields = {
  id: z.string().describe('ID of the snapshot in the restic repository.'),
  path: z.string().describe('The data directory within the snapshot.'),
  member: z.string().describe('Member whose files were copied.'),
  term: z.int().optional().describe('Election term of the last write in the files.'),
  restoredBytes: z.number().describe('Size of the files once they are restored.'),
  addedBytes: z.number().describe('Bytes that the snapshot added to the storage.'),
  lockedMillis: z.number().describe('Time for which the member was under fsyncLock, in milliseconds.'),
  method: z
    .enum(['reflink', 'twoPass', 'online'])
    .optional()
    .describe(
      'reflink: the member was locked only while its files were cloned. twoPass: it was locked while the changed files were read. online: it was locked briefly, and took no checkpoints while its files were read.',
    ),
  methodReason: z.string().optional().describe('Why the method is twoPass.'),
  stalledWrites: z
    .boolean()
    .optional()
    .describe('Majority writes needed the member, and waited while it was locked.'),
  holdMillis: z
    .number()
    .optional()
    .describe('Time for which the member was locked or took no checkpoints, in milliseconds.'),
  copyBytes: z
    .number()
    .optional()
    .describe(
      "Size of the copy on the member's volume that was uploaded after that hold. Absent if the snapshot made none.",
    ),
  rounds: z.number().optional().describe('Number of times that the files were uploaded before that hold.'),
  spoolBytes: z
    .number()
    .optional()
    .describe("Bytes that restic wrote during the hold, to a spool on the member's volume."),
  overflowBytes: z
    .number()
    .optional()
    .describe(
      'The part of spoolBytes for which the volume had no room, and which was uploaded during the hold.',
    ),
  uploadMillis: z.number().optional().describe('Time that the upload of the spool took, in milliseconds.'),
  growthBytes: z.number().optional().describe('Growth of the data directory while checkpoints were paused.'),
};

const backupStatus = z.strictObject({
  ...commonStatus,
  state: z
    .enum(['Waiting', 'Running', 'Succeeded', 'Failed', 'Cancelled', 'Missing', 'Deleting'])
    .optional()
    .describe(
      'State of the backup. Missing means that it succeeded but its files are no longer in the storage.',
    ),
  source: z
    .strictObject({
      uid: z.string().describe('UID of the MongoDB. A recreated database has a new UID.'),
      name: z.string().describe('Name of the MongoDB.'),
      type: z
        .enum(['Standalone', 'ReplicaSet', 'ShardedCluster'])
        .describe('Deployment type of the database.'),
      replicaSets: z
        .array(
          z.strictObject({
            name: z.string().describe('Name of the replica set.'),
            role: z
              .enum(['replicaSet', 'shardServer', 'configServer'])
              .describe('Role of the replica set in the cluster.'),
            shardIndex: z.int().optional().describe('Index of the shard.'),
            fileLayout: z
              .record(z.string(), z.string())
              .optional()
              .describe(
                'For a snapshot or physical backup, the non-default options that determine the format of the data files. Absent if unknown.',
              ),
          }),
        )
        .describe('Replica sets of the database.'),
      hosts: z.array(z.string()).optional().describe('Hosts of the database, which can reach the storage.'),
      managedUsers: z
        .array(z.string())
        .optional()
        .describe('Users that MongoDBUsers managed, as DB.USERNAME.'),
      protection: protectionSchema.optional().describe('The protection that a copy must have too.'),
    })
    .optional()
    .describe('The database at the time of the backup; kept after the database is deleted.'),
  storage: z.string().optional().describe('BackupStorage in this namespace that contains the backup.'),
  prefix: z.string().optional().describe('Directory of the source database within that storage.'),
  originalName: z.string().optional().describe('For an imported backup, its name when it was taken.'),
  pbmName: z.string().optional().describe('Name of the backup within that directory.'),
  destination: z.string().optional().describe('URL or path of that directory.'),
  sizeBytes: z
    .number()
    .optional()
    .describe('Stored size, in bytes. For a snapshot, the bytes that it added to the storage.'),
  progress: z
    .strictObject({
      doneBytes: z.number().describe('Bytes that have been read.'),
      totalBytes: z.number().describe('Size of the data files.'),
    })
    .optional()
    .describe('Progress of the current pass of a running snapshot.'),
  snapshot: z
    .strictObject({
      ...snapshotFields,
      parts: z
        .array(
          z.strictObject({
            replicaSet: z.string().describe('Name of the replica set.'),
            ...snapshotFields,
            oplogId: z.string().describe("ID of the replica set's oplog in the restic repository."),
          }),
        )
        .optional()
        .describe(
          'For a sharded cluster: the config servers and each shard. The sizes above are then totals, lockedMillis is the longest, and method is reflink only if it is so for all.',
        ),
    })
    .optional()
    .describe('Details of a successful snapshot.'),
  continues: continuesSchema
    .optional()
    .describe(
      'Present if the backup is a continuation: the data after a restore or an undo, as an earlier snapshot and its oplog.',
    ),
  continuous: z
    .boolean()
    .optional()
    .describe('The snapshot was taken under a recoveryWindow, so its oplog is in the archive.'),
  startedAt: timestampText().optional().describe('Start time.'),
  finishedAt: timestampText().optional().describe('Completion time.'),
  restoreTo: timestampText().optional().describe('Point in time at which the backup is consistent.'),
  oplogPosition: z
    .string()
    .optional()
    .describe('The backup has the writes before this oplog timestamp, "SECONDS:INCREMENT".'),
  restorableUntil: timestampText()
    .optional()
    .describe(
      'Latest point in time that this backup can be restored to, using the contiguous oplog after it.',
    ),
  rangeEndReason: z.string().optional().describe('Why later oplog does not extend restorableUntil.'),
  ...oplogRangeFields,
  lastWritesPending: z
    .boolean()
    .optional()
    .describe(
      "Its database was deleted, and `latest` may lack the members' last upload until the next storage check.",
    ),
  proof: proofSchema.optional().describe('The result of the last proof of a snapshot.'),
  deletionError: z.string().optional().describe('Why the deletion of its files keeps failing.'),
  suspect: z
    .strictObject({
      member: z.string().describe('Member whose files the snapshot holds.'),
      since: timestampText().describe('When the damage became known.'),
    })
    .optional()
    .describe(
      'Set while the snapshot may contain damaged files, until a drill validates it. It seeds no member.',
    ),
  problem: z
    .strictObject({
      reason: z
        .enum(['Damaged', 'Inconsistent', 'DrillFailed', 'RestoreFailed'])
        .describe(
          'Its files have changed, an operation disturbed it while it was taken, or its contents made a drill or a restore fail.',
        ),
      message: z.string().describe('The file, operation or error.'),
    })
    .optional()
    .describe(
      'Set if a backup that succeeded is not usable. It does not count for retention or restorable ranges.',
    ),
  mongodbVersion: z.string().optional().describe('MongoDB version of the source cluster.'),
  featureCompatibilityVersion: z
    .string()
    .optional()
    .describe('Feature compatibility version of the source cluster.'),
  replicaSets: z.array(z.string()).optional().describe('Replica sets in the backup.'),
  settings: databaseSettingsSchema
    .optional()
    .describe('Settings of the database at the time of the backup. Absent if it has no record of them.'),
});

/** One backup. */
export const backupObjectSchema = envelope('Backup', backupSpec, backupStatus);
export type Backup = DeepReadonly<z.output<typeof backupObjectSchema>>;

/** The part of a Backup's status that names its files on the storage. Every type of backup uses the released field `pbmName`. */
export interface StoredName {
  readonly pbmName?: string | undefined;
}

export const storedNameOf = (status: StoredName | undefined): string | undefined => status?.pbmName;

/** Empty without a name. */
export const withStoredName = (name: string | undefined): { readonly pbmName?: string } =>
  name === undefined ? {} : { pbmName: name };
