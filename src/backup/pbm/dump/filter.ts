/** Removes documents from a dump, and keeps PBM's compression format. */
import { snappyChecksum } from '../../storage/blocks.ts';
import { type Block, compressed, type Documents, documentsOf } from '../../storage/documents.ts';
import type { StorageFiles } from '../../storage/files.ts';

function words(...values: readonly number[]): Buffer {
  const bytes = Buffer.alloc(4 * values.length);
  for (const [i, value] of values.entries()) bytes.writeUInt32LE(value, 4 * i);
  return bytes;
}

interface Framing {
  /** The header and the trailer, in hex. */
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
    for (let rest = document.length; rest > 0;) {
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
