/** The recovery of a lost database from its storage. */

import { z } from 'zod';
import { labelText, nameText, wholeNumber } from '../model/schema/fields.ts';
import { acceptLoss } from './losses.ts';
import { routes } from './route.ts';
import { flag, json, list, named, object, text, timestamp } from './schema.ts';

const REQUEST = z.strictObject({
  database: labelText('orders').describe('Name of the lost database.'),
  fromNamespace: labelText('default').optional().describe("Its namespace. Defaults to the storage's."),
  backup: nameText('orders-nightly-1')
    .optional()
    .describe('Backup to restore with its oplog. Defaults to the one that leads to the last saved write.'),
  document: json.optional().describe('MongoDB document to use instead of the recorded one.'),
  members: wholeNumber(1, 50)
    .optional()
    .describe('Members of each replica set, instead of the recorded number.'),
  trial: flag.optional().describe('Create it without backups, and on other ports than it had.'),
  pauseExpiry: flag.optional().describe('Keep TTL indexes from deleting the restored documents.'),
  setIsLost: flag
    .optional()
    .describe('Recover although the original may be running, and give up its later writes.'),
  takeOver: flag.optional().describe('Manage the running members with their data, and restore nothing.'),
  pending: list(json)
    .optional()
    .describe('For a dry run: Secrets and BackupStorages to use without storing them.'),
  dryRun: flag.optional().describe('Only return the document.'),
});
export type RecoveryRequest = z.output<typeof REQUEST>;

const recovery = named('Recovery', {
  document: json.describe('The MongoDB, without its dataSource.'),
  backup: text,
  time: timestamp.describe('Approximate time of the last restored write.'),
  users: list(text).describe('The MongoDBUsers that were created.'),
  changedSecrets: list(text).describe('The Secrets that were kept, although the record has another value.'),
  restoredSecrets: list(text).exactOptional().describe('The Secrets that were created.'),
  nextSteps: list(text).exactOptional().describe('What you must do before the database can become Ready.'),
  earlierConnection: object({
    connectionString: text,
    publicConnectionString: text.optional(),
    tls: flag,
    caPem: text,
  })
    .exactOptional()
    .describe('How applications connected to the lost database. Absent without a record.'),
  notes: list(text).describe('How the database differs from the lost one.'),
});
export type Recovery = z.output<typeof recovery>;

const storageApproval = named('StorageApproval', {
  namespace: text,
  name: text,
  location: text,
  approval: z
    .enum(['Approved', 'NotApproved', 'NotReviewed'])
    .describe('NotReviewed: it is from before 0.7.0, and gets secrets like an approved one.'),
  recordSecrets: flag,
});
export type StorageApproval = z.output<typeof storageApproval>;
export type Approval = StorageApproval['approval'];

export const RECOVERY = routes('BackupStorage', {
  recoverDatabase: {
    route: 'POST namespaces/{ns}/backupstorages/{name}/recover',
    summary: 'Create a lost database again, with its spec, users, CA and latest data',
    loses: ['writes', 'protection'],
    query: { acceptLoss },
    // A recovery stores passwords and a CA's key.
    role: 'admin',
    body: REQUEST,
    responses: { 200: ['The database is being restored', recovery] },
  },
  listStorageApprovals: {
    route: 'GET storage-approvals',
    summary: 'List which storages may get the secrets of databases',
    role: 'admin',
    scope: 'handler',
    responses: { 200: ['The storages that have a password', object({ items: list(storageApproval) })] },
  },
  approveStorage: {
    route: 'POST namespaces/{ns}/backupstorages/{name}/approval',
    summary: 'Let a storage get secrets, with its current location and password',
    loses: [],
    role: 'admin',
    responses: { 200: ['Approved', storageApproval] },
  },
});
