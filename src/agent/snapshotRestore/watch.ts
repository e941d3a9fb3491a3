/** Ends a job before it harms the running member, and announces its progress. */
import { formatBytes } from '../../base/units.ts';
import type { RecoveryReport } from '../../protocol/recovery.ts';
import { watchMemory } from '../../system/memoryBudget.ts';
import { readSpace } from '../host/space.ts';
import { MemoryShortage, RecoveryFailure } from './context.ts';
import { SPACE_RESERVE, WATCH_INTERVAL } from './limits.ts';

interface Watched {
  readonly report: () => RecoveryReport;
  /** Undefined while the job writes no files. */
  readonly directory: () => string | undefined;
  readonly changed: () => void;
  readonly abort: AbortController;
}

const watched = new Set<Watched>();

/** Of all members of this agent. */
export const runningJobs = (): number => watched.size;

/** Returns the function that stops watching. */
export function watchJob(job: Watched): () => void {
  watched.add(job);
  let reported = job.report();
  const interval = setInterval(() => {
    if (job.report() !== reported) job.changed();
    reported = job.report();
    const directory = job.directory();
    const free = directory === undefined ? undefined : readSpace(directory)?.freeBytes;
    if ((free ?? SPACE_RESERVE) < SPACE_RESERVE)
      job.abort.abort(
        new RecoveryFailure('member', `less than ${formatBytes(SPACE_RESERVE)} of disk space is left`),
      );
  }, WATCH_INTERVAL).unref();
  const stopMemoryWatch = watchMemory((reason) => job.abort.abort(new MemoryShortage(reason)));
  return () => {
    watched.delete(job);
    clearInterval(interval);
    stopMemoryWatch();
  };
}
