import { constants, createZstdCompress, type ZstdCompress } from 'node:zlib';
import { type Bytes, KIB, MIB } from '../../base/units.ts';
import { zstdDecompressAndRelease } from '../../internals/zlib.ts';

/** Below the size from which glibc maps fresh pages for each allocation. */
const OUTPUT_CHUNK: Bytes = 960 * KIB;
/** An oplog rarely compresses better than this. */
const USUAL_RATIO = 12;
/** Above the size of a usual batch. */
const MAX_DECOMPRESSED_CHUNK: Bytes = 2.5 * MIB;

/** Setting up a compressor costs a third as much as compressing a batch, so one is kept for the next frame. */
let idleCompressor: ZstdCompress | undefined;

function newCompressor(): ZstdCompress {
  const options = {
    // Each write becomes a frame, and is complete before anything is read.
    flush: constants.ZSTD_e_end,
    readableHighWaterMark: 64 * MIB,
    chunkSize: OUTPUT_CHUNK,
    // Zstandard is faster if its window holds the whole batch.
    params: { [constants.ZSTD_c_compressionLevel]: 1, [constants.ZSTD_c_windowLog]: 22 },
  };
  return createZstdCompress(options);
}

export async function compress(entries: Buffer): Promise<Buffer> {
  const compressor = idleCompressor ?? newCompressor();
  idleCompressor = undefined;
  await new Promise<void>((resolve, reject) => {
    compressor.once('error', reject);
    compressor.write(entries, (error) => (error ? reject(error) : resolve()));
  });
  const parts: Buffer[] = [];
  for (let part = compressor.read(); part !== null; part = compressor.read()) parts.push(part);
  idleCompressor ??= compressor.removeAllListeners('error');
  return parts.length === 1 ? parts[0]! : Buffer.concat(parts);
}

export function decompress(frame: Buffer): Promise<Buffer> {
  // A frame that fits one chunk is decompressed in place, without a copy.
  const chunkSize = Math.min(MAX_DECOMPRESSED_CHUNK, KIB + USUAL_RATIO * frame.length);
  return zstdDecompressAndRelease(frame, chunkSize);
}
