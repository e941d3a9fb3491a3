/** The files below a prefix of an S3 bucket. Imported on demand, because the SDK is large. */

import { posix } from 'node:path';
import type { Readable } from 'node:stream';
import { type GetObjectRequest, paginateListObjectsV2, type ServerSideEncryption } from '@aws-sdk/client-s3';
import type { S3Storage } from '../../protocol/storage.ts';
import { isArchiveError } from './coldStorage.ts';
import { type ByteRange, contentOf, type Pace, rangeHeader, type StorageFiles } from './files.ts';
import { resuming } from './resuming.ts';
import { BRIEF, type Patience, Requests } from './retries.ts';
import { s3Client } from './s3Client.ts';
import { uploadStream, withChecksum } from './s3Upload.ts';
import { EarlierVersions } from './s3Versions.ts';

const COLD_CLASSES: readonly unknown[] = ['GLACIER', 'DEEP_ARCHIVE', 'INTELLIGENT_TIERING'];

export function s3Files(
  storage: S3Storage,
  signal: AbortSignal,
  patience: Patience = BRIEF,
  pace?: Pace,
): StorageFiles {
  const requests = new Requests(signal, patience, pace);
  const client = s3Client(storage, requests);
  const { bucket: Bucket, serverSideEncryption: sse } = storage;
  const root = posix.join('/', storage.prefix, '/').slice(1);
  const earlier = storage.asOf ? new EarlierVersions(client, storage, storage.asOf) : undefined;
  const objectAt = async (key: string): Promise<GetObjectRequest> => ({
    Bucket,
    Key: root + key,
    VersionId: await earlier?.versionOf(root + key),
  });
  const stream = async (key: string, range?: ByteRange): Promise<Readable | null> => {
    try {
      const object = await objectAt(key);
      const first = await client.getObject({ ...object, Range: range && rangeHeader(range) });
      return resuming(requests, first.Body as Readable, async (offset) => {
        const request = { ...object, Range: rangeHeader(range, offset), IfMatch: first.ETag };
        const { Body, ETag, ContentRange } = await client.getObject(request);
        return { body: Body as Readable, continues: ETag === first.ETag && ContentRange !== undefined };
      });
    } catch (error) {
      if ((error as Error).name === 'NoSuchKey') return null;
      throw error;
    }
  };
  const read: StorageFiles['read'] = (key, range) => stream(key, range).then(contentOf);
  return {
    async *list(directory, { shallow } = { shallow: false }) {
      const request = { Bucket, Prefix: root + directory, ...(shallow && { Delimiter: '/' }) };
      const pages = earlier?.list(request.Prefix, shallow) ?? paginateListObjectsV2({ client }, request);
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
      const { StorageClass, ArchiveStatus } = await client.headObject(await objectAt(key));
      // A read would move the object to a more expensive tier.
      if (StorageClass === 'INTELLIGENT_TIERING') return ArchiveStatus !== undefined;
      // A cold file may have a restored copy, and some services can always read these classes, so a read decides.
      try {
        await read(key, { offset: 0, length: 1 });
        return false;
      } catch (error) {
        if (isArchiveError(error)) return true;
        throw error;
      }
    },
    read,
    stream,
    size: async (key) => (await client.headObject(await objectAt(key))).ContentLength ?? 0,
    write: async (key, data, maxBytes) => {
      const encryption = sse && {
        ServerSideEncryption: sse.algorithm as ServerSideEncryption,
        SSEKMSKeyId: sse.kmsKeyId,
      };
      const request = { Bucket, Key: root + key, ...encryption };
      if (typeof data === 'string' || Buffer.isBuffer(data))
        await client.putObject({ ...request, ...withChecksum(data) });
      else await uploadStream(client, storage, request, data, maxBytes);
    },
    remove: async (key) => {
      // Google's S3 API answers 404 for a missing file, where Amazon's succeeds.
      await client.deleteObject({ Bucket, Key: root + key }).catch((error: Error) => {
        if (error.name !== 'NoSuchKey') throw error;
      });
    },
    activity: () => requests.activity,
    close: () => client.destroy(),
  };
}
