/** Ends a job before it harms the running member, and when it makes no progress. */
import { formatBytes } from '../../base/units.ts';
import { MEMORY_RESERVE, PROOF_RESERVE, type RecoveryReport } from '../../protocol/recovery.ts';
import { watchMemory } from '../../system/memoryBudget.ts';
import { whileProgressing } from '../../system/progress.ts';
import { readSpace } from '../core/host/space.ts';
import { MemoryShortage, type RecoveryContext, RecoveryFailure } from './context.ts';
import { ABORT_GRACE, SPACE_RESERVE, STALL_LIMIT, WATCH_INTERVAL } from './limits.ts';

interface Watched {
  readonly report: () => RecoveryReport;
  /** Undefined while the job writes no files. */
  readonly directory: () => string | undefined;
  readonly changed: () => void;
  readonly abort: AbortController;
}

/** Returns the function that stops watching. */
export function watchJob(job: Watched): () => void {
  let reported = job.report();
  const reserve =
    reported.kind === 'proof' ? PROOF_RESERVE : { memory: MEMORY_RESERVE, space: SPACE_RESERVE };
  const interval = setInterval(() => {
    if (job.report() !== reported) job.changed();
    reported = job.report();
    const directory = job.directory();
    const free = directory === undefined ? undefined : readSpace(directory)?.freeBytes;
    if (free !== undefined && free < reserve.space)
      job.abort.abort(
        new RecoveryFailure('member', `less than ${formatBytes(reserve.space)} of disk space is left`),
      );
  }, WATCH_INTERVAL).unref();
  const stopMemoryWatch = watchMemory(
    (reason) => job.abort.abort(new MemoryShortage(reason)),
    reserve.memory,
  );
  return () => {
    clearInterval(interval);
    stopMemoryWatch();
  };
}

export function untilStalled<T>(
  context: RecoveryContext,
  report: () => RecoveryReport,
  work: (context: RecoveryContext) => Promise<T>,
): Promise<T> {
  const measure = async (): Promise<string> => {
    const values = await Promise.all([...context.measures].map((each) => each()));
    return [report().stage, report().doneBytes, ...values].join();
  };
  const cause = (): string => report().message;
  return whileProgressing(
    { what: 'the job', limit: STALL_LIMIT, measure, cause, signal: context.signal, grace: ABORT_GRACE },
    ({ signal }) => work({ ...context, signal }),
  );
}
