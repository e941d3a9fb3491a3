import { BSON, Long } from 'mongodb';
import { expect, test } from 'vitest';
import { withBsonTypes } from './transform.ts';

const sent = (value: unknown): unknown => BSON.deserialize(BSON.serialize({ q: withBsonTypes(value) }))['q'];

test('typed values are read, and $regex keeps the operators beside it', () => {
  const email = { $regex: '@', $nin: ['a@b', null] };
  const digits = '9007199254740993';
  expect(sent({ email, _id: { $in: [{ $numberLong: digits }] } })).toEqual({
    email,
    _id: { $in: [Long.fromString(digits)] },
  });
});

test.each([{ $date: 'yesterday' }, { $oid: 'ann' }, { $numberLong: '1x' }])('%j is refused', (value) => {
  expect(() => sent({ value })).toThrow('invalid');
});
