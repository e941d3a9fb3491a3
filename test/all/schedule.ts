/** Decides which slow test file starts next. */
import { type Cost, costOf } from './costs.ts';
import type { TestFile } from './files.ts';

export interface Machine {
  readonly cores: number;
  readonly memoryMiB: number;
  /** The cores that were unused in the last few seconds. */
  readonly spareCores: number;
}

type Files = readonly TestFile[];

/** A sharded cluster or an installation on Kubernetes needs a whole core. Its recorded load is lower if it was measured on a busy machine. */
const LARGE_LOAD = 1;
/** The rest is for the page cache and the Kubernetes cluster. */
const MEMORY_SHARE = 0.7;
/** The recorded loads may be too low, so a busy machine gets no further file. */
const LEAST_SPARE_CORES = 0.3;

const usesCluster = ({ suite }: TestFile): boolean => suite === 'kubernetes';
const isLarge = (file: TestFile): boolean => usesCluster(file) || file.tags.includes('sharding');
const isExclusive = ({ tags }: TestFile): boolean => tags.includes('exclusive');

/** The Kubernetes files come first, because their cluster uses CPU time until the last has ended. Then the longest. */
export const startOrder = (files: Files, cost: (file: TestFile) => Cost = costOf): Files =>
  files.toSorted(
    (a, b) => Number(usesCluster(b)) - Number(usesCluster(a)) || cost(b).seconds - cost(a).seconds,
  );

/** Returns the first of the waiting files that fits beside the running ones. Any file fits an empty machine. */
export function nextFile(
  waiting: Files,
  running: Files,
  machine: Machine,
  cost: (file: TestFile) => Cost = costOf,
): TestFile | undefined {
  if (running.length === 0) return waiting[0];
  if (machine.spareCores < LEAST_SPARE_CORES) return undefined;
  const loadOf = (file: TestFile): number =>
    Math.max(cost(file).cpuSeconds / cost(file).seconds, isLarge(file) ? LARGE_LOAD : 0);
  return waiting.find((file) => {
    const files = [...running, file];
    const sum = (value: (each: TestFile) => number): number =>
      files.reduce((total, each) => total + value(each), 0);
    const inCluster = files.filter(usesCluster);
    return (
      sum(loadOf) <= machine.cores &&
      sum((each) => cost(each).memoryMiB) <= machine.memoryMiB * MEMORY_SHARE &&
      (inCluster.length <= 1 || !inCluster.some(isExclusive))
    );
  });
}
