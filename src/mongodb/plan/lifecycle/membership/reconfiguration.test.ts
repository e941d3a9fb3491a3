import { expect, test } from 'vitest';
import type { ConfigMember } from '../../../../protocol/facts.ts';
import { firstSafe, type Membership, removal, settingsOf, update } from './reconfiguration.ts';

const row = (host: string, fields = {}): ConfigMember => ({ _id: 0, host, votes: 1, priority: 1, ...fields });
const [A, B, C] = [row('a'), row('b'), row('c')];
const SET: Membership = { rows: [A, B, C], primary: 'a', isAvailable: (host) => host !== 'c' };

test('a change of two votes, or one that loses the majority, is passed over', () => {
  const candidates = [
    removal(SET, [B, C], 'both'),
    removal(SET, [B], 'working'),
    removal(SET, [C], 'failed'),
  ];
  expect(firstSafe(SET, candidates)?.text).toBe('failed: votes 3 → 2, majority 2 → 2');
});

test('the primary steps down before it leaves or gets priority 0', () => {
  const changes = [removal(SET, [A], ''), ...[0, 2].map((priority) => update(SET, { ...A, priority }, 'a'))];
  expect(changes.map(({ afterStepDown }) => afterStepDown)).toEqual([true, true, false]);
});

test('the text whose hash released versions have stored does not change', () => {
  expect(settingsOf(A)).toBe('["a",1,1,false,false,0,{}]');
});
