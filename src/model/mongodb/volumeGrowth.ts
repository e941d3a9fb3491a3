/** When and how far Belay expands a volume under `spec.storage.maxSize`. */
import { type Bytes, GIB } from '../../base/units.ts';

/** Some clouds allow one expansion in six hours, so it comes early and is large. */
const GROW_BELOW_FREE = 0.2;
const GROWTH = 1.5;
/** A file system is somewhat smaller than its volume. A much smaller one has yet to follow the last expansion. */
const LEAST_FILE_SYSTEM = 0.8;

/** The size of a file system that is nearly full; otherwise undefined. */
export const nearlyFullBytes = (
  space: { readonly totalBytes: Bytes; readonly freeBytes: Bytes } | null | undefined,
): Bytes | undefined =>
  space && space.freeBytes < space.totalBytes * GROW_BELOW_FREE ? space.totalBytes : undefined;

/** The size for all volumes of a replica set, which hold the same data. Each has its size, and the result of `nearlyFullBytes`. */
export function grownSize(
  volumes: readonly { readonly bytes: Bytes; readonly nearlyFullBytes: Bytes | undefined }[],
  maxBytes: Bytes,
): Bytes {
  const wanted = volumes.map(({ bytes, nearlyFullBytes = 0 }) =>
    nearlyFullBytes >= bytes * LEAST_FILE_SYSTEM ? Math.ceil((bytes * GROWTH) / GIB) * GIB : bytes,
  );
  return Math.min(maxBytes, Math.max(0, ...wanted));
}
