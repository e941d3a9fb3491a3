/** The backups that a storage holds. */

import { listOf, objectOf } from './objects.ts';
import { routes, textParameter } from './route.ts';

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

export const LATEST_WRITES = routes('Backup', {
  archiveLatestWrites: {
    route: 'POST namespaces/{ns}/backups/{name}/latest-writes',
    summary: "Extend the snapshot's restorable range to the current writes of its running database",
    role: 'operator',
    responses: {
      200: ['The range is unchanged if no member is archiving to its storage', objectOf('Backup')],
    },
  },
});
