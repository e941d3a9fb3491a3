/** Writes a file in any of PBM's compression formats. */
import { pipeline } from 'node:stream';
import { createGzip, createZstdCompress } from 'node:zlib';
import { type Bytes, MIB } from '../../base/units.ts';
import { snappyChecksum } from './blocks.ts';

const BATCH_SIZE: Bytes = MIB;
/** Snappy's limit, with which every offset fits in two bytes. */
const BLOCK_SIZE: Bytes = 1 << 16;
/** LZ4 allows no match to begin in the last bytes of a block. */
const TAIL = 12;

/** Divides a block into runs of literal bytes, each followed by a copy of earlier bytes. The last copy has the length 0. */
function findMatches(
  block: Buffer,
  emit: (from: number, to: number, offset: number, length: number) => void,
): void {
  const positions = new Uint16Array(1 << 14);
  const end = block.length - TAIL;
  let from = 0;
  for (let at = 1; at < end; ) {
    const word = block.readInt32LE(at);
    const slot = Math.imul(word, 0x9e3779b1) >>> 18;
    const earlier = positions[slot]!;
    positions[slot] = at;
    if (block.readInt32LE(earlier) !== word) {
      // The steps grow in data that does not compress.
      at += 1 + ((at - from) >> 6);
      continue;
    }
    let length = 4;
    while (at + length < end && block[earlier + length] === block[at + length]) length++;
    emit(from, at, at - earlier, length);
    at += length;
    from = at;
  }
  emit(from, block.length, 0, 0);
}

function snappyFrame(block: Buffer): Buffer {
  const frame = Buffer.allocUnsafe(2 * BLOCK_SIZE);
  let at = 8;
  for (let rest = block.length; rest > 0; rest >>= 7) frame[at++] = rest > 127 ? rest | 128 : rest;
  findMatches(block, (from, to, offset, length) => {
    if (to - from > 60) at = frame.writeUIntLE((61 << 2) | ((to - from - 1) << 8), at, 3);
    else if (to > from) frame[at++] = (to - from - 1) << 2;
    for (let i = from; i < to; i++) frame[at++] = block[i]!;
    for (let rest = length; rest > 0; rest -= 64)
      at = frame.writeUIntLE(2 | ((Math.min(rest, 64) - 1) << 2) | (offset << 8), at, 3);
  });
  const stored = at - 8 >= block.length;
  if (stored) at = 8 + block.copy(frame, 8);
  frame.writeUInt32LE(Number(stored) | ((at - 4) << 8));
  frame.writeUInt32LE(snappyChecksum(block), 4);
  return frame.subarray(0, at);
}

function lz4Frame(block: Buffer): Buffer {
  const frame = Buffer.allocUnsafe(2 * BLOCK_SIZE);
  let at = 4;
  const extend = (length: number): void => {
    for (let rest = length - 15; rest >= 0; rest -= 255) frame[at++] = Math.min(rest, 255);
  };
  findMatches(block, (from, to, offset, length) => {
    frame[at++] = (Math.min(to - from, 15) << 4) | (length && Math.min(length - 4, 15));
    extend(to - from);
    for (let i = from; i < to; i++) frame[at++] = block[i]!;
    if (length > 0) at = frame.writeUInt16LE(offset, at);
    extend(length - 4);
  });
  frame.writeUInt32LE(at - 4);
  return frame.subarray(0, at);
}

const SNAPPY = { header: 'ff060000734e61507059', frame: snappyFrame, trailer: '' };
const FRAMED: Readonly<Record<string, typeof SNAPPY>> = {
  '.snappy': SNAPPY,
  // A superset of Snappy.
  '.s2': SNAPPY,
  // Independent blocks of up to 4 MiB, without checksums.
  '.lz4': { header: '04224d18607073', frame: lz4Frame, trailer: '00000000' },
};

type Documents = AsyncIterable<{ readonly bytes: Buffer }>;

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

/** `suffix` names the compression. Errors surface when the result is read. */
export async function* compressed(documents: Documents, suffix = '.zst'): AsyncGenerator<Buffer> {
  if (suffix === '') return yield* batches(documents);
  const format = FRAMED[suffix];
  if (format === undefined) {
    const compressor = (suffix === '.gz' ? createGzip : createZstdCompress)({ chunkSize: BATCH_SIZE });
    return yield* pipeline(batches(documents), compressor, () => {});
  }
  yield Buffer.from(format.header, 'hex');
  for await (const batch of batches(documents))
    for (let at = 0; at < batch.length; at += BLOCK_SIZE)
      yield format.frame(batch.subarray(at, at + BLOCK_SIZE));
  yield Buffer.from(format.trailer, 'hex');
}
