import { expect, test } from 'vitest';
import { isAdministrative } from './users.ts';

test.for([
  [{ db: 'shop', collection: '' }, 'find', false],
  [{ db: 'shop', collection: '' }, 'dropDatabase', false],
  [{ db: '', collection: '' }, 'collStats', false],
  [{ db: '', collection: 'system.profile' }, 'find', false],
  [{}, 'serverStatus', false],
  [{ db: 'shop', collection: '' }, 'grantRole', true],
  [{ db: '', collection: '' }, 'find', true],
  [{ anyResource: true }, 'insert', true],
  [{ db: 'admin', collection: 'system.users' }, 'update', true],
  [{}, 'shutdown', true],
] as const)('the privilege %o %s is administrative: %s', ([resource, action, expected]) => {
  expect(isAdministrative({ resource, actions: [action] })).toBe(expected);
});
