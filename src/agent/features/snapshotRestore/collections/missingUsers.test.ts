import { expect, test } from 'vitest';
import { type Account, compareAccounts } from './missingUsers.ts';

const databaseOf = (name: string): string => name.split('.')[0] ?? '';
const account =
  (kind: Account['kind']) =>
  (name: string, roles: readonly string[] = [], privilegeDatabases: readonly string[] = []): Account => ({
    kind,
    name,
    db: databaseOf(name),
    roles: roles.map((role) => ({ name: role, db: databaseOf(role) })),
    privilegeDatabases,
  });
const [user, role] = [account('user'), account('role')];

const RULES = { managedUsers: [] as string[], managedRoles: [] as string[], withinDatabases: false };

/** By name, the obstacle of each missing account of the database `shop`, or null. */
function obstacles(
  earlier: readonly Account[],
  current: readonly Account[] = [],
  rules: Partial<typeof RULES> = {},
): Record<string, string | null | undefined> {
  const { restorable, refused } = compareAccounts(earlier, current, new Set(['shop']), {
    ...RULES,
    ...rules,
  });
  return Object.fromEntries([
    ...restorable.map(({ name }) => [name, null]),
    ...refused.map(({ name, obstacle }) => [name, obstacle]),
  ]);
}

test('a database has its own users and roles, and the central ones that reach only it', () => {
  expect(
    obstacles([
      user('shop.app', ['crm.read']),
      user('shop.unused'),
      role('admin.shopReader', [], ['shop']),
      user('admin.report', ['admin.shopReader', 'shop.read']),
      user('$external.CN=app', ['shop.read']),
      user('admin.both', ['shop.read', 'crm.read']),
      user('admin.root', ['admin.root']),
      user('admin.unused'),
      role('admin.monitor', ['shop.read'], ['']),
      user('crm.app', ['shop.read']),
    ]),
  ).toEqual({
    'shop.app': null,
    'shop.unused': null,
    'admin.shopReader': null,
    'admin.report': null,
    '$external.CN=app': null,
  });
});

test('an existing user stays as it is, and a note names the role that it has lost', () => {
  const earlier = [user('shop.clerk', ['shop.clerk']), role('shop.clerk')];
  expect(compareAccounts(earlier, [user('shop.clerk')], new Set(['shop']), RULES)).toEqual({
    restorable: [role('shop.clerk')],
    refused: [],
    notes: [expect.stringContaining('user shop.clerk has lost the role shop.clerk')],
  });
});

test("Belay's users and roles are not brought back, and neither is a user that needs a missing role", () => {
  const earlier = [
    user('shop.declared'),
    role('shop.fromSpec'),
    role('shop.derived', ['shop.fromSpec']),
    user('shop.app', ['shop.derived']),
    role('crm.reader'),
    user('shop.guest', ['crm.reader']),
  ];
  expect(
    obstacles(earlier, [], { managedUsers: ['shop.declared'], managedRoles: ['shop.fromSpec'] }),
  ).toEqual({
    'shop.declared': expect.stringContaining('MongoDBUser'),
    'shop.fromSpec': expect.stringContaining('spec.security.roles'),
    'shop.derived': expect.stringContaining('missing role shop.fromSpec'),
    'shop.app': expect.stringContaining('missing role shop.fromSpec'),
    'shop.guest': expect.stringContaining('missing role crm.reader'),
  });
});

test('__system is not granted, also not through a role that has inherited it since', () => {
  const earlier = [user('shop.direct', ['admin.__system']), user('shop.app', ['admin.a']), role('admin.a')];
  const current = [role('admin.a', ['admin.b']), role('admin.b', ['admin.a', 'admin.__system'])];
  expect(obstacles(earlier, current)).toEqual({
    'shop.direct': expect.stringContaining('__system'),
    'shop.app': expect.stringContaining('__system'),
  });
});

test('without the right to create users, only those that stay within the database come back', () => {
  const earlier = [
    user('shop.owner', ['shop.dbOwner']),
    user('shop.root', ['admin.root']),
    role('admin.grown', [], ['shop']),
    user('admin.report', ['admin.grown']),
  ];
  expect(obstacles(earlier, [role('admin.grown', [], ['shop', ''])], { withinDatabases: true })).toEqual({
    'shop.owner': null,
    'shop.root': expect.stringContaining('outside'),
    'admin.report': expect.stringContaining('outside'),
  });
});
