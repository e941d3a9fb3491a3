/** A file that sets disk space aside, so that on a full disk the agent can still start, report and delete a volume. */
import { randomBytes } from 'node:crypto';
import { appendFileSync, statfsSync, statSync, truncateSync } from 'node:fs';
import { join, sep } from 'node:path';
import { isDiskFull } from '../base/error.ts';
import { type Bytes, KIB, MIB } from '../base/units.ts';

const SIZE: Bytes = 2 * MIB;
/** Released in parts, because the process that filled the disk takes any excess. */
const PART: Bytes = 32 * KIB;
const FILE = 'reserved-space';
const dataDirs = new Set<string>();

const sizeOf = (file: string): Bytes => statSync(file, { throwIfNoEntry: false })?.size ?? 0;

/** Creates or refills the reserve of a data directory, if its disk has room. */
export function keepReserve(dataDir: string): void {
  dataDirs.add(dataDir);
  try {
    const file = join(dataDir, FILE);
    const missing = SIZE - sizeOf(file);
    const { bavail, bsize } = statfsSync(dataDir);
    // Random, because a compressing file system allocates nothing for zeros.
    if (missing > 0 && bavail * bsize > 2 * SIZE) appendFileSync(file, randomBytes(missing), { mode: 0o600 });
  } catch {
    // The next housekeeping tries again.
  }
}

/** Repeats a write below a data directory with space from its reserve while the disk is full. */
export function withReserve(path: string, write: () => void): void {
  for (;;) {
    try {
      write();
      return;
    } catch (failure) {
      const dataDir = [...dataDirs].find((directory) => path.startsWith(directory + sep));
      if (dataDir === undefined || !isDiskFull(failure)) throw failure;
      const file = join(dataDir, FILE);
      if (sizeOf(file) === 0) throw failure;
      truncateSync(file, Math.max(0, sizeOf(file) - PART));
    }
  }
}
