import { z } from 'zod';
import { flag, object, secretText, text, union } from './schema.ts';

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
});
export type PbmStorage = z.output<typeof storage>;
