/** Streams data of unknown length into one S3 object, with one part in memory. */
import { createHash, randomUUID } from 'node:crypto';
import type { CompletedPart, CreateMultipartUploadRequest, S3 } from '@aws-sdk/client-s3';
import { type Bytes, GIB, MIB, MINUTE } from '../../base/units.ts';
import type { S3Storage } from '../../protocol/storage.ts';
import { BRIEF, Requests } from './retries.ts';
import { s3Client } from './s3Client.ts';

/** Some services require parts of equal size. */
const PART_SIZE: Bytes = 16 * MIB;
const MAX_PARTS = 10_000;
/** The metadata that tells which upload has created an object. */
const UPLOAD_FIELD = 'belay-upload';

/** A bucket with Object Lock refuses uploads without a checksum. */
export const withChecksum = <T extends string | Buffer>(Body: T): { Body: T; ContentMD5: string } => ({
  Body,
  ContentMD5: createHash('md5').update(Body).digest('base64'),
});

/** Only the last part is short, and it may be empty. Each part overwrites the one before. */
async function* partsOf(data: AsyncIterable<Buffer>, partSize: Bytes): AsyncGenerator<Buffer> {
  const part = Buffer.allocUnsafe(partSize);
  let filled = 0;
  for await (const chunk of data)
    for (let offset = 0; offset < chunk.length;) {
      if (filled === partSize) {
        yield part;
        filled = 0;
      }
      const copied = chunk.copy(part, filled, offset);
      filled += copied;
      offset += copied;
    }
  yield part.subarray(0, filled);
}

export async function uploadStream(
  client: S3,
  storage: S3Storage,
  request: CreateMultipartUploadRequest,
  data: AsyncIterable<Buffer>,
  maxBytes: Bytes = 0,
): Promise<void> {
  const partSize = Math.max(PART_SIZE, Math.ceil(maxBytes / MAX_PARTS));
  const { Bucket, Key } = request;
  const upload = randomUUID();
  const Parts: CompletedPart[] = [];
  let UploadId: string | undefined;
  try {
    for await (const part of partsOf(data, partSize)) {
      if (UploadId === undefined && part.length < partSize) {
        await client.putObject({ ...request, ...withChecksum(part) });
        return;
      }
      if (Parts.length === MAX_PARTS)
        throw new Error(`${Key} would be larger than ${Math.floor((MAX_PARTS * partSize) / GIB)} GiB`);
      UploadId ??= (await client.createMultipartUpload({ ...request, Metadata: { [UPLOAD_FIELD]: upload } }))
        .UploadId;
      const PartNumber = Parts.length + 1;
      const { ETag } = await client.uploadPart({ Bucket, Key, UploadId, PartNumber, ...withChecksum(part) });
      Parts.push({ PartNumber, ETag });
    }
    await client
      .completeMultipartUpload({ Bucket, Key, UploadId, MultipartUpload: { Parts } })
      .catch(async (error: unknown) => {
        // A repeated request fails if only the answer to the first was lost.
        const stored = await client.headObject({ Bucket, Key }).catch(() => null);
        if (stored?.Metadata?.[UPLOAD_FIELD] !== upload) throw error;
      });
  } catch (error) {
    if (UploadId !== undefined) {
      // The first client may have been aborted.
      const cleaner = s3Client(storage, new Requests(AbortSignal.timeout(MINUTE), BRIEF));
      await cleaner.abortMultipartUpload({ Bucket, Key, UploadId }).catch(() => {});
      cleaner.destroy();
    }
    throw error;
  }
}
