import { expect, test } from 'vitest';
import { desired, ref, requested, running, seen } from '../../../../test/support/plan/fixtures.ts';
import { GIB } from '../../../base/units.ts';
import type { OutsidePart } from '../../../protocol/dataDirectory.ts';
import { views } from '../core/interpret.ts';
import { outsideWarnings } from '../core/outsideData.ts';
import { operationRefusal } from '../operations.ts';

const want = desired();
const state = running(want);
const LINK: OutsidePart = { name: 'shop', kind: 'link', target: '/big/shop' };

/** Each member has 100 GiB, and orders-2 has 90 of them on another disk. */
function inputWith(part: OutsidePart, volumeFreeBytes: number) {
  const healthy = seen(state, want, ['PRIMARY', 'SECONDARY', 'SECONDARY']);
  const members = healthy.members.map((member, index) => {
    const outside = index === 2 && { outside: { parts: [part], bytes: 90 * GIB, volumeFreeBytes } };
    const volume = { id: 'v', totalBytes: 900 * GIB, freeBytes: 500 * GIB, usedBytes: 100 * GIB, ...outside };
    return { ...member, facts: { ...member.facts!, volume } };
  });
  const observed = { ...healthy, members };
  return { state, observed, desired: want, now: 0, all: views(state, observed) };
}

test.each([
  [LINK, 200, false, null],
  [LINK, 95, false, expect.stringContaining('--discard-data')],
  [LINK, 95, true, null],
  [LINK, 50, true, expect.stringContaining('has room for 60 GiB')],
  [{ ...LINK, name: '', kind: 'mount' }, 200, true, expect.stringContaining('is a mount point')],
] as const)('a resync counts only the space of the volume: %#', (part, free, discardData, refusal) => {
  const request = requested({ ...ref, type: 'Resync', member: 'orders-2', discardData });
  expect(operationRefusal(inputWith(part, free * GIB), request)).toEqual(refusal);
});

test('the status names the link, and what a restore does with it', () => {
  expect(outsideWarnings(inputWith(LINK, GIB)).map(({ message }) => message)).toEqual([
    'on orders-2, shop is a link to /big/shop; a restore or resync puts all data back on its volume',
  ]);
});
