/** Ends a job before it harms the running member, and when it makes no progress. */
import { type Bytes, formatBytes, formatDuration, type Millis } from '../../base/units.ts';
import type { MemoryFacts } from '../../protocol/facts.ts';
import { JOB_MEMORY, MEMORY_RESERVE, type RecoveryReport } from '../../protocol/recovery.ts';
import { readMemory } from '../host/memory.ts';
import { readSpace } from '../host/space.ts';
import { MemoryShortage, RecoveryFailure } from './context.ts';
import {
  ALLOCATION_RATE,
  GARBAGE_STEP,
  JOB_LIMIT,
  MIN_WATCH_INTERVAL,
  SPACE_RESERVE,
  STALL_LIMIT,
  WATCH_INTERVAL,
} from './limits.ts';

interface Watched {
  readonly report: () => RecoveryReport;
  /** Undefined while the job writes no files. */
  readonly directory: () => string | undefined;
  readonly changed: () => void;
  readonly abort: AbortController;
}

let fewestBuffers: Bytes = 0;

/** V8 lets about 100 MiB of unused buffers pile up before it collects them. */
function collectBuffers(): void {
  const { arrayBuffers } = process.memoryUsage();
  fewestBuffers = Math.min(fewestBuffers, arrayBuffers);
  if (arrayBuffers < fewestBuffers + GARBAGE_STEP) return;
  globalThis.gc?.();
  fewestBuffers = arrayBuffers;
}

function shortageOf({ availableBytes, limitBytes }: MemoryFacts): MemoryShortage {
  const whose =
    limitBytes === undefined ? "the host's memory" : `the memory limit of ${formatBytes(limitBytes)}`;
  return new MemoryShortage(
    `stopped to protect the running mongod, with ${formatBytes(availableBytes)} of ${whose} left`,
  );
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
  let timer: NodeJS.Timeout | undefined;
  // The kernel would kill the largest process, which is the member's mongod, or the whole container.
  const checkMemory = (): void => {
    const facts = readMemory();
    if (facts === null) return;
    if (facts.availableBytes < JOB_MEMORY.small) collectBuffers();
    const spare = facts.availableBytes - MEMORY_RESERVE;
    if (spare < 0) job.abort.abort(shortageOf(facts));
    else {
      const delay = Math.min(Math.max(spare / ALLOCATION_RATE, MIN_WATCH_INTERVAL), WATCH_INTERVAL);
      timer = setTimeout(checkMemory, delay).unref();
    }
  };
  checkMemory();
  return () => {
    clearInterval(interval);
    clearTimeout(timer);
  };
}
