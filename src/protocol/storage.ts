import { z } from 'zod';
import { flag, list, number, object, secretText, text, union } from './schema.ts';

/** The credential is absent only where a storage is described and not used. */
const remote = { prefix: text, credential: secretText.exactOptional() };
const remoteBucket = { ...remote, bucket: text, endpointUrl: text.exactOptional() };

/** `prefix` and `path` are complete: they include the database's own directory. */
export const storage = union('type', {
  filesystem: {
    path: text.startsWith('/'),
    /** The path of the storage's marker file. A host that does not see it must not use the storage. */
    marker: text.startsWith('/').exactOptional(),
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
  },
  /** `bucket` is the container. */
  azure: { ...remoteBucket, account: text },
  gcs: remoteBucket,
  sftp: {
    ...remote,
    host: text,
    port: number,
    user: text,
    hostKeys: list(text),
    maxConnections: number.exactOptional(),
  },
});
export type PbmStorage = z.output<typeof storage>;

/** PBM does not use these. */
export type RcloneStorage = Exclude<PbmStorage, { type: 'filesystem' | 's3' }>;
export const usesRclone = (one: PbmStorage): one is RcloneStorage =>
  one.type !== 'filesystem' && one.type !== 's3';
