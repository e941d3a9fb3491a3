/** A storage in PBM's configuration. PBM rejects fields that its version does not know. */

import type { Document } from 'mongodb';
import { secret } from '../../../../base/secret.ts';
import { compareVersions } from '../../../../model/index.ts';
import type { ConfiguredStorage } from '../../../../protocol/pbm/contract.ts';
import type { StorageTarget } from '../../../../protocol/storage.ts';

/** The storage as PBM's configuration has it. */
export function asConfigured({ storage, keyFile }: ConfiguredStorage): StorageTarget {
  if (!keyFile || storage.type !== 's3') return storage;
  const { credentials: _, ...bucket } = storage;
  return bucket;
}

export function storageConfig(storage: StorageTarget, pbmVersion: string): object {
  if (storage.type === 'filesystem') return { type: 'filesystem', filesystem: { path: storage.path } };
  if (storage.type !== 's3') throw new Error(`PBM cannot use a storage of type ${storage.type}`);
  const { region, endpointUrl, forcePathStyle, bucket, prefix, insecureSkipTLSVerify } = storage;
  const credentials = storage.credentials && {
    'access-key-id': storage.credentials.accessKeyId.reveal(),
    'secret-access-key': storage.credentials.secretAccessKey.reveal(),
  };
  const common = { region, bucket, prefix, insecureSkipTLSVerify, credentials };
  // Older versions have only the AWS client.
  if (storage.client === 'minio' && endpointUrl !== undefined && compareVersions(pbmVersion, '2.12.0') >= 0) {
    const [scheme, endpoint] = endpointUrl.replace(/\/+$/, '').split('://');
    // Without the field, this client uses path-style URLs unless it knows that the service has virtual hosts.
    const style = forcePathStyle ? {} : { forcePathStyle };
    return { type: 'minio', minio: { ...common, ...style, endpoint, secure: scheme === 'https' } };
  }
  const sse = storage.serverSideEncryption;
  const serverSideEncryption = sse && { sseAlgorithm: sse.algorithm, kmsKeyID: sse.kmsKeyId };
  // PBM adds these defaults before it compares a storage with the stored one.
  const defaults = { maxUploadParts: 10_000, storageClass: 'STANDARD' };
  return { type: 's3', s3: { ...common, ...defaults, endpointUrl, forcePathStyle, serverSideEncryption } };
}

/** The inverse of `storageConfig`. */
export function storageFromConfig({ filesystem, s3, minio }: Document): StorageTarget {
  if (!s3 && !minio) return { type: 'filesystem', path: filesystem.path };
  const {
    region,
    bucket,
    prefix = '',
    forcePathStyle = true,
    insecureSkipTLSVerify,
    credentials: keys,
    serverSideEncryption: sse,
  } = s3 ?? minio;
  return {
    type: 's3',
    region,
    bucket,
    prefix,
    forcePathStyle,
    insecureSkipTLSVerify,
    endpointUrl: s3 ? s3.endpointUrl : `${minio.secure ? 'https' : 'http'}://${minio.endpoint}`,
    ...(keys?.['access-key-id'] && {
      credentials: {
        accessKeyId: secret(keys['access-key-id']),
        secretAccessKey: secret(keys['secret-access-key']),
      },
    }),
    ...(sse?.sseAlgorithm && {
      serverSideEncryption: { algorithm: sse.sseAlgorithm, kmsKeyId: sse.kmsKeyID || undefined },
    }),
  };
}

interface Bucket {
  readonly bucket: string;
  readonly endpointUrl?: string;
  readonly credentials?: Readonly<Record<string, string>>;
}

export interface StoredConfig {
  readonly filesystem?: { readonly path: string };
  readonly s3?: Bucket;
  readonly minio?: Bucket & { readonly endpoint: string; readonly secure?: boolean };
}

/** The bucket that PBM has stored, for either client. */
export const bucketOf = ({ s3, minio }: StoredConfig = {}): Bucket | undefined =>
  minio ? { ...minio, endpointUrl: `${minio.secure ? 'https' : 'http'}://${minio.endpoint}` } : s3;
