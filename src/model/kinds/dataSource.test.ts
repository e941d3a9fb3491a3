import { expect, test } from 'vitest';
import { validate } from '../validate.ts';

const PLAIN = { type: 'ReplicaSet', members: 3, backup: { storage: 'main', recoveryWindow: '14d' } };
const OWN = { storage: 'main', optional: true };
const documentOf = (fields: object) => ({
  apiVersion: 'belay.dev/v1',
  kind: 'MongoDB',
  metadata: { name: 'orders' },
  spec: { ...PLAIN, ...fields },
});

function refused(fields: object, before?: object): readonly string[] {
  const current = before && validate(documentOf(before)).object;
  return validate(documentOf(fields), current ? { current } : {}).problems.map(({ path }) => path);
}

test.each<[object, string]>([
  [{ dataSource: {} }, 'backup'],
  [{ dataSource: { storage: 'main' } }, 'storage'],
  [{ dataSource: { backup: 'nightly', optional: true } }, 'optional'],
  [{ dataSource: { ...OWN, backup: 'nightly' } }, 'backup'],
  [{ dataSource: { ...OWN, pointInTime: '2026-01-01T00:00:00Z' } }, 'pointInTime'],
  [{ dataSource: { ...OWN, storage: 'old' } }, 'storage'],
  [{ dataSource: OWN, backup: undefined }, 'storage'],
])('%j is refused', (fields, field) => {
  expect(refused(fields)).toContain(`spec.dataSource.${field}`);
});

test('an optional source can accompany a migration, and can be added later', () => {
  expect(refused({ dataSource: OWN, migration: { secretRef: { name: 'source' } } })).toEqual([]);
  expect(refused({ dataSource: OWN }, {})).toEqual([]);
  expect(refused({ dataSource: OWN }, { dataSource: { backup: 'nightly' } })).toEqual([]);
  expect(refused({ dataSource: { backup: 'nightly' } }, { dataSource: OWN })).toEqual(['spec.dataSource']);
});
