/** The backups that a storage holds. */

import { z } from 'zod';
import { nameText, positionText } from '../model/schema/fields.ts';
import { acceptLoss, losses } from './losses.ts';
import { listOf, objectOf } from './objects.ts';
import { choiceParameter, routes, textParameter } from './route.ts';
import { flag, integer, list, object, text, timestamp } from './schema.ts';

const originalNames = textParameter('If true, a backup gets its original name where that is free.');

export const BACKUPS = routes('BackupStorage', {
  listBackupStorageContents: {
    route: 'GET namespaces/{ns}/backupstorages/{name}/contents',
    summary: 'List the successful backups on the storage',
    role: 'viewer',
    query: {
      source: textParameter(
        'Only this directory (status.prefix). Not found if it has neither backups nor oplog.',
      ),
      originalNames,
    },
    responses: { 200: ['Backups that are not imported have no uid', listOf('Backup')] },
  },
  importBackups: {
    route: 'POST namespaces/{ns}/backupstorages/{name}/import',
    summary: 'Create a Backup for each successful backup on the storage that has none',
    loses: [],
    role: 'operator',
    query: {
      source: textParameter('Import only the backups in this directory (status.prefix).'),
      originalNames,
    },
    responses: { 200: ['The new Backups', listOf('Backup')] },
  },
});

const upload = object({
  backup: objectOf('Backup').describe('Its range is unchanged if no member is archiving to its storage.'),
  done: flag.describe('If false, repeat the request with this until.'),
  until: text.optional().describe('The oplog position that the range must pass, once it is known.'),
});

const latestRequest = z
  .strictObject({
    database: nameText('orders')
      .optional()
      .describe('The database whose data is wanted. It need not exist any more.'),
    backup: nameText('orders-nightly-1').optional().describe('Only this backup, with the oplog after it.'),
    storage: nameText('main').optional().describe('Only the backups on this BackupStorage.'),
    evenIfReplaced: flag
      .optional()
      .describe('Do not wait for a backup of the data that a restore has brought.'),
    namespaces: list(text)
      .optional()
      .describe('Like the next three, this field of the Restore decides which type of backup fits.'),
    restoreAs: text.optional(),
    replace: flag.optional(),
    users: text.optional(),
    until: positionText().optional().describe('From the previous response. Later writes are not awaited.'),
  })
  .refine(({ database, backup }) => (database ?? backup) !== undefined, {
    path: ['database'],
    error: 'is required without backup',
  });
export type LatestRequest = z.output<typeof latestRequest>;

const waiting = object({
  message: text,
  fix: text,
  attempts: integer.describe(
    'How many requests, a second apart, to send with unchanged progress before giving up.',
  ),
  progress: text.exactOptional(),
  until: text.exactOptional().describe('The oplog position that the range must pass, for the next request.'),
});
export type Waiting = z.output<typeof waiting>;

const latestTarget = z.union([
  object({
    target: object({
      backup: text,
      pointInTime: text.exactOptional(),
      oplogPosition: text.exactOptional(),
    }).describe('The fields for a Restore or a dataSource.'),
    time: timestamp.describe('Approximate time of the last restored write.'),
    notes: list(text),
    losses,
  }),
  object({ waiting, losses }),
]);
export type LatestTarget = z.output<typeof latestTarget>;

export const LATEST_WRITES = routes('Backup', {
  chooseRestoreTarget: {
    route: 'POST namespaces/{ns}/restore-targets',
    summary:
      'Have a database archive its latest writes, and choose the backup and the position that restore them',
    loses: ['writes'],
    role: 'operator',
    polled: true,
    query: { dryRun: choiceParameter(['validate']), acceptLoss },
    body: latestRequest,
    responses: {
      200: ['The target, or after at most 15 seconds the reason to repeat the request', latestTarget],
    },
  },
  archiveLatestWrites: {
    route: 'POST namespaces/{ns}/backups/{name}/latest-writes',
    summary: "Extend the snapshot's restorable range to the current writes of its running database",
    loses: [],
    role: 'operator',
    query: {
      until: positionText().optional().describe('From the previous response. Later writes are not awaited.'),
    },
    responses: { 200: ['The state of the upload after at most 15 seconds', upload] },
  },
});
