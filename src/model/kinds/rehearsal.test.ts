import { expect, test } from 'vitest';
import { withQuotedFields } from '../display/rehearsalText.ts';
import { validate } from '../index.ts';

const problemsOf = (spec: object): readonly string[] =>
  validate({
    apiVersion: 'belay.dev/v1',
    kind: 'Rehearsal',
    metadata: { name: 'try' },
    spec: { mongodbResourceRef: { name: 'orders' }, ...spec },
  }).problems.map(({ path }) => path);
const index = (fields: object): object => ({
  indexes: [{ action: 'Create', collection: 'shop.orders', ...fields }],
});

test.each<[object, readonly string[]]>([
  [{ version: '8.0' }, []],
  [index({ key: '{"a.b": -1, "c": "text"}', options: '{"sparse": true}' }), []],
  [{}, ['spec.version']],
  [{ version: '5.0' }, ['spec.version']],
  [{ version: '8.0', ...index({ key: '{"a": 1}' }) }, ['spec.version']],
  [{ raiseFCV: false, ...index({ key: '{"a": 1}' }) }, ['spec.raiseFCV']],
  [{ version: '8.0', sampling: { duration: '2h' } }, ['spec.sampling.duration']],
  [index({}), ['spec.indexes[0].key']],
  [index({ key: '{"a": true}' }), ['spec.indexes[0].key']],
  [index({ key: '{"a": 1, "0": 1}' }), ['spec.indexes[0].key']],
  [index({ key: '{"a": 1}', collection: 'admin.users' }), ['spec.indexes[0].collection']],
  [index({ action: 'Drop', name: '*' }), ['spec.indexes[0].name']],
  [index({ action: 'Hide', key: '{"a": 1}' }), ['spec.indexes[0].name', 'spec.indexes[0].key']],
])('the spec %j has problems at %j', (spec, paths) => {
  expect([...problemsOf(spec)].sort()).toEqual([...paths].sort());
});

test('an index key may be written as in mongosh', () => {
  expect(withQuotedFields('{a:1, "b: c": -1, d.$**: "text"}')).toBe('{"a":1, "b: c": -1, "d.$**": "text"}');
});
