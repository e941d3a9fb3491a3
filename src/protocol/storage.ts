import { z } from 'zod';
import { flag, list, number, object, secretText, text, union } from './schema.ts';

/** Nothing may be written to the storage, or removed from it. */
const readOnly = flag.exactOptional();
/** The credential is absent only where a storage is described and not used. */
const remote = { prefix: text, credential: secretText.exactOptional() };
const remoteBucket = { ...remote, bucket: text, endpointUrl: text.exactOptional() };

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
    credentials: object({ accessKeyId: secretText, secretAccessKey: secretText }).exactOptional(),
    serverSideEncryption: object({ algorithm: text, kmsKeyId: text.exactOptional() }).exactOptional(),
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

/** The types that Belay reaches through rclone. */
export type RcloneStorage = Exclude<StorageTarget, { type: 'filesystem' | 's3' }>;
export const usesRclone = (one: StorageTarget): one is RcloneStorage =>
  one.type !== 'filesystem' && one.type !== 's3';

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
  const { endpointUrl, bucket, prefix } = storage;
  const service =
    storage.type === 'azure' ? `azure://${storage.account}` : storage.type === 'gcs' ? 'gs:/' : 's3:/';
  return [endpointUrl ? endpointUrl.replace(/\/+$/, '') : service, bucket, prefix].filter(Boolean).join('/');
}
