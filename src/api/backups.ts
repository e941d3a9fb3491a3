/** The backups that a storage holds. */

import { positionText } from '../model/schema/fields.ts';
import { listOf, objectOf } from './objects.ts';
import { routes, textParameter } from './route.ts';
import { flag, object, text } from './schema.ts';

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

export const LATEST_WRITES = routes('Backup', {
  archiveLatestWrites: {
    route: 'POST namespaces/{ns}/backups/{name}/latest-writes',
    summary: "Extend the snapshot's restorable range to the current writes of its running database",
    role: 'operator',
    query: {
      until: positionText().optional().describe('From the previous response. Later writes are not awaited.'),
    },
    responses: { 200: ['The state of the upload after at most 15 seconds', upload] },
  },
});
