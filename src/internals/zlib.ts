/** The private fields of Node's zlib engines. If Node renames them, the output is only freed later. */
import { promisify } from 'node:util';
import { zstdDecompress } from 'node:zlib';
import type { Bytes } from '../base/units.ts';

/** The fields through which an engine refers to its output. */
export const OUTPUT_FIELDS = { _outBuffer: null, buffers: null, cb: () => {} };

/** Only a collection of the whole heap frees a closed engine, which must not keep its output alive until then. */
export async function zstdDecompressAndRelease(frame: Buffer, chunkSize: Bytes): Promise<Buffer> {
  const result: unknown = await promisify(zstdDecompress)(frame, { chunkSize, info: true });
  const { buffer, engine } = result as { readonly buffer: Buffer; readonly engine: object };
  Object.assign(engine, OUTPUT_FIELDS);
  return buffer;
}
