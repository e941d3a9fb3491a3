import { expect, test } from 'vitest';
import { GIB } from '../../../../base/units.ts';
import { onFewCpus, pbmBudget, restoreOptions } from './memory.ts';

test.each([
  [0.5, 1, 1, 96],
  [1, 1, 1, 128],
  [4, 1, 5, 500],
  [256, 16, 10, 500],
])(
  '%d GiB on 32 CPUs restore %i collections, with %i workers and batches of %i',
  (gib, numParallelCollections, numInsertionWorkers, batchSize) => {
    expect(restoreOptions(pbmBudget(gib * GIB), 32)).toMatchObject({
      numParallelCollections,
      numInsertionWorkers,
      batchSize,
    });
  },
);

test('pbm-agent starts on some of the allowed CPUs', () => {
  expect(onFewCpus(4, '2,8-9,16-31').at(-1)).toBe('2,8,9,16');
  expect([onFewCpus(4, '0-3'), onFewCpus(1, '')]).toEqual([[], []]);
});
