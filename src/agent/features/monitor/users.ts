/** Lists the users of a replica set, and finds the administrators by the privileges of their roles. */
import type { Document, MongoClient } from 'mongodb';
import { type DatabaseUser, MAX_LISTED_USERS, type UserList } from '../../../protocol/access.ts';
import { isDisabled } from '../../core/database/disabledPasswords.ts';

/** Any of these lets a user gain other rights or control the servers, whatever its resource. */
const CONTROLLING = new Set([
  'anyAction',
  'internal',
  'impersonate',
  'createUser',
  'changePassword',
  'grantRole',
  'shutdown',
  'replSetConfigure',
  'setParameter',
  'addShard',
]);
const ON_DATA = new Set(['find', 'insert', 'update', 'remove', 'dropCollection', 'dropDatabase']);

interface Privilege {
  readonly resource: { readonly anyResource?: boolean; readonly db?: string; readonly collection?: string };
  readonly actions: readonly string[];
}

export function isAdministrative({ resource: { anyResource, db, collection }, actions }: Privilege): boolean {
  const isEverything = anyResource === true || (db === '' && collection === '');
  const isAccounts = ['', 'admin'].includes(db ?? '-') && /^system\.(users|roles)$/.test(collection ?? '');
  return actions.some(
    (action) => CONTROLLING.has(action) || ((isEverything || isAccounts) && ON_DATA.has(action)),
  );
}

const TEXT = { $type: 'string' };
/** A document that was written by hand must not hide the other users. The server lets nobody log in with a malformed one. */
const WELL_FORMED = {
  user: TEXT,
  db: TEXT,
  roles: { $type: 'array', $not: { $elemMatch: { $not: { $type: 'object' } } } },
  $nor: [{ roles: { $elemMatch: { $nor: [{ role: TEXT, db: TEXT }] } } }],
};

const roleId = ({ db, role }: Document): string => `${db}.${role}`;

export async function readUsers(client: MongoClient): Promise<UserList> {
  const admin = client.db('admin');
  const reading = { readPreference: 'primaryPreferred' } as const;
  const documents = await admin
    .collection('system.users')
    .find(WELL_FORMED, { projection: { customData: 0 }, ...reading })
    .toArray();
  const held = new Map<string, Document>(
    documents.flatMap(({ roles }) => (roles as Document[]).map((role) => [roleId(role), role] as const)),
  );
  const { roles = [] } =
    held.size === 0
      ? {}
      : await admin.command({ rolesInfo: [...held.values()], showPrivileges: true }, reading);
  const administrative = new Set(
    (roles as Document[])
      .filter(({ inheritedPrivileges = [] }) => inheritedPrivileges.some(isAdministrative))
      .map(roleId),
  );
  const users = documents
    .map(
      (document): DatabaseUser => ({
        user: document['user'],
        db: document['db'],
        roles: document['roles'].map(({ role, db }: Document) => ({ role, db })),
        administrative: document['roles'].some((role: Document) => administrative.has(roleId(role))),
        disabled: isDisabled(document),
      }),
    )
    .sort((a, b) => Number(b.administrative) - Number(a.administrative));
  return { users: users.slice(0, MAX_LISTED_USERS), omitted: Math.max(0, users.length - MAX_LISTED_USERS) };
}
