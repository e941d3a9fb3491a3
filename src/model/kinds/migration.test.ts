import { expect, test } from 'vitest';
import { validate } from '../validate.ts';

const PLAIN = { type: 'ReplicaSet', members: 3 };
const SOURCE = { secretRef: { name: 'source' } };
const migrating = (fields: object = {}) => ({ ...PLAIN, migration: { ...SOURCE, ...fields } });
const documentOf = (spec: object) => ({
  apiVersion: 'belay.dev/v1',
  kind: 'MongoDB',
  metadata: { name: 'orders' },
  spec,
});

function change(spec: object, before?: object, stage?: string): ReturnType<typeof validate> {
  const stored = before && validate(documentOf(before)).object;
  const current = stored && { ...stored, status: stage && { migration: { stage } } };
  return validate(documentOf(spec), current ? { current } : {});
}
const refused = (...args: Parameters<typeof change>): readonly string[] =>
  change(...args).problems.map(({ path }) => path);

test.each([
  [{ includeDatabases: ['admin'] }, 'includeDatabases[0]'],
  [{ includeDatabases: [] }, 'includeDatabases'],
  [{ excludeDatabases: ['shop.orders'] }, 'excludeDatabases[0]'],
  [{ excludeDatabases: ['tmp*'] }, 'excludeDatabases[0]'],
  [{ includeDatabases: ['a'], excludeDatabases: ['b'] }, 'excludeDatabases'],
  [{ maxBytesPerSecond: '10' }, 'maxBytesPerSecond'],
])('%j is refused', (fields, path) => {
  expect(refused(migrating(fields))).toEqual([`spec.migration.${path}`]);
});

test('a migration cannot be combined with another source of data', () => {
  expect(refused({ ...migrating(), dataSource: { backup: 'nightly' } })).toEqual(['spec.migration']);
});

test('spec.migration is removed only after the cutover, and never added to a database that may have served', () => {
  expect(refused(PLAIN, migrating())).toEqual(['spec.migration']);
  expect(refused(PLAIN, migrating(), 'Failed')).toEqual(['spec.migration']);
  expect(refused(PLAIN, migrating(), 'Finished')).toEqual([]);
  expect(refused(migrating(), PLAIN)).toEqual(['spec.migration']);
  expect(refused(migrating(), PLAIN, 'Finished')).toEqual(['spec.migration']);
  expect(refused(migrating(), PLAIN, 'Failed')).toEqual([]);
});

test('a spec.migration that is ignored for kept data can be removed', () => {
  const current = { ...validate(documentOf(migrating())).object!, status: { phase: 'Ready' } };
  expect(validate(documentOf(PLAIN), { current }).problems).toEqual([]);
});

test('only another selection before the cutover warns that the copy starts again', () => {
  const before = migrating({ includeDatabases: ['a', 'b'] });
  const warns = (fields: object, stage = 'Copying'): boolean =>
    change(migrating(fields), before, stage).warnings.some(({ path }) => path === 'spec.migration');
  expect(warns({ includeDatabases: ['b', 'a'], maxBytesPerSecond: '1Mi' })).toBe(false);
  expect(warns({ includeDatabases: ['a'] })).toBe(true);
  expect(warns({ includeDatabases: ['a'] }, 'Finished')).toBe(false);
});
