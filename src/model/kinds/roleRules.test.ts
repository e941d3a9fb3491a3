import { expect, test } from 'vitest';
import type { Problem } from '../../base/error.ts';
import { checkRoles, inheritanceOrder } from './roleRules.ts';
import { userRules } from './userRules.ts';

const on = (resource: object): object => ({ privileges: [{ resource, actions: ['find'] }] });
const RESOURCE = 'privileges[0].resource';

test.each([
  [on({ anyResource: true }), null],
  [on({ system_buckets: '' }), null],
  [{ role: 'root', db: 'x', ...on({ db: 'x', collection: '' }) }, null],
  [on({ db: 'x' }), RESOURCE],
  [on({ anyResource: true, cluster: true }), RESOURCE],
  [on({ anyResource: false }), `${RESOURCE}.anyResource`],
  [on({ db: 'x', collection: 'c', system_buckets: 'c' }), RESOURCE],
  [{ db: 'x', ...on({ cluster: true }) }, RESOURCE],
  [{ db: 'x', ...on({ db: 'x', system_buckets: 'c' }) }, RESOURCE],
  [{ db: 'x', roles: [{ role: 'read', db: 'y' }] }, 'roles[0]'],
  [{ db: '$external' }, 'db'],
  [{ db: 'local' }, 'db'],
  [{ role: 'read' }, 'role'],
  [{ roles: [{ role: 'r', db: 'admin' }] }, 'roles'],
  [{ role: 'explainRole', authenticationRestrictions: [{ clientSource: ['::1'] }] }, 'role'],
  [
    { authenticationRestrictions: [{ clientSource: ['localhost'] }] },
    'authenticationRestrictions[0].clientSource[0]',
  ],
])('role %j has a problem at %s', (role, path) => {
  const problems: Problem[] = [];
  checkRoles({ security: { roles: [{ role: 'r', db: 'admin', ...role }] } }, problems);
  expect(problems.map((p) => p.path)).toEqual(path === null ? [] : [`spec.security.roles[0].${path}`]);
});

test.each([
  [{ db: 'x'.repeat(64) }, 'spec.db'],
  [{ username: '\ud800' }, 'spec.username'],
  [{ db: '$external', mechanisms: ['SCRAM-SHA-1'] }, 'spec.mechanisms'],
  [
    { authenticationRestrictions: [{ serverAddress: ['db1'] }] },
    'spec.authenticationRestrictions[0].serverAddress[0]',
  ],
])('user %j has a problem at %s', (spec, path) => {
  expect(userRules({ spec }).problems.map((p) => p.path)).toEqual([path]);
});

test('roles follow the roles they inherit from, and cycles are left out', () => {
  const roles = Object.entries({ a: ['b', 'c'], b: ['c', 'read'], c: [], x: ['y'], y: ['x'] }).map(
    ([role, from]) => ({ role, db: 'admin', roles: from.map((name) => ({ role: name, db: 'admin' })) }),
  );
  expect(inheritanceOrder(roles).map(({ role }) => role)).toEqual(['c', 'b', 'a']);
});
