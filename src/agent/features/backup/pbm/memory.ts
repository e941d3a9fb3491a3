/** Sizes PBM's parallelism and buffers by the member's memory. Its defaults follow the CPUs of the node. */

import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { availableParallelism, totalmem } from 'node:os';
import { type Bytes, MIB } from '../../../../base/units.ts';
import { goLimits, workersWithin } from '../../../../system/memoryBudget.ts';
import { readKernelFile } from '../../../../system/procfs.ts';

const TASKSET = '/usr/bin/taskset';
/** mongod's cache gets up to half of the memory, and mongod needs more besides. */
const SHARE = 0.25;
const MIN_BUDGET: Bytes = 192 * MIB;
const PER_THREAD: Bytes = 64 * MIB;
/** For each collection, an upload to S3 holds a part of at least 10 MiB for every second CPU. */
const MAX_THREADS = 16;
const PER_DUMPED_COLLECTION: Bytes = 256 * MIB;
/** Its read buffers, and a few insertion workers. */
const PER_RESTORED_COLLECTION: Bytes = 768 * MIB;
/** A batch has up to 48 MB, of which the driver makes copies. */
const PER_INSERTION_WORKER: Bytes = 192 * MIB;
const PBM_DEFAULTS = { insertionWorkers: 10, batchSize: 500 };

export const MORE_MEMORY = 'raise spec.resources.memory, or podSpec.memory on Kubernetes';

export const anonymousBytes = (pid: number): Bytes =>
  1024 * Number(/^RssAnon:\s*(\d+)/m.exec(readKernelFile(`/proc/${pid}/status`) ?? '')?.[1] ?? 0);

/** Without a limit of the member, that of the container or the host's memory applies. */
export const pbmBudget = (limit: Bytes | null | undefined): Bytes =>
  Math.max(MIN_BUDGET, SHARE * (limit ?? Math.min(process.constrainedMemory() || totalmem(), totalmem())));

export const threadsWithin = (budget: Bytes): number =>
  Math.min(MAX_THREADS, workersWithin(budget, PER_THREAD));

export const agentEnvironment = (budget: Bytes): Readonly<Record<string, string>> => ({
  ...goLimits(budget, threadsWithin(budget)),
  PBM_DUMP_PARALLEL_COLLECTIONS: String(
    workersWithin(budget, PER_DUMPED_COLLECTION, threadsWithin(budget) >> 1),
  ),
});

/** The `restore` section of PBM's configuration. */
export function restoreOptions(
  budget: Bytes,
  cpus: number = availableParallelism(),
): Readonly<Record<string, number>> {
  const collections = workersWithin(budget, PER_RESTORED_COLLECTION, cpus >> 1);
  return {
    numParallelCollections: collections,
    numInsertionWorkers: workersWithin(
      budget / collections,
      PER_INSERTION_WORKER,
      PBM_DEFAULTS.insertionWorkers,
    ),
    batchSize: workersWithin(budget, 2 * MIB, PBM_DEFAULTS.batchSize),
    maxDownloadBufferMb: Math.floor(budget / 2 / MIB),
  };
}

/** Such as `0-3,8`; empty if it is unknown or cannot be changed. */
const allowedCpus = (): string =>
  (existsSync(TASKSET) &&
    /^Cpus_allowed_list:\s*(\S+)/m.exec(readKernelFile('/proc/self/status') ?? '')?.[1]) ||
  '';

/**
 * A prefix for a command. PBM has no option for the buffers of its uploads and compressors. They follow the number of CPUs on
 * which the process may run when it starts.
 */
export function onFewCpus(count: number, allowed: string = allowedCpus()): readonly string[] {
  const cpus = allowed.split(',').flatMap((range) => {
    const [first = 0, last = first] = range.split('-').map(Number);
    return Array.from({ length: last - first + 1 }, (_, index) => first + index);
  });
  return cpus.length > count ? [TASKSET, '-c', cpus.slice(0, count).join()] : [];
}

/** Undoes `onFewCpus` for a running process, which otherwise shares those CPUs with all other pbm-agents. */
export function allowAllCpus(pid: number): void {
  const allowed = allowedCpus();
  if (allowed !== '') execFile(TASKSET, ['-apc', allowed, String(pid)], () => {});
}
