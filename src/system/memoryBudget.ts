/** How much memory a job beside the running members may use, and the watch that ends it before the kernel kills a process. */
import { availableParallelism } from 'node:os';
import { type Bytes, formatBytes, GIB, MIB, type Millis, SECOND } from '../base/units.ts';
import type { MemoryFacts } from '../protocol/facts.ts';
import { JOB_MEMORY, MEMORY_RESERVE } from '../protocol/recovery.ts';
import { readMemory } from './memory.ts';

/** Memory is checked again before a process could use it up at this rate, in bytes per millisecond. */
const ALLOCATION_RATE: number = GIB / SECOND;
const MIN_INTERVAL: Millis = 20;
const MAX_INTERVAL: Millis = SECOND;
const GARBAGE_STEP: Bytes = 16 * MIB;
const MIN_BUDGET: Bytes = 96 * MIB;

/** Half of the available memory, divided among `jobs`. The rest is for the members' growth and the page cache. */
export const memoryBudget = (jobs = 1, facts: MemoryFacts | null = readMemory()): Bytes =>
  Math.max(MIN_BUDGET, Math.floor((facts?.availableBytes ?? JOB_MEMORY.normal) / 2 / jobs));

/** With such a budget, a job uses its smallest buffers. */
export const isSmall = (budget: Bytes): boolean => budget < JOB_MEMORY.normal / 2;

/** How many workers of `each` bytes fit into the budget and the CPU limit; at least one. */
export const workersWithin = (budget: Bytes, each: Bytes, cpus: number = availableParallelism()): number =>
  Math.max(1, Math.min(cpus, Math.floor(budget / each)));

/** A Go program otherwise uses all CPUs of the node, and lets its heap grow to twice its live data. */
export const goLimits = (budget: Bytes, threads: number): Readonly<Record<string, string>> => ({
  GOMEMLIMIT: `${Math.floor(budget / MIB)}MiB`,
  GOMAXPROCS: String(threads),
});

let fewestBuffers: Bytes = 0;

/** V8 lets about 100 MiB of unused buffers pile up before it collects them. */
function collectBuffers(): void {
  const { arrayBuffers } = process.memoryUsage();
  fewestBuffers = Math.min(fewestBuffers, arrayBuffers);
  if (arrayBuffers < fewestBuffers + GARBAGE_STEP) return;
  globalThis.gc?.();
  fewestBuffers = arrayBuffers;
}

function describeShortage({ availableBytes, limitBytes }: MemoryFacts): string {
  const whose =
    limitBytes === undefined ? "the host's memory" : `the memory limit of ${formatBytes(limitBytes)}`;
  return `stopped to protect the running mongod, with ${formatBytes(availableBytes)} of ${whose} left`;
}

/**
 * Calls `stopJob` once, possibly before it returns, when memory is nearly used up. The kernel would kill the largest process,
 * which is the member's mongod, or the whole container. Returns the function that stops watching.
 */
export function watchMemory(stopJob: (reason: string) => void, reserve: Bytes = MEMORY_RESERVE): () => void {
  let timer: NodeJS.Timeout | undefined;
  const check = (): void => {
    const facts = readMemory();
    if (facts === null) return;
    if (facts.availableBytes < JOB_MEMORY.small) collectBuffers();
    const spare = facts.availableBytes - reserve;
    const delay = Math.min(Math.max(spare / ALLOCATION_RATE, MIN_INTERVAL), MAX_INTERVAL);
    if (spare < 0) stopJob(describeShortage(facts));
    else timer = setTimeout(check, delay).unref();
  };
  check();
  return () => clearTimeout(timer);
}
