import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { GIB, MIB } from '../../../../base/units.ts';
import { cloneReserve } from '../../../../protocol/snapshot.ts';
import { filesLeftToSpool, type LastHold, measureHold, usesLocalCopy } from './staging.ts';

const changed = (changedShare: number): LastHold => ({ changedShare, rewritten: [], uses: 0 });

test.each<[string, number, number, LastHold | null, boolean]>([
  ['a first snapshot', 300, 700, null, true],
  ['scattered updates', 300, 700, changed(0.6), true],
  ['a large member that hardly changes', 300, 700, changed(0.01), false],
  ['a small one', 1, 700, changed(0.01), true],
  ['a volume that is half full', 500, 500, changed(0.6), false],
  ['a copy that would leave less than a tenth', 1, 100, null, false],
])('a local copy for %s', (_, data, free, last, expected) => {
  expect(usesLocalCopy(data * GIB, { totalBytes: 1000 * GIB, freeBytes: free * GIB }, last)).toBe(expected);
});

test('a local copy never takes the reserve of the volume, or a volume whose space is unknown', async () => {
  const size = fc.integer({ min: 0, max: 20_000 }).map((count) => count * MIB);
  await fc.assert(
    fc.property(size, size, size, (data, freeBytes, other) => {
      const totalBytes = data + freeBytes + other;
      const usesCopy = usesLocalCopy(data, { totalBytes, freeBytes }, null);
      expect(usesCopy && freeBytes - data <= cloneReserve(totalBytes)).toBe(false);
    }),
    { seed: 1 },
  );
  expect(usesLocalCopy(MIB, null, null)).toBe(false);
});

test('the rounds leave out the large files that the hold has found rewritten, until they are measured again', () => {
  const hold = measureHold(
    [
      { name: 'orders.wt', size: 10 * GIB, changedBytes: 9 * GIB },
      { name: 'oplog.wt', size: 10 * GIB, changedBytes: GIB },
      { name: 'small.wt', size: MIB, changedBytes: MIB },
      { name: 'journal/WiredTigerLog.1', size: GIB, changedBytes: GIB },
    ],
    20 * GIB,
  );
  expect(hold.changedShare).toBeCloseTo(0.5);
  expect([0, 3, 4].map((uses) => filesLeftToSpool({ ...hold, uses }))).toEqual([
    ['orders.wt'],
    ['orders.wt'],
    [],
  ]);
});
