/** Writes files in PBM's compression formats. */
import { pipeline } from 'node:stream';
import { createGzip, createZstdCompress } from 'node:zlib';
import { type Bytes, MIB } from '../../base/units.ts';
import { snappyChecksum } from './blocks.ts';
import { type Block, documentsOf } from './documents.ts';
import type { StorageFiles } from './files.ts';

const BATCH_SIZE: Bytes = MIB;

function words(...values: readonly number[]): Buffer {
  const bytes = Buffer.alloc(4 * values.length);
  for (const [i, value] of values.entries()) bytes.writeUInt32LE(value, 4 * i);
  return bytes;
}

interface Framing {
  /** Both in hex. */
  readonly header: string;
  readonly trailer: string;
  /** The header of an uncompressed block. */
  readonly prefix: (data: Buffer) => Buffer;
}

const snappyPrefix = (data: Buffer): Buffer => words(1 | ((data.length + 4) << 8), snappyChecksum(data));
const FRAMINGS: Readonly<Record<string, Framing>> = {
  '.snappy': { header: 'ff060000734e61507059', trailer: '', prefix: snappyPrefix },
  '.s2': { header: 'ff06000053327354774f', trailer: '', prefix: snappyPrefix },
  // Independent blocks of up to 4 MiB, without checksums.
  '.lz4': { header: '04224d18607073', trailer: '00000000', prefix: (data) => words(2 ** 31 + data.length) },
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

/** `suffix` is `.zst`, `.gz` or empty. Errors surface when the result is read. */
export async function* compressed(documents: Documents, suffix = '.zst'): AsyncGenerator<Buffer> {
  if (suffix === '') return yield* batches(documents);
  const compressor = (suffix === '.gz' ? createGzip : createZstdCompress)({ chunkSize: BATCH_SIZE });
  yield* pipeline(batches(documents), compressor, () => {});
}

/**
 * A file in its own format, with only the documents that `keep` accepts. Node has no encoder for the framed formats, so their
 * blocks are copied, and one that loses a document is stored uncompressed.
 */
export async function* filtered(
  files: StorageFiles,
  key: string,
  suffix: string,
  keep: (document: Buffer) => boolean,
): AsyncGenerator<Buffer> {
  const blocks: Block[] = [];
  const documents = documentsOf(files, key, suffix, (block) => blocks.push(block));
  async function* keptDocuments(): Documents {
    for await (const bytes of documents) if (keep(bytes)) yield { bytes };
  }
  const framing = FRAMINGS[suffix];
  if (framing === undefined) return yield* compressed(keptDocuments(), suffix);
  yield Buffer.from(framing.header, 'hex');
  const parts: Buffer[] = [];
  let offset = 0;
  for await (const document of documents) {
    const kept = keep(document);
    for (let rest = document.length; rest > 0; ) {
      const { data, stored } = blocks[0]!;
      const part = data.subarray(offset, offset + rest);
      if (kept) parts.push(part);
      offset += part.length;
      rest -= part.length;
      if (offset < data.length) break;
      const left = Buffer.concat(parts.splice(0));
      if (left.length > 0)
        yield Buffer.concat(left.length === data.length ? stored : [framing.prefix(left), left]);
      blocks.shift();
      offset = 0;
    }
  }
  yield Buffer.from(framing.trailer, 'hex');
}
