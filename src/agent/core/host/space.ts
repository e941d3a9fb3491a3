/** Disk space, told only when it changed by a step worth telling. */

import { statfsSync } from 'node:fs';
import { lstat } from 'node:fs/promises';
import { join } from 'node:path';
import { attempt } from '../../../base/attempt.ts';
import type { Bytes } from '../../../base/units.ts';
import type { OutsidePart } from '../../../protocol/dataDirectory.ts';
import { SPACE_STEP } from '../limits.ts';
import { dataTree } from './dataTree.ts';

export interface Space {
  readonly totalBytes: Bytes;
  readonly freeBytes: Bytes;
}

/** Space of the disk below a path; null when it cannot be read. */
export function readSpace(path: string): Space | null {
  const stats = attempt(() => statfsSync(path), null);
  return stats && { totalBytes: stats.blocks * stats.bsize, freeBytes: stats.bavail * stats.bsize };
}

/** The space to tell: what was told before, unless it moved by a step since. A busy disk is no stream of reports. */
export function steadySpace(told: Space | null, now: Space | null): Space | null {
  if (!told || !now || told.totalBytes !== now.totalBytes) return now;
  const step = now.totalBytes * SPACE_STEP;
  return Math.abs(told.freeBytes - now.freeBytes) < step ? told : now;
}

export interface DataUsage {
  readonly bytes: Bytes;
  /** The share of `bytes` that is behind the `parts`. */
  readonly outsideBytes: Bytes;
  /** The links and mount points that lead to the database's files. */
  readonly parts: readonly OutsidePart[];
}

/** The space that a data directory takes on all disks. Files that go away meanwhile, or cannot be read, count for nothing. */
export async function dataUsage(path: string, scope?: 'own'): Promise<DataUsage> {
  const usage = { bytes: 0, outsideBytes: 0, parts: [] as OutsidePart[] };
  const count = async (): Promise<void> => {
    for await (const { name, type, part, isOutside } of dataTree(path, scope)) {
      const bytes = type === 'file' ? await fileBytes(join(path, name)) : 0;
      usage.bytes += bytes;
      if (isOutside) usage.outsideBytes += bytes;
      if (part && type !== 'other') usage.parts.push(part);
    }
  };
  await count().catch(() => {});
  return usage;
}

/** The space that a folder takes on its own disk. */
export const usedBytes = async (path: string): Promise<Bytes> => (await dataUsage(path, 'own')).bytes;

export async function fileBytes(path: string): Promise<Bytes> {
  const found = await lstat(path).catch(() => null);
  return found?.isFile() ? found.blocks * BLOCK : 0;
}
/** What `st_blocks` counts in, whatever the disk's own blocks are. */
const BLOCK: Bytes = 512;
