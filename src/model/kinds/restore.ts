import { z } from 'zod';
import { commonStatus, envelope } from '../schema/envelope.ts';
import {
  type DeepReadonly,
  durationWithin,
  nameText,
  objectReference,
  someText,
  timestampText,
} from '../schema/fields.ts';
import { acceptLossField } from './acceptLoss.ts';
import { fallbackField, oplogPositionField, pauseExpiryField } from './mongodbParts.ts';
import { oplogFileSchema } from './oplogFile.ts';
import { allowLessProtectionField } from './protection.ts';
import { replaySchema } from './replay.ts';
import { restoreCauseSchema } from './restoreCause.ts';
import { omissionsSchema } from './restoreOmissions.ts';
import { revertResultSchema, revertSchema } from './revert.ts';
import { transformField } from './transform.ts';

/** Not defaults of the schema, so that the specs of stored Restores stay equal to their files. */
export const RESTORE_DEFAULTS = { keepFor: '24h', startWithin: '30m' } as const;

const restoreSpec = z.strictObject({
  mongodbResourceRef: objectReference('MongoDB').describe('The MongoDB whose data is replaced.'),
  from: nameText('orders')
    .optional()
    .describe(
      'Name of another database, whose data this one gets. It is in backupNamespace, and need not exist any more. Its users are not restored.',
    ),
  transform: transformField,
  backup: nameText('orders-nightly-1')
    .optional()
    .describe(
      'Name of the Backup. Without a time, it is restored to its own time. By default, Belay chooses the backup that reaches the time, or the latest restorable write.',
    ),
  undo: nameText('orders-restore-1')
    .optional()
    .describe('Name of an earlier Restore. The database returns to the data that it replaced.'),
  previousData: z
    .enum(['Keep', 'Backup', 'Discard'])
    .optional()
    .describe(
      'Keep (the default) sets the current data aside. If that is not possible, a restore with PBM takes a safety backup, and the restore of a snapshot is refused. Backup always takes a safety backup. Discard allows neither rollback nor undo.',
    ),
  skipChecks: z
    .boolean()
    .optional()
    .describe(
      'Restore a backup or time that Belay would refuse, without checks or corrections. The result may differ from the source.',
    ),
  pauseExpiry: pauseExpiryField,
  fallback: fallbackField,
  allowLessProtection: allowLessProtectionField,
  acceptLoss: acceptLossField,
  keepFor: durationWithin('0s', '365d')
    .optional()
    .describe(
      `How long the previous data is kept after the restore. Defaults to ${RESTORE_DEFAULTS.keepFor}.`,
    ),
  startWithin: durationWithin('10s', '7d')
    .optional()
    .describe(
      `The restore fails if it has not started after this time. Defaults to ${RESTORE_DEFAULTS.startWithin}.`,
    ),
  backupNamespace: z
    .string()
    .optional()
    .describe('Namespace of the referenced object. Defaults to the namespace of this object.'),
  pointInTime: timestampText().optional().describe('Point in time to restore to. Requires oplog backups.'),
  oplogPosition: oplogPositionField,
  namespaces: z
    .array(someText())
    .default([])
    .describe(
      'Restore only these collections, "db.collection" or "db.*"; all if empty. A snapshot also needs replace or restoreAs.',
    ),
  restoreAs: someText()
    .optional()
    .describe(
      'A new "db.collection" for the one collection in namespaces. For several or a database, * stands for the old name, as in "shop_before.*". The database stays online, and no data is replaced. Snapshots only.',
    ),
  replace: z
    .boolean()
    .optional()
    .describe(
      'Put the collections in namespaces in the place of the current ones, which are kept for an undo. The database stays online. Snapshots only.',
    ),
  revert: revertSchema
    .optional()
    .describe(
      'Take back writes to the collections in namespaces, beginning at oplogPosition or pointInTime. The database stays online, and later writes win. Snapshots of replica sets only.',
    ),
  users: z
    .enum(['Include', 'Only'])
    .optional()
    .describe(
      'Without namespaces, Include keeps all users of the backup with their old passwords, also deleted ones and those of another database. With namespaces, it brings back the missing users and roles of each "db.*" from a snapshot, and needs replace or restoreAs. Only does that, and restores no collections.',
    ),
});

const restoreStatus = z.strictObject({
  ...commonStatus,
  state: z
    .enum(['Waiting', 'Running', 'Succeeded', 'Failed', 'Unknown'])
    .optional()
    .describe(
      'State of the restore. Unknown means that the outcome could not be determined; verify the data.',
    ),
  cause: restoreCauseSchema.optional(),
  backup: z
    .string()
    .optional()
    .describe('The Backup that it reads. It differs from spec.backup after a fallback.'),
  storage: z.string().optional().describe('The BackupStorage that it reads.'),
  skipped: z
    .array(
      z.strictObject({
        backup: z.string().describe('Name of the Backup.'),
        storage: z.string().describe('Name of its BackupStorage.'),
        message: z.string().describe('Why it was given up.'),
        cause: restoreCauseSchema.optional(),
      }),
    )
    .optional()
    .describe('The sources that it has given up for another storage. Those without a cause were not read.'),
  outageMillis: z
    .number()
    .optional()
    .describe('Time from the first stage that affected clients to the end of the restore.'),
  rolledBack: z
    .boolean()
    .optional()
    .describe('The restore failed, and the database has its previous data again.'),
  undoUntil: timestampText()
    .optional()
    .describe('Time until which the previous data is kept. Absent if none is.'),
  undoNote: z.string().optional().describe('The part of the message that is withdrawn with undoUntil.'),
  safetyBackup: z
    .string()
    .optional()
    .describe('Backup that holds the previous data, unless its directories were set aside.'),
  stage: z.string().optional().describe('The current stage while it is running, as listed by belay plan.'),
  progress: z
    .strictObject({
      doneBytes: z.number().describe('Bytes that have been processed.'),
      totalBytes: z.number().describe('Bytes that the current step processes in all.'),
    })
    .optional()
    .describe('Progress of the slowest member while a snapshot is being read.'),
  oplogFile: oplogFileSchema
    .optional()
    .describe("Whether the restore of a snapshot skipped the oplog's file."),
  replay: replaySchema.optional(),
  omissions: omissionsSchema.optional().describe('What a restore of collections has left out.'),
  revert: revertResultSchema.optional().describe('The result of a revert, of its preview or of its undo.'),
  pbmName: z.string().optional().describe('Name of the backup in Percona Backup for MongoDB.'),
  startedAt: timestampText().optional().describe('Start time.'),
  finishedAt: timestampText().optional().describe('Completion time.'),
});

/** Replacing the data of a database by a backup. */
export const restoreSchema = envelope('Restore', restoreSpec, restoreStatus);
export type Restore = DeepReadonly<z.output<typeof restoreSchema>>;
