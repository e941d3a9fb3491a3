import { expect, test } from 'vitest';
import { MIB } from '../../../../base/units.ts';
import { batchSizeFor } from './checksum.ts';

test.each([
  ['tiny documents', 22_000_000, 1_000_000, 2_000],
  ['documents of 1 MiB', 100 * MIB, 100, 4],
  ['documents that exceed a batch', 160 * MIB, 10, 1],
  ['an empty collection', 0, 0, 2_000],
  ['a missing count', MIB, undefined, 2_000],
  ['a negative count', MIB, -3, 2_000],
])('the batch size for %s', (_name, size, count, expected) => {
  expect(batchSizeFor(size, count as number)).toBe(expected);
});
