/** `fsync` writes all changed pages of the cache, which takes longer the larger the cache is. */
import type { Millis } from '../../../../base/units.ts';
import { systemClock } from '../../../../system/clock.ts';
import { type ProcessUsage, usageOf } from '../../../../system/procfs.ts';
import { processActivity, whileProgressing } from '../../../../system/progress.ts';

/** The driver's value of `timeoutMS` for no limit. */
export const NO_TIMEOUT: Millis = 0;

/** Queries keep a member busy even if its checkpoint hangs, so only writes count. */
function writesOf(pid: number): ProcessUsage | null {
  const usage = usageOf(pid);
  return usage && { cpuMillis: 0, ioBytes: usage.writtenBytes };
}

export const whileWriting = <T>(
  pid: number | null,
  what: string,
  limit: Millis,
  work: () => Promise<T>,
): Promise<T> =>
  whileProgressing(
    { what, limit, ...(pid !== null && { measure: processActivity(pid, systemClock, writesOf) }) },
    work,
  );
