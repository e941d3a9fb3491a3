import { expect, test } from 'vitest';
import { desired, host, observed } from '../../../../test/support/plan/fixtures.ts';
import { NEW_ADOPTION } from '../../../mongodb/plan/core/activity/adoption.ts';
import { initialState } from '../../../mongodb/plan/core/state.ts';
import { placeAll } from './place.ts';

test.each<[number[], number | null, string]>([
  [[], null, '27017 27018'],
  [[27017, 27018, 27019], null, '27020 27021'],
  // If another program had 27017, the agent would go on to 27018.
  [[27018], null, '27019 27020'],
  [[27040, 27080], null, '27081 27082'],
  [[28000], null, '27017 27018'],
  [[27019], 27017, '27017 27018'],
  [[27018], 27017, 'port 27018 on host db1 is reserved for an external member of default/shop'],
])('beside external members on %j, spec.port %j gives %s', (external, port, expected) => {
  const want = desired({ port }, 2);
  const state = initialState(want);
  const portsTaken = external.map((each) => ({ port: each, by: 'default/shop', external: true as const }));
  const hosts = [host('db1', { portsTaken })];
  const placed = placeAll({ observed: observed({ hosts }), desired: want, state, now: 0 }, state.members);
  expect(placed.ok ? [...placed.value.values()].map((p) => p.port).join(' ') : placed.error.detail).toBe(
    expected,
  );
});

test.each([
  [['db1:27017'], '27018 27019'],
  [['old:27018', 'old:27019'], '27020 27021'],
  [['db1:28000'], '27017 27018'],
])('a trial of the database at %j gets %s', (avoided, expected) => {
  const want = desired({ port: null }, 2);
  const state = { ...initialState(want), clients: { recovered: { addresses: [], avoided, keepsCa: true } } };
  const hosts = [host('db1')];
  const placed = placeAll({ observed: observed({ hosts }), desired: want, state, now: 0 }, state.members);
  expect(placed.ok && [...placed.value.values()].map((p) => p.port).join(' ')).toBe(expected);
});

test.each([
  [
    'requireTLS',
    3,
    'host a has the address a, and MongoDB accepts no certificate for a host name of one character',
  ],
  ['requireTLS', 1, true],
  ['disabled', 3, true],
] as const)('on hosts named a, b and c, %s with %i members gives %s', (tlsMode, members, expected) => {
  const want = desired({ tlsMode }, members);
  const state = initialState(want);
  const hosts = ['a', 'b', 'c'].map((name) => host(name));
  const placed = placeAll({ observed: observed({ hosts }), desired: want, state, now: 0 }, state.members);
  expect(placed.ok || placed.error.detail).toBe(expected);
});

test('a plan does not give a new member the address of one that it adopts', () => {
  const want = desired({ port: null, adoption: { seeds: ['db1:27017'] } }, 1);
  const original = [{ _id: 0, host: 'db1:27017', votes: 1, priority: 1 } as const];
  const state = { ...initialState(want), adoption: { ...NEW_ADOPTION, original } };
  const seen = observed({ hosts: [host('db1')] });
  const placed = placeAll({ observed: seen, desired: want, state, now: 0 }, state.members);
  expect(placed.ok && [...placed.value.values()]).toMatchObject([{ port: 27018 }]);
});
