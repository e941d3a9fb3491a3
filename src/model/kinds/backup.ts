import { z } from 'zod';
import {
  checkedText,
  type DeepReadonly,
  durationText,
  nameText,
  objectReference,
  secretKeyReference,
  someText,
  timestampText,
} from '../schema/fields.ts';
import { commonStatus, envelope } from '../schema/meta.ts';
import { databaseSettingsSchema } from './databaseSettings.ts';
import { BACKUP_TYPE_TEXT, BACKUP_TYPES, COMPRESSIONS } from './mongodbParts.ts';
import { proofSchema } from './proof.ts';
import { rangeEndCodeSchema } from './rangeEnd.ts';

/** The fields of a range that a Backup and a storage's finding share. */
const oplogRangeFields = {
  rangeEndCode: rangeEndCodeSchema.optional(),
  latest: z
    .strictObject({
      position: z.string().describe('The oplogPosition that restores every archived write.'),
      time: timestampText().describe('Approximate time of the last of these writes.'),
    })
    .optional()
    .describe('The end of the oplog archive that follows the snapshot.'),
  uncertainTimes: z
    .array(
      z.strictObject({
        from: timestampText().describe('Last exact time before the period.'),
        to: timestampText().describe('First exact time after the period.'),
        seenInFuture: z
          .boolean()
          .optional()
          .describe("The saved oplog was ahead of the control plane's clock."),
      }),
    )
    .optional()
    .describe(
      'Periods in which a wrong clock made the timestamps differ from the time of day. Only an oplogPosition restores into them.',
    ),
};

const bucket = checkedText('belay-backups', (text) =>
  /^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/.test(text)
    ? undefined
    : 'must be 3 to 63 lower-case letters, digits, dots or dashes',
);
const url = checkedText('https://s3.example.com', (text) => {
  if (!/^https?:\/\/[^/?#@\s]+(\/[^?#\s]*)?$/i.test(text)) {
    return 'must be an http or https URL without user, query or fragment, such as "https://s3.example.com"';
  }
  return undefined;
});
const absolutePath = checkedText('/mnt/backups', (text) =>
  text.startsWith('/') && !text.split('/').includes('..') && !text.includes('\0')
    ? undefined
    : 'must be an absolute path without "..", such as "/mnt/backups"',
);
const prefix = checkedText('team/db', (text) =>
  text.startsWith('/') || text.split('/').includes('..') ? 'must be relative and without ".."' : undefined,
);
const certificates = checkedText('-----BEGIN CERTIFICATE-----', (text) =>
  text.includes('-----BEGIN CERTIFICATE-----') && !text.includes('PRIVATE KEY')
    ? undefined
    : 'must contain PEM certificates and no private key',
);

const STORAGE_TYPE =
  'S3 (or an S3-compatible service), Filesystem (a directory mounted on every host of the cluster) or, for databases with a recovery window, Azure, GCS or SFTP.';

const encryption = z
  .strictObject({
    passwordSecretKeyRef: secretKeyReference('password').describe(
      'Secret that contains the password. Without a copy of it, no snapshot can be restored.',
    ),
  })
  .optional()
  .describe(
    'Encryption of snapshots and of the oplog archive, which require it. The backups and oplog of PBM are not encrypted with it.',
  );

const requireEncryptedClones = z
  .boolean()
  .optional()
  .describe('Refuse a clone without encryption at rest if the source of its backup had it.');

const readOnly = z
  .boolean()
  .optional()
  .describe('Only restore snapshots from the storage, and write nothing to it, not even a test file.');

const s3Schema = z.strictObject({
  type: z.literal('S3').describe(STORAGE_TYPE),
  bucket: bucket.describe('Name of the bucket.'),
  region: z
    .string()
    .default('us-east-1')
    .describe('Region of the bucket. Amazon S3 refuses requests for another region.'),
  endpointUrl: url
    .optional()
    .describe(
      'URL of an S3-compatible service, or another endpoint of Azure or GCS. Defaults to the public cloud.',
    ),
  prefix: prefix.default('').describe('Key prefix in the bucket. Each cluster uses its own path under it.'),
  client: z
    .enum(['aws', 'minio'])
    .optional()
    .describe(
      "PBM's S3 client: aws (the default), or minio for a service that rejects the AWS client's uploads. PBM before 2.12 always uses aws.",
    ),
  forcePathStyle: z
    .boolean()
    .default(true)
    .describe('Use path-style URLs, which most S3-compatible services require.'),
  insecureSkipTLSVerify: z
    .boolean()
    .default(false)
    .describe("Skip verification of the service's TLS certificate."),
  caBundle: certificates
    .optional()
    .describe("PEM certificates of the private CAs that sign the service's certificate."),
  credentialsSecretRef: z
    .strictObject({
      name: nameText('minio-keys').describe('Name of the secret.'),
      accessKeyIdKey: someText()
        .default('accessKeyId')
        .describe('Key in the secret that contains the access key ID.'),
      secretAccessKeyKey: someText()
        .default('secretAccessKey')
        .describe('Key in the secret that contains the secret access key.'),
    })
    .optional()
    .describe(
      "Secret that contains the credentials. If S3 has none, the machine's identity is used. Azure, GCS and SFTP require a name, and accept a key.",
    ),
  serverSideEncryption: z
    .strictObject({
      algorithm: z.enum(['AES256', 'aws:kms']).describe('AES256 or aws:kms.'),
      kmsKeyId: z.string().optional().describe('KMS key ID for aws:kms.'),
    })
    .optional()
    .describe('Server-side encryption.'),
  encryption,
  requireEncryptedClones,
  readOnly,
});
const filesystemSchema = z.strictObject({
  type: z.literal('Filesystem').describe(STORAGE_TYPE),
  path: absolutePath.describe('Directory path: identical on every host, or on the SFTP server.'),
  encryption,
  requireEncryptedClones,
  readOnly,
});

const matching = (example: string, pattern: RegExp, rule: string): z.ZodString =>
  checkedText(example, (text) => (pattern.test(text) ? undefined : `must be ${rule}`));

const alwaysEncrypted = {
  encryption: encryption.unwrap().describe('Encryption of snapshots and of the oplog archive.'),
  requireEncryptedClones,
  readOnly,
};
const azureSchema = z.strictObject({
  type: z.literal('Azure').describe(STORAGE_TYPE),
  account: matching('shopbackups', /^[a-z0-9]{3,24}$/, '3 to 24 lower-case letters or digits').describe(
    'Name of the Azure storage account.',
  ),
  container: matching(
    'belay-backups',
    /^(?=.{3,63}$)[a-z0-9]+(-[a-z0-9]+)*$/,
    '3 to 63 lower-case letters, digits or single dashes',
  ).describe('Name of the Azure container.'),
  endpointUrl: url
    .optional()
    .describe("URL of the account's Blob service. Defaults to Azure's public cloud."),
  prefix: s3Schema.shape.prefix,
  credentialsSecretRef: secretKeyReference('accountKey').describe(
    'Secret that contains an access key of the account.',
  ),
  ...alwaysEncrypted,
});
const gcsSchema = z.strictObject({
  type: z.literal('GCS').describe(STORAGE_TYPE),
  bucket: matching(
    'belay-backups',
    /^[a-z0-9][a-z0-9._-]{1,220}[a-z0-9]$/,
    '3 to 222 lower-case letters, digits, dots, dashes or underscores',
  ).describe('Name of the bucket.'),
  endpointUrl: url
    .optional()
    .describe("URL of a regional or private endpoint. Defaults to Google's global one."),
  prefix: s3Schema.shape.prefix,
  credentialsSecretRef: secretKeyReference('serviceAccountKey').describe(
    'Secret that contains the JSON key of a service account.',
  ),
  ...alwaysEncrypted,
});
const hostKey = matching(
  'ssh-ed25519 AAAA…',
  /^(ssh-(ed25519|rsa)|ecdsa-sha2-nistp(256|384|521)) AAAA[A-Za-z0-9+/]{60,}={0,2}( .*)?$/,
  "one public key without a host name, as in the server's /etc/ssh/ssh_host_ed25519_key.pub",
);
const sftpSchema = z.strictObject({
  type: z.literal('SFTP').describe(STORAGE_TYPE),
  host: matching(
    'backup.example.com',
    /^\w[\w.-]*$/,
    'a host name or an IPv4 address, without a port',
  ).describe('Host name or IPv4 address of the SFTP server.'),
  port: z.int().min(1).max(65_535).default(22).describe('Port of the SFTP server.'),
  user: matching('belay', /^\P{Cc}+$/u, 'a user name').describe('User on the SFTP server.'),
  hostKeys: z.array(hostKey).min(1).describe('Public SSH host keys. The SFTP server must have one of them.'),
  path: absolutePath.describe('Directory on the SFTP server.'),
  maxConnections: z
    .int()
    .min(2)
    .max(8)
    .optional()
    .describe(
      'Most connections that one snapshot, restore or listing opens to the SFTP server. By default, memory decides, up to 8.',
    ),
  credentialsSecretRef: secretKeyReference('ssh-privatekey').describe(
    "Secret that contains the user's private SSH key, without a passphrase.",
  ),
  ...alwaysEncrypted,
});

const storageStatus = z.strictObject({
  ...commonStatus,
  lastChecked: timestampText().optional().describe('Time of the last access check.'),
  backups: z.int().optional().describe('Number of known backups in this storage.'),
  identity: z
    .strictObject({
      marker: z.string().describe('Name of the marker file at the top of the storage.'),
      location: z.string().describe('URL or path of the storage that has this marker.'),
      confirmed: z
        .boolean()
        .describe(
          'False while the storage is new, and the marker may still move to the directory that most hosts share.',
        ),
    })
    .optional()
    .describe('Identifies the storage. A host that does not see the marker file does not use the storage.'),
  keepsUnsuitablePassword: z
    .boolean()
    .optional()
    .describe(
      'Whether a password that restic and age would read differently is accepted, because backups may already use it.',
    ),
  hostsWithoutMarker: z
    .array(z.string())
    .optional()
    .describe(
      'Hosts that did not see the marker file at the last check, usually because the storage is not mounted.',
    ),
  missing: z
    .array(z.string())
    .optional()
    .describe('UIDs of the Backups whose files were missing at the last check.'),
  unchecked: z
    .array(z.string())
    .optional()
    .describe(
      'UIDs of the Backups that the last check skipped, because no host of their database was connected or its listing did not finish.',
    ),
  unreported: z
    .array(
      z.strictObject({
        uid: z.string().describe('UID of the Backup.'),
        metadata: z.record(z.string(), z.unknown()).describe('Its metadata in the storage.'),
      }),
    )
    .optional()
    .describe('Backups that the last check found complete, although no agent had reported their success.'),
  findings: z
    .array(
      z.strictObject({
        uid: z.string().describe('UID of the Backup.'),
        problem: z.string().optional().describe('Why it cannot be restored in full.'),
        restorableUntil: timestampText().optional().describe('End of the stored oplog that follows it.'),
        rangeEndReason: z.string().optional().describe('Why later oplog does not extend its range.'),
        ...oplogRangeFields,
        afterDeletion: z.boolean().optional().describe('The check began after its database was deleted.'),
      }),
    )
    .optional()
    .describe('What the last check found out about individual Backups.'),
});

/** Where backups are kept. */
export const backupStorageSchema = envelope(
  'BackupStorage',
  z.discriminatedUnion('type', [s3Schema, filesystemSchema, azureSchema, gcsSchema, sftpSchema]),
  storageStatus,
);
export type BackupStorage = DeepReadonly<z.output<typeof backupStorageSchema>>;

const backupSpec = z.strictObject({
  mongodbResourceRef: objectReference('MongoDB').describe('The MongoDB to back up.'),
  storage: nameText('minio')
    .optional()
    .describe("Name of the BackupStorage. Defaults to the database's main storage."),
  type: z.enum(BACKUP_TYPES).default('logical').describe(BACKUP_TYPE_TEXT),
  compression: z
    .enum(COMPRESSIONS)
    .optional()
    .describe("Compression method. Defaults to the database's setting."),
  schedule: z.string().optional().describe('Schedule that created the backup. Absent for on-demand backups.'),
  expireAfter: durationText()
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
    .enum(['reflink', 'twoPass'])
    .optional()
    .describe(
      'reflink: the member was locked only while its files were cloned. twoPass: it was locked while restic read the changed files.',
    ),
  methodReason: z.string().optional().describe('Why the method is not reflink.'),
  stalledWrites: z
    .boolean()
    .optional()
    .describe('Majority writes needed the member, and waited while it was locked.'),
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
