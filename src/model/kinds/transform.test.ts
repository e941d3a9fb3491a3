import { expect, test } from 'vitest';
import { validate } from '../validate.ts';

const collection = 'shop.orders';
const restore = (step: object, spec: object = {}): ReturnType<typeof validate> =>
  validate({
    apiVersion: 'belay.dev/v1',
    kind: 'Restore',
    metadata: { name: 'r' },
    spec: { mongodbResourceRef: { name: 'shop' }, transform: [{ collection, ...step }], ...spec },
  });

test('a null in a step stays, because the filter would match more without it', () => {
  const step = { filter: { paidAt: null }, update: { $set: { phone: null } } };
  expect(restore(step).object?.spec).toMatchObject({ transform: [step] });
});

test.each([
  [{}, 'update', 'is required'],
  [{ delete: true }, 'filter', 'is required'],
  [{ delete: true, filter: null }, 'filter', 'must be a map'],
  [{ drop: true, filter: {} }, 'filter', 'cannot be combined'],
  [{ drop: true, update: { $set: { a: 1 } } }, 'drop', 'cannot be combined'],
  [{ update: { name: 'x' } }, 'update', 'must be update operators'],
  [{ update: [] }, 'update', 'must be update operators'],
  [{ update: [{ $set: { a: { $function: {} } } }] }, 'update', 'runs JavaScript'],
  [{ delete: true, filter: { _id: { $in: [2 ** 60] } } }, 'filter', '$numberLong'],
  [{ drop: true, collection: 'admin.system.users' }, 'collection', 'system namespace'],
  [{ drop: true, collection: 'shop.*' }, 'collection', 'one collection'],
])('the step %j is refused', (step, field, message) => {
  expect(restore(step).problems).toEqual([
    { path: `spec.transform[0].${field}`, message: expect.stringContaining(message) },
  ]);
});

test.each([{ undo: 'earlier' }, { namespaces: [collection], replace: true }])(
  'a transform is refused with %j',
  (spec) => {
    expect(restore({ drop: true }, spec).problems).toMatchObject([{ path: 'spec.transform' }]);
  },
);
