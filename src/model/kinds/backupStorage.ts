import { z } from 'zod';
import { commonStatus, envelope } from '../schema/envelope.ts';
import {
  checkedText,
  type DeepReadonly,
  nameText,
  secretKeyReference,
  someText,
  timestampText,
} from '../schema/fields.ts';
import { continuesSchema } from './continuation.ts';
import { rangeEndCodeSchema } from './rangeEnd.ts';
import { storageUsageSchema } from './storageUsage.ts';

/** The fields of a range that a Backup and a storage's finding share. */
export const oplogRangeFields = {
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
    recordSecrets: z
      .boolean()
      .optional()
      .describe(
        "Save the users' passwords and the CA's key beside the backups, if an admin has set or approved the storage. Defaults to true. Databases in pods never save them.",
      ),
  })
  .optional()
  .describe(
    'Encryption of snapshots and of the oplog archive, which require it. The backups and oplog of PBM are not encrypted with it.',
  );

const requireEncryptedClones = z
  .boolean()
  .optional()
  .describe(
    'Refuse to restore a backup into a database without encryption at rest if its source had it. Defaults to true.',
  );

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
  extendLocks: z
    .boolean()
    .optional()
    .describe(
      "Keep renewing the Object Lock of all backup files, for the bucket's default retention period. A lock in compliance mode cannot be shortened.",
    ),
  asOf: timestampText()
    .optional()
    .describe('Read a versioned bucket as it was at this time. Requires readOnly.'),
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
  caBundle: s3Schema.shape.caBundle,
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
  caBundle: s3Schema.shape.caBundle,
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

/** What an agent finds out about a bucket's protection against its own keys. */
export const bucketProtectionSchema = z.object({
  versioning: z
    .enum(['Enabled', 'Disabled', 'Unknown'])
    .describe('Unknown: the keys may not read the setting.'),
  lock: z
    .object({
      mode: z.enum(['COMPLIANCE', 'GOVERNANCE']).describe('Retention mode.'),
      days: z.number().describe('Retention period.'),
    })
    .optional()
    .describe(
      'The Object Lock that a new file gets. Absent if it gets none, or if the keys may not read it.',
    ),
  keysCanDelete: z.boolean().describe("Whether the storage's keys could permanently delete a new test file."),
  changesDates: z
    .boolean()
    .optional()
    .describe("Extending a lock changes the file's date, which hides the file from an earlier asOf."),
});
export type BucketProtection = DeepReadonly<z.output<typeof bucketProtectionSchema>>;

const protectionSchema = z.strictObject({
  ...bucketProtectionSchema.shape,
  checkedAt: timestampText().describe('When this was tested.'),
  extendedAt: timestampText().optional().describe('When Belay last extended the locks.'),
  protectedUntil: timestampText()
    .optional()
    .describe('Every backup file is locked at least until this time.'),
  problem: z.string().optional().describe('Why the locks could not be extended.'),
  failures: z.int().optional().describe('Number of extensions in a row that failed.'),
  failedAt: timestampText().optional().describe('When the last of them failed.'),
  weakestMode: z
    .literal('GOVERNANCE')
    .optional()
    .describe('Set if older files keep this mode, although new files get compliance mode.'),
});

const comparisonSchema = z.strictObject({
  storage: z.string().describe('Name of the other BackupStorage.'),
  place: z.enum(['Same', 'Different', 'Unknown']).describe('Whether both lead to the same files.'),
});
export type StorageComparison = DeepReadonly<z.output<typeof comparisonSchema>>;

const failingHostSchema = z.strictObject({
  host: z.string().describe('Name of the host; empty for the control plane.'),
  client: z.enum(['Belay', 'restic']).describe('The client that fails.'),
  message: z.string().describe('The cause, and its fix.'),
});
export type FailingHost = DeepReadonly<z.output<typeof failingHostSchema>>;

/** Whether Belay uses a storage. Belay goes on using a Degraded storage, which fails only on some hosts or for large files. */
export const isUsableStorage = (
  status: { readonly phase?: string | undefined } | null | undefined,
): boolean => status?.phase === 'Ready' || status?.phase === 'Degraded';

const storageStatus = z.strictObject({
  ...commonStatus,
  lastChecked: timestampText().optional().describe('Time of the last access check.'),
  backups: z.int().optional().describe('Number of known backups in this storage.'),
  usage: storageUsageSchema.optional().describe('From the last check that listed all backups.'),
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
  comparisons: z
    .array(comparisonSchema)
    .optional()
    .describe('For a copy, the comparison with each storage that a database lists before it.'),
  protection: protectionSchema.optional().describe('Versioning and Object Lock of an S3 bucket.'),
  protectionFailure: z
    .string()
    .optional()
    .describe('With extendLocks, why the Object Lock could not be tested.'),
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
  failingHosts: z.array(failingHostSchema).optional().describe('Up to 20 hosts on which the check fails.'),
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
  listingFailures: z
    .array(
      z.strictObject({
        message: z.string().describe('The cause.'),
        folders: z.array(z.string()).describe('Directories of databases, relative to the storage.'),
      }),
    )
    .optional()
    .describe('The directories that could not be listed.'),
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
        continues: continuesSchema
          .optional()
          .describe('Its `status.continues`, if an earlier release recorded only a part of that.'),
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
