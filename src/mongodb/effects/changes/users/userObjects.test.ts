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

const user = (username: string, database: string, year: number, reason?: string) =>
  object(
    'MongoDBUser',
    username,
    year,
    { db: 'admin', username, mongodbResourceRef: { name: database } },
    reason,
  ) as StoredObject<'MongoDBUser'>;

const USERS = [
  user('app', 'orders', 2024),
  user('refused', 'orders', 2024, 'UserExists'),
  user('later', 'orders', 2026),
  user('elsewhere', 'billing', 2024),
];
const CLONE = { dataSource: { backup: 'nightly' } };

/** Of a backup from 2025 and a database from 2027, whose MongoDBUsers are applied in `year`. */
function inherited(
  spec: object,
  existing: readonly StoredObject[],
  status = {},
  year = 2027,
): readonly string[] {
  const backup = { ...object('Backup', 'nightly', 2025, { mongodbResourceRef: { name: 'orders' } }), status };
  const index = new UserIndex({
    onChange: () => {},
    all: () => existing,
    get: () => backup,
  } as unknown as Informer);
  return USERS.map(({ spec }) => spec.username).filter((name) =>
    index.inherits(object('MongoDB', 'staging', 2027, spec), user(name, 'staging', year)),
  );
}

test('a clone inherits the users that Belay managed at the time of its data', () => {
  expect(inherited(CLONE, USERS)).toEqual(['app']);
  expect(
    inherited({ dataSource: { backup: 'nightly', pointInTime: '2026-06-01T00:00:00Z' } }, USERS),
  ).toEqual(['app', 'later']);
  expect(inherited({}, USERS)).toEqual([]);
});

test('a recovery inherits recorded users, unknown ones only at first, and never those that Belay did not manage', () => {
  const older = { source: { uid: 'imported/s3/a' }, settings: { users: ['admin.app', 'admin.refused'] } };
  const status = { ...older, source: { ...older.source, managedUsers: ['admin.app'] } };
  expect(inherited(CLONE, [], status)).toEqual(['app', 'later', 'elsewhere']);
  expect(inherited(CLONE, [], status, 2028)).toEqual(['app']);
  expect(inherited(CLONE, [], older)).toContain('app');
  expect(inherited(CLONE, [], older, 2028)).toEqual([]);
});
