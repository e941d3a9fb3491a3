/** Connection strings: the only API response that contains a database password. */

import type { Connection } from '../../../api/connections.ts';
import { belay } from '../../../base/commandLine.ts';
import { equalValues } from '../../../base/equal.ts';
import { BelayError, notFound, refused } from '../../../base/error.ts';
import { Secret } from '../../../base/secret.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { SYSTEM_USERNAMES } from '../../../model/index.ts';
import { suppliedCaPem } from '../../../mongodb/effects/changes/tls/supplied.ts';
import { passwordSecret } from '../../../mongodb/effects/changes/users/userObjects.ts';
import { userConnectionString, withCredentials } from '../../../mongodb/effects/core/connection.ts';
import { systemPasswordSecret } from '../../../mongodb/effects/core/names.ts';
import { systemUsername } from '../../../mongodb/effects/core/systemLogin.ts';
import { databaseKeyOf } from '../../../mongodb/effects/protection/backup/catalog/objects.ts';
import { ownerManages, staysWithOwner } from '../../../mongodb/plan/core/activity/adoption.ts';
import { connectionString } from '../../../mongodb/plan/core/topology.ts';
import type { State } from '../../../mongodb/plan/core/types.ts';
import { ownersConnectionString } from '../../../mongodb/plan/external/adoption/ownersConnection.ts';
import { desiredFrom } from '../../../mongodb/plan/spec/desired.ts';
import { knownStatus } from '../../../mongodb/plan/status/status.ts';
import type { ApiDeps } from '../../deps.ts';
import { refuseWatched } from '../../objects/watched.ts';

/** Includes the password if `user` is given. Throws `NotReady` until every member has an address. */
export async function connectionOf(
  deps: Pick<ApiDeps, 'store' | 'secrets' | 'databaseCaPem'>,
  object: StoredObject<'MongoDB'>,
  user: string | undefined,
): Promise<Connection> {
  refuseWatched(object);
  const desired = desiredFrom({ metadata: object.metadata, spec: object.spec });
  const stored = await deps.store.loadState(object.metadata.uid);
  const state = stored === null ? undefined : withoutForeignMembers(stored.value as State, object.status);
  const hasOwner = state !== undefined && staysWithOwner({ state, desired });
  if (hasOwner && user !== undefined)
    throw refused(
      `${ownerManages(desired.name)} and its users`,
      "omit the user, and add one of the owner's to the connection string",
    );
  const plain =
    state === undefined ? null : (hasOwner ? ownersConnectionString : connectionString)(state, desired);
  if (state === undefined || plain === null) {
    throw new BelayError('NotReady', `${object.metadata.name} has no address yet`, {
      fix: `wait for it: ${belay(object.metadata.namespace, 'wait', 'mongodb', object.metadata.name, '--for', 'Ready')}`,
    });
  }
  const belayCaPem = await deps.databaseCaPem(state.uid);
  const supplied = await suppliedCaPem(deps.secrets, state);
  const cas = supplied === null ? { caPem: belayCaPem } : { caPem: supplied, belayCaPem };
  const tls = desired.tlsMode !== 'disabled';
  const external = knownStatus(object.status)?.publicConnectionString;
  if (user === undefined)
    return { connectionString: plain, ...(external && { publicConnectionString: external }), tls, ...cas };
  const login = await findLogin(deps, object, user);
  const uri = userConnectionString(state, desired, login);
  return {
    connectionString: uri?.reveal() ?? plain,
    ...(external && { publicConnectionString: withCredentials(external, login).reveal() }),
    tls,
    ...cas,
    username: login.username,
    ...(login.warning && { warning: login.warning }),
    ...(login.password === null ? {} : { password: login.password.reveal() }),
  };
}

/** The CAs that clients must trust; undefined without TLS, and before the database has been reconciled. */
export async function clientCaPem(
  deps: Pick<ApiDeps, 'store' | 'secrets' | 'databaseCaPem'>,
  { metadata, spec }: StoredObject<'MongoDB'>,
): Promise<string | undefined> {
  const stored = spec.security?.tls?.mode === 'disabled' ? null : await deps.store.loadState(metadata.uid);
  if (stored === null) return undefined;
  return (await suppliedCaPem(deps.secrets, stored.value as State)) ?? deps.databaseCaPem(metadata.uid);
}

/** A user's connection string for a log, with the word PASSWORD in place of the password. */
export function withPlaceholder(plain: string, user: StoredObject<'MongoDBUser'>): string {
  const password = passwordSecret(user) === null ? null : new Secret('PASSWORD');
  return withCredentials(plain, { ...user.spec, password }).reveal();
}

/** Omits members that last reported another replica set's id. */
function withoutForeignMembers(state: State, status: unknown): State {
  const { conditions = [], endpoints = [] } = knownStatus(status) ?? {};
  const split = conditions.some(({ type, reason }) => type === 'Blocked' && reason === 'SplitIdentity');
  if (!split) return state;
  const listed = new Set(endpoints.map((endpoint) => endpoint.member));
  return { ...state, members: state.members.filter((m) => listed.has(m.name)) };
}

interface FoundLogin {
  readonly username: string;
  readonly db: string;
  readonly password: Secret<string> | null;
  readonly warning?: string;
}

function loginWarning({ metadata, status }: StoredObject<'MongoDBUser'>): Pick<FoundLogin, 'warning'> {
  if (status?.phase === undefined || status.phase === 'Ready') return {};
  const state =
    status.phase === 'Failed'
      ? 'has failed, so this login may not work'
      : 'is not applied, so this login may not work yet';
  return { warning: `MongoDBUser ${metadata.name} ${state}: ${status.message}` };
}

/** A MongoDBUser of this cluster by its object name or user name, else one of the system users. */
export async function findLogin(
  deps: Pick<ApiDeps, 'store' | 'secrets'>,
  cluster: StoredObject<'MongoDB'>,
  user: string,
): Promise<FoundLogin> {
  const { namespace, name, uid } = cluster.metadata;
  const { items } = await deps.store.list({ kind: 'MongoDBUser', namespace });
  const own = items.filter((each) => equalValues(databaseKeyOf(each), { kind: 'MongoDB', namespace, name }));
  const found = own.find((o) => o.metadata.name === user) ?? own.find((o) => o.spec.username === user);
  if (found !== undefined) {
    const path = passwordSecret(found);
    return {
      username: found.spec.username,
      db: found.spec.db,
      password: path === null ? null : await deps.secrets.get(path),
      ...loginWarning(found),
    };
  }
  if ((SYSTEM_USERNAMES as readonly string[]).includes(user)) {
    return {
      username: await systemUsername(deps.secrets, uid, user),
      db: 'admin',
      password: await deps.secrets.get(systemPasswordSecret(uid, user)),
    };
  }
  const known = [...own.map((o) => o.metadata.name), ...SYSTEM_USERNAMES].join(', ');
  throw notFound(`${name} has no user ${user}`, `users: ${known}`);
}
