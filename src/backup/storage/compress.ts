/** Compresses BSON documents with gzip or zstd. */
import { pipeline } from 'node:stream';
import { createGzip, createZstdCompress } from 'node:zlib';
import { type Bytes, MIB } from '../../base/units.ts';

const BATCH_SIZE: Bytes = MIB;

export type Documents = AsyncIterable<{ readonly bytes: Buffer }>;

async function* batches(documents: Documents): AsyncGenerator<Buffer> {
  let batch: Buffer[] = [];
  let size = 0;
  for await (const { bytes } of documents) {
    batch.push(bytes);
    size += bytes.length;
    if (size < BATCH_SIZE) continue;
    yield Buffer.concat(batch);
    [batch, size] = [[], 0];
  }
  yield Buffer.concat(batch);
}

/** `suffix` is `.zst`, `.gz` or empty. Errors surface when the result is read. */
export async function* compressed(documents: Documents, suffix = '.zst'): AsyncGenerator<Buffer> {
  if (suffix === '') return yield* batches(documents);
  const compressor = (suffix === '.gz' ? createGzip : createZstdCompress)({ chunkSize: BATCH_SIZE });
  yield* pipeline(batches(documents), compressor, () => {});
}
