/** The files below a prefix of an S3 bucket. Imported on demand, because the SDK is large. */

import { posix } from 'node:path';
import type { Readable } from 'node:stream';
import { createSecureContext, getCACertificates } from 'node:tls';
import { paginateListObjectsV2, S3, type ServerSideEncryption } from '@aws-sdk/client-s3';
import { agentProxy } from '../../net/proxy.ts';
import type { PbmStorage } from '../../protocol/pbm.ts';
import type { StorageFiles } from './files.ts';
import { uploadStream, withChecksum } from './s3Upload.ts';

type S3Storage = Extract<PbmStorage, { type: 's3' }>;

export function s3Client({
  bucket,
  region,
  endpointUrl,
  forcePathStyle,
  credentials,
  caPem,
  insecureSkipTLSVerify,
}: S3Storage): S3 {
  const trusted = endpointUrl?.startsWith('http:')
    ? []
    : [...getCACertificates(), ...getCACertificates('system')];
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
    requestHandler: {
      httpAgent: proxy,
      httpsAgent: {
        ...proxy,
        secureContext: createSecureContext({ ca: caPem ? [...trusted, caPem] : trusted }),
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
  return {
    async *list(directory) {
      for await (const page of paginateListObjectsV2(
        { client },
        { Bucket, Prefix: root + directory },
        options,
      ))
        for (const { Key = '/', Size = 0 } of page.Contents ?? [])
          if (!Key.endsWith('/')) yield { key: Key.slice(root.length), size: Size };
    },
    read: async (key) => {
      try {
        const { Body } = await client.getObject({ Bucket, Key: root + key }, options);
        return Buffer.from((await Body?.transformToByteArray()) ?? []);
      } catch (error) {
        if ((error as Error).name === 'NoSuchKey') return null;
        throw error;
      }
    },
    stream: (key) =>
      client.getObject({ Bucket, Key: root + key }, options).then(
        ({ Body }) => Body as Readable,
        (error: Error) => (error.name === 'NoSuchKey' ? null : Promise.reject(error)),
      ),
    size: async (key) => (await client.headObject({ Bucket, Key: root + key }, options)).ContentLength ?? 0,
    write: async (key, data) => {
      const encryption = sse && {
        ServerSideEncryption: sse.algorithm as ServerSideEncryption,
        SSEKMSKeyId: sse.kmsKeyId,
      };
      const request = { Bucket, Key: root + key, ...encryption };
      if (typeof data === 'string' || Buffer.isBuffer(data))
        await client.putObject({ ...request, ...withChecksum(data) }, options);
      else await uploadStream(client, request, data, abortSignal);
    },
    remove: async (key) => {
      await client.deleteObject({ Bucket, Key: root + key }, options);
    },
    close: () => client.destroy(),
  };
}
