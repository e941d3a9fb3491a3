import { expect, test } from 'vitest';
import { pointAt, swapProblems } from './swaps.ts';

const SWAP = { restore: 'rewind', namespaces: ['shop.*', 'crm.leads'], from: '100:5', until: '102:3' };
const problemsAt = (position: string, ...namespaces: string[]) =>
  swapProblems([SWAP], { ...pointAt(position), namespaces });

test('a target inside a swap is refused with the times around it, which are accepted', () => {
  expect(problemsAt('101:0')[0]?.message).toMatch(
    /rewind .*00:01:40Z \(position 100:5\).*00:01:43Z \(position 102:3\)/,
  );
  const positions = ['100:0', '100:5', '100:6', '102:2', '102:3', '103:0'];
  expect(positions.filter((position) => problemsAt(position).length > 0)).toEqual(['100:6', '102:2']);
});

test('other collections can be restored to that time', () => {
  const names = ['shop.orders', 'crm.*', 'crm.leads', 'crm.notes', 'shop2.*'];
  expect(names.filter((name) => problemsAt('101:0', name).length === 0)).toEqual(['crm.notes', 'shop2.*']);
});
