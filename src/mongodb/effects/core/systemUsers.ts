/** The five system users, which match the Percona operator's, and the roles that Belay manages. */

import type { Secret } from '../../../base/secret.ts';
import { compareSeries, inheritanceOrder, type SYSTEM_USERNAMES } from '../../../model/index.ts';
import { WITHHELD_ROLES } from '../../../model/kinds/migration.ts';
import type { ManagedRole, ManagedUser } from '../../../protocol/goalConfig.ts';
import type { Desired } from '../../plan/core/types.ts';

export type SystemUsername = (typeof SYSTEM_USERNAMES)[number];

/** Created through the localhost exception, and then used to manage all other users. */
export const USER_ADMIN: SystemUsername = 'userAdmin';

type RoleRef = { readonly role: string; readonly db: string };
const onAdmin = (...roles: readonly string[]): readonly RoleRef[] =>
  roles.map((role) => ({ role, db: 'admin' }));

/** From 8.0 on, shards refuse direct operations without this role; replica sets know it too and ignore it. */
const direct = (version: string): readonly RoleRef[] =>
  compareSeries(version, '8.0') >= 0 ? onAdmin('directShardOperations') : [];

export function systemRoles(user: SystemUsername, version: string): readonly RoleRef[] {
  switch (user) {
    case 'userAdmin':
      return onAdmin('userAdminAnyDatabase');
    case 'clusterAdmin':
      return [...onAdmin('clusterAdmin'), ...direct(version)];
    case 'clusterMonitor':
      return [...onAdmin('explainRole', 'clusterMonitor'), { role: 'read', db: 'local' }, ...direct(version)];
    case 'backup':
      return onAdmin('readWrite', 'clusterMonitor', 'restore', 'backup', 'pbmAnyAction');
    case 'databaseAdmin':
      return onAdmin(
        'readWriteAnyDatabase',
        'readAnyDatabase',
        'restore',
        'backup',
        'dbAdminAnyDatabase',
        'clusterMonitor',
      );
  }
}

/** Custom roles of the system users, created before them. */
const SYSTEM_ROLES: readonly ManagedRole[] = [
  {
    role: 'explainRole',
    db: 'admin',
    privileges: [
      {
        resource: { db: '', collection: '' },
        actions: ['collStats', 'dbHash', 'dbStats', 'find', 'listCollections', 'listIndexes'],
      },
      {
        resource: { db: '', collection: 'system.profile' },
        actions: ['collStats', 'dbHash', 'dbStats', 'find', 'indexStats'],
      },
      {
        resource: { db: '', collection: 'system.version' },
        actions: ['collStats', 'dbHash', 'dbStats', 'find', 'listCollections', 'listIndexes'],
      },
    ],
    roles: [],
  },
  {
    role: 'pbmAnyAction',
    db: 'admin',
    privileges: [{ resource: { anyResource: true }, actions: ['anyAction'] }],
    roles: [],
  },
];

/** An adopted database may have its own roles of the same names. */
const prefixed = <R extends RoleRef>(ref: R, prefix: string): R =>
  SYSTEM_ROLES.some(({ role }) => role === ref.role) ? { ...ref, role: prefix + ref.role } : ref;

export const managedRoles = (desired: Pick<Desired, 'roles'>, prefix = ''): readonly ManagedRole[] => [
  ...SYSTEM_ROLES.map((role) => prefixed(role, prefix)),
  // Roles in a cycle come last, for the server to reject.
  ...new Set([...inheritanceOrder(desired.roles), ...desired.roles]),
];

/** Roles that were applied with `usersHash` (see `systemUsersHash`) and are no longer declared. */
export function removedRoles(usersHash: string | null, desired: Pick<Desired, 'roles'>): readonly RoleRef[] {
  const { roles = [] } = JSON.parse(usersHash ?? '{}') as { readonly roles?: readonly RoleRef[] };
  const kept = managedRoles(desired);
  return roles
    .filter((old) => !kept.some(({ role, db }) => role === old.role && db === old.db))
    .map(({ role, db }) => ({ role, db }));
}

export const systemUser = (
  user: SystemUsername,
  version: string,
  password: Secret<string>,
  prefix = '',
): ManagedUser => ({
  user: prefix + user,
  db: 'admin',
  password,
  roles: systemRoles(user, version).map((role) => prefixed(role, prefix)),
});

/** Until a migration's cutover, no system user can write to the copy. `backup` instead manages the user that does. */
export function beforeCutover(user: ManagedUser): ManagedUser {
  if (user.user !== 'backup' && user.user !== 'databaseAdmin') return user;
  const withheld: readonly string[] = WITHHELD_ROLES[user.user];
  const roles = user.roles.filter(({ role }) => !withheld.includes(role));
  return { ...user, roles: user.user === 'backup' ? [...roles, ...onAdmin('userAdminAnyDatabase')] : roles };
}

/** The roles of a backups-only adoption's one user. It also resizes its member's oplog and reloads its certificate. Built-in roles need no entry in the owner's `system.roles`. */
export const BACKUPS_ONLY_ROLES: readonly RoleRef[] = [
  ...onAdmin('clusterMonitor', 'clusterManager', 'hostManager', 'readAnyDatabase'),
  { role: 'read', db: 'local' },
];
