/** Ends the connections of one database's users for a request. */

import { asBelayError } from '../../../base/error.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { endSessions, logOut, type Server } from '../../../mongodb/effects/changes/users/logOut.ts';
import { findSystemLogin } from '../../../mongodb/effects/core/systemLogin.ts';
import { databaseKeyOf } from '../../../mongodb/effects/protection/backup/catalog/objects.ts';
import { appliedUserOf } from '../../../mongodb/plan/changes/users/undeclared.ts';
import { desiredFrom } from '../../../mongodb/plan/spec/desired.ts';
import type { LoggedOutUser, LogOutRequest } from '../../../protocol/access.ts';
import type { MissingMember } from '../../../protocol/queries.ts';
import type { ApiDeps } from '../../deps.ts';
import { stateOf } from '../../objects/scene.ts';

/** The members and routers that have an agent. A shard has users of its own, besides those that the routers accept. */
export const serversOf = ({
  status,
}: StoredObject<'MongoDB'>): readonly (Server & { readonly isShard: boolean })[] =>
  (status?.members ?? []).flatMap(({ name, hostName, serviceId, role, replicaSet = '', state }) =>
    hostName === undefined || serviceId === undefined
      ? []
      : {
          name,
          host: hostName,
          serviceId,
          replicaSet: role === 'router' ? null : replicaSet,
          isPrimary: state === 'PRIMARY',
          isShard: role === 'shard',
        },
  );

/** The database in which Belay has created or taken over this user. Null if a user of that name would be somebody else's. */
export async function databaseWith(
  deps: Pick<ApiDeps, 'store'>,
  user: StoredObject<'MongoDBUser'>,
): Promise<StoredObject<'MongoDB'> | null> {
  const database = await deps.store.get(databaseKeyOf(user));
  const state = database && (await stateOf(deps, desiredFrom(database)));
  const applied = state && appliedUserOf(state, { user: user.spec.username, db: user.spec.db });
  return applied?.uid === user.metadata.uid ? database : null;
}

/** Returns the replica sets, members and routers that have not confirmed it. A user of the same name on a shard is disabled. */
export async function endConnections(
  { agents, secrets }: Pick<ApiDeps, 'agents' | 'secrets'>,
  database: StoredObject<'MongoDB'>,
  users: readonly LogOutRequest[],
): Promise<readonly MissingMember[]> {
  const servers = serversOf(database);
  if (servers.length === 0) return [{ member: database.metadata.name, reason: 'it has no running member' }];
  const names = users.map(({ user, db }) => ({ user, db }));
  const loggedOut = new Map<string | null, readonly LoggedOutUser[]>();
  const failed: MissingMember[] = [];
  await Promise.all(
    [...Map.groupBy(servers, ({ replicaSet }) => replicaSet)].map(async ([replicaSet, members]) => {
      if (replicaSet === null) return;
      const requests = members[0]?.isShard
        ? names.map((name) => ({ ...name, disable: true as const }))
        : users;
      await logOut(agents, members, requests).then(
        (changed) => loggedOut.set(replicaSet, changed),
        (failure) => failed.push({ member: replicaSet, reason: asBelayError(failure).message }),
      );
    }),
  );
  const usersOn = ({ replicaSet }: Server): readonly LoggedOutUser[] =>
    loggedOut.get(replicaSet) ?? names.map((name) => ({ ...name, userId: null }));
  const routerLogin = await findSystemLogin(secrets, database.metadata.uid, 'clusterAdmin');
  return [...failed, ...(await endSessions(agents, servers, usersOn, routerLogin))];
}
