import { expect, test } from 'vitest';
import type { Informer } from '../../../../engine/informer.ts';
import type { StoredObject } from '../../../../engine/store.ts';
import { UserIndex } from './userObjects.ts';

const object = (kind: string, name: string, year: number, spec: object, reason = 'Applied'): StoredObject =>
  ({
    kind,
    metadata: { namespace: 'default', name, uid: name, creationTimestamp: `${year}-01-01T00:00:00.000Z` },
    spec,
    status: { conditions: [{ reason }] },
  }) as unknown as StoredObject;

test('a clone inherits the users that Belay managed when its backup was taken', () => {
  const user = (username: string, database: string, year: number, reason?: string): StoredObject =>
    object('MongoDBUser', username, year, { username, mongodbResourceRef: { name: database } }, reason);
  const users = [
    user('app', 'orders', 2024),
    user('refused', 'orders', 2024, 'UserExists'),
    user('later', 'orders', 2026),
    user('elsewhere', 'billing', 2024),
  ];
  const backup = object('Backup', 'nightly', 2025, { mongodbResourceRef: { name: 'orders' } });
  const index = new UserIndex({
    onChange: () => {},
    all: () => users,
    get: () => backup,
  } as unknown as Informer);
  const inherited = (spec: object): readonly string[] =>
    index.inherited(object('MongoDB', 'staging', 2026, spec)).map(({ username }) => username);
  expect(inherited({ dataSource: { backup: 'nightly' } })).toEqual(['app']);
  expect(inherited({})).toEqual([]);
});
