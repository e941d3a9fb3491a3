import { expect, test } from 'vitest';
import { desired, host, observed, running } from '../../../../test/support/plan/fixtures.ts';
import { placeAll } from '../../../platforms/hosts/placement/place.ts';
import { placementWarnings } from '../status/statusWarnings.ts';
import { initialState } from './state.ts';
import type { Observed } from './types.ts';

const inZones = (zones: string): Observed =>
  observed({
    hosts: [...zones].map((zone, i) => host(`db${i + 1}`, { failureDomains: { zone, rack: `r${i}` } })),
  });

test.each([
  ['aaabbc', 3, ['db1', 'db4', 'db6']],
  ['aaabbc', 5, ['db1', 'db4', 'db6', 'db2', 'db5']],
  ['aab', 3, ['db1', 'db3', 'db2']],
])('A15.1 hosts in zones %s carry %i members on %j', (zones, members, expected) => {
  const want = desired({}, members);
  const state = initialState(want);
  const placed = placeAll({ observed: inZones(zones), desired: want, state, now: 0 }, state.members);
  expect(placed.ok && [...placed.value.values()].map((place) => place.host)).toEqual(expected);
});

test('A15.1 the status names a failure domain that holds a majority', () => {
  const input = { desired: desired(), state: running(desired()) };
  expect(placementWarnings({ ...input, observed: inZones('abc') })).toEqual([]);
  expect(placementWarnings({ ...input, observed: inZones('aab') })).toEqual([
    {
      code: 'SharedFailureDomain',
      message: '2 of 3 voting members of orders are in failure domain zone=a: losing it stops writes',
    },
  ]);
});
