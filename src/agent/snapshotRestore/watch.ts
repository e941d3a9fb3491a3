/** Ends a job before it harms the running member, and when it makes no progress. */
import { formatBytes, formatDuration, type Millis } from '../../base/units.ts';
import type { RecoveryReport } from '../../protocol/recovery.ts';
import { watchMemory } from '../host/memoryBudget.ts';
import { readSpace } from '../host/space.ts';
import { MemoryShortage, RecoveryFailure } from './context.ts';
import { JOB_LIMIT, SPACE_RESERVE, STALL_LIMIT, WATCH_INTERVAL } from './limits.ts';

interface Watched {
  readonly report: () => RecoveryReport;
  /** Undefined while the job writes no files. */
  readonly directory: () => string | undefined;
  readonly changed: () => void;
  readonly abort: AbortController;
}

/** Returns the function that stops watching. */
export function watchJob(job: Watched): () => void {
  const began = performance.now();
  let reported = job.report();
  let progressAt = began;
  const problem = (now: Millis): RecoveryFailure | null => {
    const directory = job.directory();
    const free = directory === undefined ? undefined : readSpace(directory)?.freeBytes;
    if ((free ?? SPACE_RESERVE) < SPACE_RESERVE)
      return new RecoveryFailure('member', `less than ${formatBytes(SPACE_RESERVE)} of disk space is left`);
    if (now - began > JOB_LIMIT)
      return new RecoveryFailure('member', `it did not finish within ${formatDuration(JOB_LIMIT)}`);
    return reported.totalBytes > 0 && now - progressAt > STALL_LIMIT
      ? new RecoveryFailure(
          'transient',
          `${reported.message}: no progress for ${formatDuration(STALL_LIMIT)}`,
        )
      : null;
  };
  const interval = setInterval(() => {
    const [now, before] = [performance.now(), reported];
    reported = job.report();
    if (reported.stage !== before.stage || reported.doneBytes !== before.doneBytes) progressAt = now;
    if (reported !== before) job.changed();
    const failure = problem(now);
    if (failure !== null) job.abort.abort(failure);
  }, WATCH_INTERVAL).unref();
  const stopMemoryWatch = watchMemory((reason) => job.abort.abort(new MemoryShortage(reason)));
  return () => {
    clearInterval(interval);
    stopMemoryWatch();
  };
}
