/** The disk space that a job needs. It is claimed before the first file is written. */
import { statSync } from 'node:fs';
import { type Bytes, formatBytes } from '../../base/units.ts';
import { readSpace } from '../core/host/space.ts';
import { RecoveryFailure } from './context.ts';
import { SPACE_RESERVE, WORKING_SPACE } from './limits.ts';

export class SpaceShortage extends RecoveryFailure {
  readonly replayBytes: Bytes;

  constructor(needed: Bytes, replayBytes: Bytes, free: Bytes) {
    const share = replayBytes > 0 ? `, of which about ${formatBytes(replayBytes)} to replay the oplog` : '';
    super(
      'member',
      `the restored files need ${formatBytes(needed)} of disk space${share}, and ${formatBytes(free)} is free; free or add disk space${share && ', or use a snapshot closer to the target time'}`,
    );
    this.replayBytes = replayBytes;
  }
}

/** For each running job of this agent, the space that its disk has left once it and the earlier jobs have written all. */
const claims = new Set<{ readonly device: number; readonly left: Bytes }>();

/** Runs `work` if the disk has room for it beside the jobs of other members. */
export async function withSpace<T>(
  directory: string,
  { filesBytes, replayBytes }: { readonly filesBytes: Bytes; readonly replayBytes: Bytes },
  work: () => Promise<T>,
): Promise<T> {
  const device = statSync(directory).dev;
  const needed = filesBytes + replayBytes + WORKING_SPACE;
  const free = Math.min(
    readSpace(directory)?.freeBytes ?? Number.POSITIVE_INFINITY,
    ...[...claims].flatMap((other) => (other.device === device ? other.left : [])),
  );
  if (free < needed + SPACE_RESERVE) throw new SpaceShortage(needed + SPACE_RESERVE, replayBytes, free);
  const claim = { device, left: free - needed };
  claims.add(claim);
  return work().finally(() => claims.delete(claim));
}
