/** The files below a prefix of an S3 bucket. Imported on demand, because the SDK is large. */

import { posix } from 'node:path';
import type { Readable } from 'node:stream';
import { createSecureContext, getCACertificates, type SecureContext } from 'node:tls';
import {
  type GetObjectRequest,
  paginateListObjectsV2,
  S3,
  type ServerSideEncryption,
} from '@aws-sdk/client-s3';
import { agentProxy } from '../../net/proxy.ts';
import type { S3Storage } from '../../protocol/storage.ts';
import { isArchiveError } from './coldStorage.ts';
import { rangeHeader, type StorageFiles } from './files.ts';
import { resuming } from './resuming.ts';
import { uploadStream, withChecksum } from './s3Upload.ts';
import { EarlierVersions } from './s3Versions.ts';

const COLD_CLASSES: readonly unknown[] = ['GLACIER', 'DEEP_ARCHIVE', 'INTELLIGENT_TIERING'];

const CONTEXTS_KEPT = 16;
const contexts = new Map<string, SecureContext>();

/** Trusts Node's CAs, the system's and the storage's own. It is kept, because parsing them takes longer than most requests. */
function secureContextOf(caPem = ''): SecureContext {
  const known = contexts.get(caPem);
  if (known !== undefined) return known;
  if (contexts.size >= CONTEXTS_KEPT) contexts.clear();
  const trusted = [...getCACertificates(), ...getCACertificates('system')];
  const context = createSecureContext({ ca: caPem ? [...trusted, caPem] : trusted });
  contexts.set(caPem, context);
  return context;
}

export function s3Client({
  bucket,
  region,
  endpointUrl,
  forcePathStyle,
  credentials,
  caPem,
  insecureSkipTLSVerify,
}: S3Storage): S3 {
  const target = new URL(endpointUrl ?? `https://s3.${region}.amazonaws.com`);
  if (!forcePathStyle) target.hostname = `${bucket}.${target.hostname}`;
  const proxy = agentProxy(target);
  return new S3({
    region,
    forcePathStyle,
    ...(endpointUrl ? { endpoint: endpointUrl } : {}),
    ...(credentials && {
      credentials: {
        accessKeyId: credentials.accessKeyId.reveal(),
        secretAccessKey: credentials.secretAccessKey.reveal(),
      },
    }),
    // Many S3-compatible services reject the SDK's default checksums.
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
    // With this header, which it adds from 2 MiB, the SDK would ignore the CA and the proxy below.
    expectContinueHeader: false,
    requestHandler: {
      httpAgent: proxy,
      httpsAgent: {
        ...proxy,
        ...(target.protocol === 'https:' && { secureContext: secureContextOf(caPem) }),
        rejectUnauthorized: !insecureSkipTLSVerify,
      },
    },
  });
}

export function s3Files(storage: S3Storage, abortSignal: AbortSignal): StorageFiles {
  const client = s3Client(storage);
  const { bucket: Bucket, serverSideEncryption: sse } = storage;
  const root = posix.join('/', storage.prefix, '/').slice(1);
  const options = { abortSignal };
  const earlier = storage.asOf ? new EarlierVersions(client, storage, storage.asOf, abortSignal) : undefined;
  const objectAt = async (key: string): Promise<GetObjectRequest> => ({
    Bucket,
    Key: root + key,
    VersionId: await earlier?.versionOf(root + key),
  });
  const stream = async (object: GetObjectRequest): Promise<Readable> => {
    const first = await client.getObject(object, options);
    return resuming(first.Body as Readable, async (offset) => {
      const request = { ...object, Range: `bytes=${offset}-`, IfMatch: first.ETag };
      const { Body, ETag, ContentRange } = await client.getObject(request, options);
      return { body: Body as Readable, continues: ETag === first.ETag && ContentRange !== undefined };
    });
  };
  return {
    async *list(directory, { shallow } = { shallow: false }) {
      const request = { Bucket, Prefix: root + directory, ...(shallow && { Delimiter: '/' }) };
      const pages =
        earlier?.list(request.Prefix, shallow) ?? paginateListObjectsV2({ client }, request, options);
      for await (const page of pages) {
        for (const { Prefix } of page.CommonPrefixes ?? [])
          if (Prefix) yield { key: Prefix.slice(root.length), size: 0, version: '' };
        for (const { Key = '/', Size: size = 0, ETag, StorageClass } of page.Contents ?? []) {
          const cold = COLD_CLASSES.includes(StorageClass);
          if (!Key.endsWith('/'))
            yield { key: Key.slice(root.length), size, version: `${size} ${ETag}`, cold };
        }
      }
    },
    isArchived: async (key) => {
      const request = await objectAt(key);
      const { StorageClass, ArchiveStatus } = await client.headObject(request, options);
      // A read would move the object to a more expensive tier.
      if (StorageClass === 'INTELLIGENT_TIERING') return ArchiveStatus !== undefined;
      // It may have a restored copy, and some services can always read these classes.
      try {
        await (
          await client.getObject({ ...request, Range: 'bytes=0-0' }, options)
        ).Body?.transformToByteArray();
        return false;
      } catch (error) {
        if (isArchiveError(error)) return true;
        throw error;
      }
    },
    read: async (key, range) => {
      try {
        const { Body } = await client.getObject(
          { ...(await objectAt(key)), Range: range && rangeHeader(range) },
          options,
        );
        return Buffer.from((await Body?.transformToByteArray()) ?? []);
      } catch (error) {
        if ((error as Error).name === 'NoSuchKey') return null;
        throw error;
      }
    },
    stream: (key) =>
      objectAt(key)
        .then(stream)
        .catch((error: Error) => (error.name === 'NoSuchKey' ? null : Promise.reject(error))),
    size: async (key) => (await client.headObject(await objectAt(key), options)).ContentLength ?? 0,
    write: async (key, data, maxBytes) => {
      const encryption = sse && {
        ServerSideEncryption: sse.algorithm as ServerSideEncryption,
        SSEKMSKeyId: sse.kmsKeyId,
      };
      const request = { Bucket, Key: root + key, ...encryption };
      if (typeof data === 'string' || Buffer.isBuffer(data))
        await client.putObject({ ...request, ...withChecksum(data) }, options);
      else await uploadStream(client, request, data, abortSignal, maxBytes);
    },
    remove: async (key) => {
      await client.deleteObject({ Bucket, Key: root + key }, options);
    },
    close: () => client.destroy(),
  };
}
