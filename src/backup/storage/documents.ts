/** Stored files of BSON documents. They can be read with S2, Snappy, LZ4, gzip or zstd, and written with the last two. */
import { pipeline } from 'node:stream';
import { createGunzip, createGzip, createZstdCompress, createZstdDecompress } from 'node:zlib';
import { type Bytes, MIB, MINUTE, type Millis } from '../../base/units.ts';
import { bounded, systemClock } from '../../system/clock.ts';
import { decodeLz4, decodeS2, MAX_BLOCK, snappyChecksum } from './blocks.ts';
import type { StorageFiles } from './files.ts';

const MAX_DOCUMENT = 17 * MIB;
const READ_TIMEOUT: Millis = 2 * MINUTE;
const LZ4_MAGIC = 0x184d2204;

/** Unlike an error of the storage, a retry does not help. */
export class DamagedFile extends Error {
  readonly key: string;

  constructor(key: string) {
    super(`${key} is missing or damaged`);
    this.key = key;
  }
}

export class MissingFile extends DamagedFile {}

/** The file exists, but its contents are wrong. */
export const isAlteredFile = (error: unknown): boolean =>
  error instanceof DamagedFile && !(error instanceof MissingFile);

export class Reader {
  readonly #source: AsyncIterator<Buffer>;
  #buffer: Buffer = Buffer.alloc(0);

  constructor(source: AsyncIterable<Buffer>) {
    this.#source = source[Symbol.asyncIterator]();
  }

  /** The unread bytes: at least `length` of them, unless the source has ended. */
  async peek(length: number): Promise<Buffer> {
    const parts = [this.#buffer];
    for (let size = this.#buffer.length; size < length;) {
      const { done, value } = await bounded(systemClock, this.#source.next(), READ_TIMEOUT);
      if (done) break;
      parts.push(value);
      size += value.length;
    }
    if (parts.length > 1) this.#buffer = Buffer.concat(parts);
    return this.#buffer;
  }

  async take(length: number): Promise<Buffer> {
    const buffer = await this.peek(length);
    if (buffer.length < length) throw new RangeError('truncated');
    this.#buffer = buffer.subarray(length);
    return buffer.subarray(0, length);
  }
}

/** A part of an S2, Snappy or LZ4 file that can be decoded by itself. */
export interface Block {
  readonly data: Buffer;
  /** The block's header and its compressed data. */
  readonly stored: readonly Buffer[];
}
type OnBlock = (block: Block) => void;

async function* s2Frames(reader: Reader, onBlock?: OnBlock): AsyncGenerator<Buffer> {
  while ((await reader.peek(1)).length > 0) {
    const header = await reader.take(4);
    const type = header.readUInt8();
    const frame = await reader.take(header.readUIntLE(1, 3));
    if (type >= 0x80) continue;
    const data = type === 0 ? decodeS2(frame.subarray(4)) : frame.subarray(4);
    if (type > 1 || snappyChecksum(data) !== frame.readUInt32LE()) throw new RangeError('wrong checksum');
    onBlock?.({ data, stored: [header, frame] });
    yield data;
  }
}

async function* lz4Frames(reader: Reader, onBlock?: OnBlock): AsyncGenerator<Buffer> {
  const header = await reader.take(6);
  if (header.readUInt32LE() !== LZ4_MAGIC) throw new RangeError('not LZ4');
  const [blockChecksums, contentSize, contentChecksum] = [16, 8, 4].map((flag) => header.readUInt8(4) & flag);
  await reader.take(contentSize ? 9 : 1);
  for (;;) {
    const prefix = await reader.take(4);
    const word = prefix.readUInt32LE();
    const size = word & 0x7fffffff;
    if (word === 0) break;
    if (size > MAX_BLOCK) throw new RangeError('block too large');
    const block = await reader.take(size);
    if (blockChecksums) await reader.take(4);
    const data = word === size ? decodeLz4(block) : block;
    onBlock?.({ data, stored: [prefix, block] });
    yield data;
  }
  if (contentChecksum) await reader.take(4);
}

function decompressed(
  source: AsyncIterable<Buffer>,
  suffix: string,
  onBlock?: OnBlock,
): AsyncIterable<Buffer> {
  if (suffix === '.s2' || suffix === '.snappy') return s2Frames(new Reader(source), onBlock);
  if (suffix === '.lz4') return lz4Frames(new Reader(source), onBlock);
  if (suffix !== '.gz' && suffix !== '.zst') return source;
  // Errors surface when the result is read.
  return pipeline(
    source,
    (suffix === '.gz' ? createGunzip : createZstdDecompress)({ chunkSize: MIB }),
    () => {},
  );
}

/** Node and zlib report a lack of memory with the same classes of error. */
export const showsDamage = (error: NodeJS.ErrnoException): boolean =>
  /^(RangeError|\w+ Z(STD)?_)/.test(`${error.name} ${error.code}`) &&
  !/allocat|Z_MEM_ERROR/i.test(`${error.code} ${error.message}`);

/** `suffix` names the compression. Throws DamagedFile. */
export async function* documentsOf(
  files: StorageFiles,
  key: string,
  suffix: string,
  onBlock?: OnBlock,
): AsyncGenerator<Buffer> {
  const stream = await bounded(systemClock, files.stream(key), READ_TIMEOUT);
  if (stream === null) throw new MissingFile(key);
  const reader = new Reader(decompressed(stream, suffix, onBlock));
  try {
    for (let next = await reader.peek(4); next.length > 0; next = await reader.peek(4)) {
      const size = next.readInt32LE();
      const document = size >= 5 && size <= MAX_DOCUMENT ? await reader.take(size) : null;
      if (document?.at(-1) !== 0) throw new RangeError('not BSON');
      yield document;
    }
  } catch (error) {
    throw showsDamage(error as Error) ? new DamagedFile(key) : error;
  } finally {
    stream.destroy();
  }
}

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
