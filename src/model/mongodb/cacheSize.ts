import { type Bytes, GIB } from '../../base/units.ts';

/** The environment variable in which a pod's agent receives the memory of its container, in bytes. */
export const MEMORY_VARIABLE = 'BELAY_MEMORY_BYTES';

/** The WiredTiger cache size. Without a memory limit it is the minimum, so that many members fit on one host. */
export function cacheGb({ memoryBytes }: { readonly memoryBytes: Bytes | null }): number {
  if (memoryBytes === null) return 0.25;
  const half = Math.floor(0.5 * (memoryBytes / GIB - 0.5) * 100) / 100;
  // mongod refuses a size outside this range.
  return Math.min(10_000, Math.max(0.25, half));
}
