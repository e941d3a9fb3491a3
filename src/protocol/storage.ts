import type { Secret } from '../base/secret.ts';

/** `prefix` and `path` are complete: they include the database's own directory. */
export type PbmStorage =
  | {
      readonly type: 'filesystem';
      readonly path: string;
      /** The path of the storage's marker file. A host that does not see it must not use the storage. */
      readonly marker?: string;
    }
  | {
      readonly type: 's3';
      readonly bucket: string;
      readonly region: string;
      readonly prefix: string;
      readonly endpointUrl?: string;
      readonly forcePathStyle: boolean;
      readonly client?: 'minio';
      readonly insecureSkipTLSVerify?: boolean;
      readonly caPem?: string;
      /** Absent: the identity of the host. */
      readonly credentials?: {
        readonly accessKeyId: Secret<string>;
        readonly secretAccessKey: Secret<string>;
      };
      readonly serverSideEncryption?: { readonly algorithm: string; readonly kmsKeyId?: string };
    };
