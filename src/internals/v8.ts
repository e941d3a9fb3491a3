/** Every change of V8's flags at run time. V8 ignores a flag that it does not know, which costs only memory or CPU time. */
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { type Bytes, MIB, type Millis, SECOND } from '../base/units.ts';

/** More than is in use at once, because a buffer that survives two collections moves to the old generation. */
const STEP: Bytes = 6 * MIB;
/** V8 chooses between 10 and 300, and the least for a program that creates few objects. */
const GROWTH_PERCENT = 100;
/** A larger heap has enough room for buffers, and must not double. */
const SMALL_HEAP: Bytes = 256 * MIB;
const RESET_AFTER: Millis = 30 * SECOND;

/** By default, V8 lets the heap grow to four times the live data before it collects. */
const CACHE_GROWTH_PERCENT = 30;

/** Zero lets V8 choose. */
let usualGrowthPercent = 0;
let sinceCollection: Bytes = 0;
let resetTimer: NodeJS.Timeout | undefined;
let collect: NodeJS.GCFunction | undefined = globalThis.gc;

const setHeapGrowth = (percent: number): void => setFlagsFromString(`--heap-growing-percent=${percent}`);

/** For a control plane, whose live data is a large cache. */
export function limitHeapGrowth(): void {
  usualGrowthPercent = CACHE_GROWTH_PERCENT;
  setHeapGrowth(usualGrowthPercent);
}

function resetHeapGrowth(): void {
  resetTimer = undefined;
  setHeapGrowth(usualGrowthPercent);
}

/** Only the agent starts with `--expose-gc`. The flag takes effect in new contexts. */
function exposeCollector(): NodeJS.GCFunction {
  setFlagsFromString('--expose-gc');
  const exposed = runInNewContext('globalThis.gc');
  setFlagsFromString('--no-expose-gc');
  return exposed ?? (() => {});
}

/**
 * Counts buffers that have become garbage, and collects the young generation after each `STEP`. V8 counts buffers against the
 * limit of the old generation, but not when it schedules a collection of the young one. So it would mark the whole heap for every
 * 10 MiB of oplog.
 */
export function discardedBuffers(bytes: Bytes): void {
  sinceCollection += bytes;
  if (sinceCollection < STEP) return;
  sinceCollection = 0;
  if (resetTimer === undefined && getHeapStatistics().used_heap_size < SMALL_HEAP)
    setHeapGrowth(GROWTH_PERCENT);
  resetTimer = resetTimer?.refresh() ?? setTimeout(resetHeapGrowth, RESET_AFTER).unref();
  collect ??= exposeCollector();
  collect({ type: 'minor' });
}
