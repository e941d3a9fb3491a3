/** Runs the decisions of the example in README.md. */
import { Timestamp } from 'mongodb';
import { expect, test } from 'vitest';
import { GIB } from '../../../../base/units.ts';
import { nearsOplogEnd, needOf } from './lockWatch.ts';
import { filesLeftToSpool, measureHold, usesLocalCopy } from './staging.ts';

const volume = (freeGib: number) => ({ totalBytes: 500 * GIB, freeBytes: freeGib * GIB });

const HOLD = measureHold(
  [
    { name: 'collection-7.wt', size: 40 * GIB, changedBytes: 36 * GIB },
    { name: 'collection-2.wt', size: 20 * GIB, changedBytes: 4 * GIB },
  ],
  200 * GIB,
);

test('a local copy of 200 GiB needs 220 GiB, and a tenth of the volume', () => {
  expect([290, 271, 269].map((free) => usesLocalCopy(200 * GIB, volume(free), null))).toEqual([
    true,
    true,
    false,
  ]);
});

test('without room for a copy, four snapshots leave the rewritten file to the spool', () => {
  expect(HOLD).toEqual({ changedShare: 0.2, rewritten: ['collection-7.wt'], uses: 0 });
  expect(usesLocalCopy(240 * GIB, volume(250), HOLD)).toBe(false);
  expect([0, 1, 2, 3, 4].map((uses) => filesLeftToSpool({ ...HOLD, uses }).length)).toEqual([1, 1, 1, 1, 0]);
});

test('the hold ends when another member fails, or when half of the oplog has been written', () => {
  const [voters, ts] = [['orders-0', 'orders-1', 'orders-2'], new Timestamp(1n)];
  const need = (stateOfOther: string): string | null => {
    const members = ['PRIMARY', stateOfOther, 'SECONDARY'].map((stateStr, index) => ({
      name: `orders-${index}`,
      stateStr,
      self: index === 2,
    }));
    return needOf(
      { members, optimes: { appliedOpTime: { ts, t: 1 } }, writeMajorityCount: 2 },
      voters,
      false,
    );
  };
  expect(need('SECONDARY')).toBeNull();
  expect(need('(not reachable/healthy)')).toContain('majority writes need the member');
  const oplog = { size: 20 * GIB, minRetention: 0, now: 0 };
  expect([10, 11].map((written) => nearsOplogEnd(written * GIB, ts, oplog))).toEqual([false, true]);
});
