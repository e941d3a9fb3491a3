/** Compares the documents of two collections without holding them, and in any order. */

import { crc32 } from 'node:zlib';
import type { Db, Document } from 'mongodb';
import type { Bytes } from '../base/units.ts';
import { LOCAL } from '../driver/command.ts';
import type { Stored } from './collectionKind.ts';
import { rawBatches } from './cursor.ts';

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

export function removeDocument(checksum: Checksum, document: Uint8Array): void {
  checksum.documents--;
  checksum.bytes -= document.length;
  checksum.sum = (checksum.sum + 2 ** 48 - crc32(document)) % 2 ** 48;
}

/** `query` has further fields of `find`. */
export async function readChecksum(
  { db, name, access }: Stored & { readonly db: Db },
  advance: () => void,
  query: Document = {},
): Promise<Checksum> {
  const checksum = emptyChecksum();
  for await (const batch of rawBatches(db, { find: name, ...LOCAL, ...access, ...query })) {
    for (const document of batch) addDocument(checksum, document);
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
