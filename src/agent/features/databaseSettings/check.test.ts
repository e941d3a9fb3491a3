import { expect, test } from 'vitest';
import { shardDifferences } from './check.ts';

const WANTED = [{ name: 'copy-s0', hosts: ['DB1:27017', 'db2:27017'] }];

test.each([
  ['copy-s0', 'copy-s0/db1:27017,db2:27017', []],
  ['copy-s0', 'copy-s0/db2:27017', []],
  ['copy-s0', 'copy-s0/db1:27017,source:27017', ['lists shard copy-s0 at']],
  ['copy-s0', 'orders-s0/db1:27017', ['lists shard copy-s0 at']],
  ['orders-s0', 'orders-s0/db1:27017', ['does not list shard copy-s0', 'lists shard orders-s0 at']],
])('a router that lists %s at %s has the differences %j', (_id, host, expected) => {
  expect(shardDifferences(WANTED, [{ _id, host }])).toEqual(
    expected.map((text) => expect.stringContaining(text)),
  );
});
