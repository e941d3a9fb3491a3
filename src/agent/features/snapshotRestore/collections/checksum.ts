/** Compares the documents of two collections without holding them, and in any order. */

import { crc32 } from 'node:zlib';
import type { Db, Document } from 'mongodb';
import type { Bytes } from '../../../../base/units.ts';
import type { Stored } from '../../../../collections/collectionKind.ts';
import { RAW_BATCHES } from '../../../../driver/command.ts';
import { BATCH_BYTES } from '../../../jobs/limits.ts';

export interface Checksum {
  documents: number;
  bytes: Bytes;
  /** The sum of the documents' CRC-32 values, modulo 2^48. */
  sum: number;
}

export const emptyChecksum = (): Checksum => ({ documents: 0, bytes: 0, sum: 0 });

export function addDocument(checksum: Checksum, document: Uint8Array): void {
  checksum.documents++;
  checksum.bytes += document.length;
  checksum.sum = (checksum.sum + crc32(document)) % 2 ** 48;
}

/** Keeps a cursor's batches near `BATCH_BYTES`. By default, they have 16 MiB. */
export function batchSizeFor(size: Bytes, count: number): number {
  const fitting = Math.ceil((BATCH_BYTES * count) / size);
  // The statistics are estimates, which can be missing or negative.
  return fitting > 0 ? Math.min(fitting, RAW_BATCHES.batchSize) : RAW_BATCHES.batchSize;
}

/** `expected` gives the size of the batches. */
export async function readChecksum(
  { db, name, access }: Stored & { readonly db: Db },
  expected: Checksum,
  advance: () => void,
  options: Document = {},
): Promise<Checksum> {
  const checksum = emptyChecksum();
  const batchSize = batchSizeFor(expected.bytes, expected.documents);
  const cursor = db
    .collection(name)
    .find<Uint8Array>({}, { raw: true, batchSize, readConcern: { level: 'local' }, ...access, ...options });
  for await (const document of cursor) {
    addDocument(checksum, document);
    advance();
  }
  return checksum;
}

export function describeDifference(expected: Checksum, found: Checksum): string | null {
  if (found.documents !== expected.documents)
    return `it has ${found.documents} of ${expected.documents} documents`;
  return found.bytes === expected.bytes && found.sum === expected.sum
    ? null
    : 'its documents have other contents';
}
