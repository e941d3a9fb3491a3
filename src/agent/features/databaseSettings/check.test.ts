import { type MongoClient, MongoOperationTimeoutError } from 'mongodb';
import { expect, test } from 'vitest';
import { checkMetadata, shardDifferences } from './check.ts';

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

test('a metadata check that runs out of time warns, and keeps what it has found', async () => {
  const results = async (db: string) => {
    if (db === 'large') throw new MongoOperationTimeoutError('Timed out');
    return [{ type: 'MisplacedCollection' }];
  };
  const client = { db: (db: string) => ({ runCursorCommand: () => ({ toArray: () => results(db) }) }) };
  expect(
    await checkMetadata(client as unknown as MongoClient, { namespaces: ['small.*', 'large.*'] }),
  ).toEqual({
    differences: ['checkMetadataConsistency reports MisplacedCollection'],
    warnings: [
      expect.stringMatching(/did not finish.*run db.getSiblingDB\("admin"\).checkMetadataConsistency\(\)$/),
    ],
  });
});
