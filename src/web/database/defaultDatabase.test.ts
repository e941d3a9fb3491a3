import { expect, test } from 'vitest';
import { withDefaultDatabase } from './defaultDatabase.ts';

const URI = 'mongodb://app:a%2F%3F@db1:27017/?replicaSet=orders&authSource=admin';

test.each([
  [['admin', 'shop', 'billing'], 'mongodb://app:a%2F%3F@db1:27017/shop?replicaSet=orders&authSource=admin'],
  [['a&b'], 'mongodb://app:a%2F%3F@db1:27017/a%26b?replicaSet=orders&authSource=admin'],
  [['admin'], URI],
])('a user with roles on %j gets %s', (names, expected) => {
  expect(
    withDefaultDatabase(
      URI,
      names.map((db) => ({ db })),
    ),
  ).toBe(expected);
});
