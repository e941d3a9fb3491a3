import { z } from 'zod';
import { flag, list, number, object, secretText, text, union } from './schema.ts';

/** Nothing may be written to the storage, or removed from it. */
const readOnly = flag.exactOptional();
/** The credential is absent only where a storage is described and not used. */
const remote = { prefix: text, credential: secretText.exactOptional() };
const remoteBucket = {
  ...remote,
  bucket: text,
  endpointUrl: text.exactOptional(),
  caPem: text.exactOptional(),
};

export const s3Keys = object({ accessKeyId: secretText, secretAccessKey: secretText });
export type S3Keys = z.output<typeof s3Keys>;

/** `prefix` and `path` are complete: they include the database's own directory. */
export const storage = union('type', {
  filesystem: {
    path: text.startsWith('/'),
    /** The path of the storage's marker file. A host that does not see it must not use the storage. */
    marker: text.startsWith('/').exactOptional(),
    readOnly,
  },
  s3: {
    bucket: text,
    region: text,
    prefix: text,
    endpointUrl: text.exactOptional(),
    forcePathStyle: flag,
    client: z.literal('minio').exactOptional(),
    insecureSkipTLSVerify: flag.exactOptional(),
    caPem: text.exactOptional(),
    /** Absent: the identity of the host. */
    credentials: s3Keys.exactOptional(),
    serverSideEncryption: object({ algorithm: text, kmsKeyId: text.exactOptional() }).exactOptional(),
    /** Only the versions of this time are read. */
    asOf: text.exactOptional(),
    readOnly,
  },
  /** `bucket` is the container. */
  azure: { ...remoteBucket, account: text, readOnly },
  gcs: { ...remoteBucket, readOnly },
  sftp: {
    ...remote,
    host: text,
    port: number,
    user: text,
    hostKeys: list(text),
    maxConnections: number.exactOptional(),
    readOnly,
  },
});
export type StorageTarget = z.output<typeof storage>;

export type S3Storage = Extract<StorageTarget, { type: 's3' }>;

/** The storages that Belay reaches through rclone. restic's own S3 client cannot read earlier versions. */
export type RcloneStorage =
  Exclude<StorageTarget, { type: 'filesystem' | 's3' }> | (S3Storage & { readonly asOf: string });
export const usesRclone = (one: StorageTarget): one is RcloneStorage =>
  one.type === 's3' ? one.asOf !== undefined : one.type !== 'filesystem';

export const storageMarker = object({
  /** The database's directory in the storage. */
  path: text,
  file: text.startsWith('/'),
  /** The storage is the main one. A sidecar that writes to it runs only while the file exists. */
  main: flag,
});
export type StorageMarker = z.output<typeof storageMarker>;

/** Identifies a storage without its credentials. */
export function storageLocation(
  storage:
    | StorageTarget
    | { readonly path: string }
    | {
        readonly type?: 's3';
        readonly endpointUrl?: string;
        readonly bucket: string;
        readonly prefix?: string;
      },
): string {
  if ('path' in storage) return storage.path;
  if (storage.type === 'sftp') return `sftp://${storage.host}:${storage.port}/${storage.prefix}`;
  const { endpointUrl, prefix } = storage;
  const bucket = 'asOf' in storage ? `${storage.bucket}@${storage.asOf}` : storage.bucket;
  const service =
    storage.type === 'azure' ? `azure://${storage.account}` : storage.type === 'gcs' ? 'gs:/' : 's3:/';
  return [endpointUrl ? endpointUrl.replace(/\/+$/, '') : service, bucket, prefix].filter(Boolean).join('/');
}
