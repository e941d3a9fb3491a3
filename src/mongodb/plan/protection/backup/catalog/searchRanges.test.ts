import { expect, test } from 'vitest';
import { formatMoment, HOUR } from '../../../../../base/units.ts';
import { gapWarnings, searchRanges, snapshotToExtend } from './searchRanges.ts';
import type { Candidate } from './selection.ts';

const snapshot = (from: number, to: number, uid = 'own'): Candidate =>
  ({
    name: `${uid}-${from}`,
    status: {
      state: 'Succeeded',
      snapshot: {},
      prefix: uid,
      source: { name: 'shop', uid, replicaSets: [] },
      restoreTo: formatMoment(from * HOUR),
      restorableUntil: formatMoment(to * HOUR),
    },
  }) as unknown as Candidate;

test('each history is searched once, with a predecessor but no other database of the name', () => {
  const all = [
    snapshot(7, 9),
    snapshot(3, 6),
    snapshot(4, 6),
    snapshot(1, 2, 'lost'),
    snapshot(2, 8, 'other'),
  ];
  const ranges = searchRanges(all, 'shop', 'own');
  expect(ranges.map(({ snapshots }) => snapshots.map(({ name }) => name).join())).toEqual([
    'lost-1',
    'own-3,own-4',
    'own-7',
  ]);
  expect(gapWarnings(ranges, 4 * HOUR, 9 * HOUR)).toEqual([
    expect.stringMatching(/T06:00:00Z to .*T07:00:00Z/),
  ]);
});

test('the newest writes are uploaded for a first snapshot that no oplog follows yet', () => {
  const all = [snapshot(1, 2, 'lost'), snapshot(3, 3), snapshot(2, 8, 'other')];
  expect(searchRanges([snapshot(3, 3)], 'shop', 'own')).toEqual([]);
  expect(snapshotToExtend(all, 'shop', 'own')?.name).toBe('own-3');
  expect(snapshotToExtend(all, 'shop')).toBeUndefined();
});
