import { expect, test } from 'vitest';
import { GIB, MIB } from '../base/units.ts';
import { goLimits, memoryBudget, workersWithin } from './memoryBudget.ts';

test.each([
  [100 * MIB, 1, '96MiB', '1'],
  [600 * MIB, 1, '300MiB', '2'],
  [6 * GIB, 3, '1024MiB', '8'],
  [64 * GIB, 1, '32768MiB', '32'],
])('%i bytes for %i jobs on 32 CPUs give each %s and %s threads', (availableBytes, jobs, heap, threads) => {
  const budget = memoryBudget(jobs, { availableBytes, memberBytes: 0 });
  expect(goLimits(budget, workersWithin(budget, 128 * MIB, 32))).toEqual({
    GOMEMLIMIT: heap,
    GOMAXPROCS: threads,
  });
});
