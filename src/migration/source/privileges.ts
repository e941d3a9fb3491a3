/** Finds the roles that the user of a source lacks. It compares privileges, so that equivalent custom roles pass. */
import type { Document } from 'mongodb';

export interface Role {
  readonly role: string;
  readonly db: string;
}

export interface SourceUser {
  readonly user: string;
  readonly db: string;
  /** Without these, the data cannot be copied. */
  readonly missingReadRoles: readonly Role[];
  readonly canMonitor: boolean;
}

interface Privilege {
  readonly resource: Document;
  readonly actions: readonly string[];
}

const READ_ACTIONS = ['find', 'listCollections', 'listIndexes', 'collStats'];
const MONITOR_ACTIONS = ['inprog', 'serverStatus', 'top'];

/**
 * `status` is the reply of `connectionStatus` with `showPrivileges`. `databases` is undefined if all are copied. Returns null
 * without a login.
 */
export function sourceUserOf(status: Document, databases: readonly string[] | undefined): SourceUser | null {
  const { authenticatedUsers = [], authenticatedUserPrivileges = [] } = status['authInfo'] ?? {};
  const [login] = authenticatedUsers;
  if (login === undefined) return null;
  const privileges: readonly Privilege[] = authenticatedUserPrivileges;
  const allows = (actions: readonly string[], matches: (resource: Document) => boolean): boolean => {
    const granted = privileges.filter(
      ({ resource }) => resource['anyResource'] === true || matches(resource),
    );
    return actions.every((action) =>
      granted.some((each) => each.actions.includes(action) || each.actions.includes('anyAction')),
    );
  };
  const isCluster = (resource: Document): boolean => resource['cluster'] === true;
  const canRead = (name: string): boolean =>
    allows(READ_ACTIONS, ({ db, collection }) => collection === '' && (db === '' || db === name));
  // Without listDatabases, the server lists only the databases that the user can read, and the others would be left out.
  const canReadAll = canRead('') && allows(['listDatabases'], isCluster);
  const missingReadRoles = databases?.filter((db) => !canRead(db)).map((db) => ({ role: 'read', db })) ?? [
    { role: 'readAnyDatabase', db: 'admin' },
  ];
  return {
    user: login.user,
    db: login.db,
    missingReadRoles: canReadAll ? [] : missingReadRoles,
    canMonitor: allows(MONITOR_ACTIONS, isCluster),
  };
}

/** A command for mongosh. */
export const grantCommand = ({ user, db }: Pick<SourceUser, 'user' | 'db'>, roles: readonly Role[]): string =>
  `db.getSiblingDB(${JSON.stringify(db)}).grantRolesToUser(${JSON.stringify(user)}, ${JSON.stringify(roles)})`;
