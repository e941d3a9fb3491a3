/** The users of the MCP server. They take the steps of a MongoDBUser, and appear in no member's configuration. */
import type { MongoDBStatus } from '../../../../model/index.ts';
import { MCP_READER, MCP_WRITER } from '../../../../model/kinds/dataAccess.ts';
import type { Configured } from '../../core/cluster.ts';
import { UNCONFIRMED } from '../../core/limits.ts';
import type { State } from '../../core/types.ts';
import type { AppliedUser, DesiredUser } from './types.ts';

const UID_PREFIX = 'data-access/';

export const isDataAccessUser = ({ uid }: { readonly uid: string }): boolean => uid.startsWith(UID_PREFIX);

/** Prefix of the user's sealed passwords. A rotation uses a new name, so it can be repeated after a crash. */
export const dataAccessSecrets = (state: State, userUid: string): string =>
  `clusters/${state.uid}/${userUid}/`;

/** A name that a MongoDBUser already has is left to it. */
export function dataAccessUsers({ desired: { dataAccess }, state }: Configured): readonly DesiredUser[] {
  if (dataAccess === undefined) return [];
  const databases = [...new Set(dataAccess.databases)].sort();
  return (dataAccess.readWrite ? [MCP_READER, MCP_WRITER] : [MCP_READER])
    .filter(
      (name) => !state.users.some((u) => u.username === name && u.db === 'admin' && !isDataAccessUser(u)),
    )
    .map((username) => {
      const uid = UID_PREFIX + username;
      const role = username === MCP_WRITER ? 'readWrite' : 'read';
      const rotation = state.dataAccessRotations?.[username] ?? 'initial';
      return {
        uid,
        name: username,
        username,
        db: 'admin',
        roles:
          databases.length === 0
            ? [{ role: `${role}AnyDatabase`, db: 'admin' }]
            : databases.map((db) => ({ role, db })),
        passwordRef: `${dataAccessSecrets(state, uid)}${rotation}/password`,
        passwordFingerprint: rotation,
        deleting: false,
      };
    });
}

export const grantOf = ({ roles, passwordRef }: DesiredUser): NonNullable<AppliedUser['grant']> => ({
  roles,
  passwordRef,
});

const grantKey = ({ roles, passwordRef }: ReturnType<typeof grantOf>): string =>
  [passwordRef, ...roles.map(({ role, db }) => `${db}.${role}`)].join(' ');

/** The database has confirmed exactly these roles and this password. */
export const isGranted = (state: State, user: DesiredUser): boolean =>
  state.users.some(
    ({ uid, hash, grant }) =>
      uid === user.uid && hash !== UNCONFIRMED && grant && grantKey(grant) === grantKey(user),
  );

/** A command whose reply is lost may still have changed the user. */
export const withGrantUnconfirmed = (state: State, user: { readonly uid: string }): State =>
  isDataAccessUser(user)
    ? { ...state, users: state.users.map((u) => (u.uid === user.uid ? { ...u, hash: UNCONFIRMED } : u)) }
    : state;

export function dataAccessStatus({ desired, state }: Configured): Pick<MongoDBStatus, 'dataAccess'> {
  const users = state.users.flatMap(({ username, grant }) =>
    grant ? [{ username, roles: grant.roles }] : [],
  );
  if (desired.dataAccess === undefined && users.length === 0) return {};
  users.sort((a, b) => (a.username < b.username ? -1 : 1));
  return { dataAccess: { server: 'mongodb-mcp-server', users } };
}

export const dataAccessWarnings = (state: State): readonly string[] =>
  state.users
    .filter(isDataAccessUser)
    .flatMap(({ uid, username }) =>
      state.retries
        .filter(({ member }) => member === uid || member === `admin.${username}`)
        .map(({ message }) => `spec.dataAccess: user ${username} is not up to date: ${message}`),
    );
