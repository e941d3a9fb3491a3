import { expect, test } from 'vitest';
import type { StorageFiles } from '../storage/files.ts';
import { checkedRanges, readOplogCheck } from './breaks.ts';

test('the breaks that a released agent recorded get their codes', async () => {
  const record = {
    checked: {},
    sizes: [],
    breaks: [{ from: 10, to: 20, reason: 'the database was restored' }],
    physicalBreaks: [{ from: 30, to: 40, reason: 'an index of shop.orders changed' }],
  };
  const files = { read: async () => Buffer.from(JSON.stringify(record)) } as unknown as StorageFiles;
  const { physicalRanges = [] } = checkedRanges([{ start: 0, end: 50 }], await readOplogCheck(files));
  expect(physicalRanges.map(({ endCode }) => endCode)).toEqual(['Restored', 'Other', undefined]);
});
