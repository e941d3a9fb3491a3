import { expect, test } from 'vitest';
import { type Candidate, selectorFor } from './selection.ts';

const backups = (...types: string[]) =>
  types.map((type, day) => ({
    name: type,
    type,
    status: {
      state: 'Succeeded',
      source: { name: 'orders' },
      restoreTo: `2026-01-0${day + 1}T00:00:00Z`,
      ...(type === 'snapshot' && { snapshot: {} }),
    },
  })) as unknown as Candidate[];

const namespaces = ['shop.orders'];

test.each([
  [{}, ['logical', 'snapshot'], 'snapshot'],
  [{ namespaces: [] }, ['logical', 'snapshot'], 'snapshot'],
  [{ namespaces }, ['logical', 'snapshot', 'physical'], 'logical'],
  [{ namespaces }, ['snapshot'], 'snapshot'],
  [{ namespaces, restoreAs: 'shop.old' }, ['snapshot', 'logical'], 'snapshot'],
])('a restore with %j chooses from %j the %s backup', (restore, types, name) => {
  expect(selectorFor(restore)(backups(...types), { database: 'orders' })).toMatchObject({ value: { name } });
});
