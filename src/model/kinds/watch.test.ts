import { expect, test } from 'vitest';
import { validate } from '../validate.ts';

const MANAGED = { type: 'ReplicaSet', members: 3 };
const WATCHED = { ...MANAGED, watch: { secretRef: { name: 'orders-watch' } } };
const ADOPTION = { seeds: ['db1:27017'], keyFileSecretRef: { name: 'key' } };
const documentOf = (spec: object) => ({
  apiVersion: 'belay.dev/v1',
  kind: 'MongoDB',
  metadata: { name: 'orders' },
  spec,
});

function refused(spec: object, before?: object): readonly string[] {
  const current = before && validate(documentOf(before)).object;
  return validate(documentOf(spec), current ? { current } : {}).problems.map(({ path }) => path);
}

test('a watched set may have any number of members, and no field that would change it', () => {
  expect(refused({ ...WATCHED, members: 4, maintenance: { interruption: 'Allowed' } })).toEqual([]);
  expect(refused({ ...WATCHED, suspend: true, adoption: ADOPTION }).toSorted()).toEqual([
    'spec.adoption',
    'spec.suspend',
  ]);
});

test('watching ends only in an adoption, and never starts on a managed database', () => {
  expect(refused(WATCHED, MANAGED)).toEqual(['spec.watch']);
  expect(refused(MANAGED, WATCHED)).toEqual(['spec.watch']);
  expect(refused({ ...MANAGED, version: '6.0', adoption: ADOPTION }, WATCHED)).toEqual([]);
});
