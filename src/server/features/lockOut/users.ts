/** Reads the users of a database from its members. */

import { asBelayError } from '../../../base/error.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { askServer, type Server } from '../../../mongodb/effects/changes/users/logOut.ts';
import { originOf } from '../../../mongodb/plan/changes/users/undeclared.ts';
import type { State } from '../../../mongodb/plan/core/types.ts';
import { recoveryUserOf } from '../../../mongodb/plan/protection/restore/state.ts';
import { desiredFrom } from '../../../mongodb/plan/spec/desired.ts';
import { type DatabaseUser, type UserList, type UserName, userList } from '../../../protocol/access.ts';
import type { ApiDeps } from '../../deps.ts';
import { stateOf } from '../../objects/scene.ts';
import { serversOf } from '../connections/logOut.ts';

export interface FoundUser extends DatabaseUser {
  readonly origin: ReturnType<typeof originOf>;
  readonly shard?: string;
}

export interface DatabaseUsers {
  readonly state: State;
  readonly users: readonly FoundUser[];
  /** The replica sets that did not answer. `shard` is absent for the one that has the applications' users. */
  readonly missing: readonly { readonly shard?: string; readonly reason: string }[];
  readonly omitted: number;
}

/** The name by which commands know a user without a MongoDBUser. */
export const userIdOf = (database: StoredObject, { db, user }: UserName): string =>
  `${database.metadata.name}/${db}.${user}`;

/** A logical restore logs in as a temporary user of its own. */
const isRecoveryUser = ({ restore }: State, { db, user }: UserName): boolean =>
  db === 'admin' && restore?.active != null && user === recoveryUserOf(restore.active);

/** Asks the primary, or else the other members in turn. The reason is that of the first failure. */
async function askReplicaSet(
  { agents }: Pick<ApiDeps, 'agents'>,
  members: readonly Server[],
): Promise<UserList | { readonly reason: string }> {
  let reason: string | undefined;
  for (const member of members.toSorted((a, b) => Number(b.isPrimary) - Number(a.isPrimary)))
    try {
      return userList.parse(await askServer(agents, member, { kind: 'users', serviceId: member.serviceId }));
    } catch (failure) {
      reason ??= `${member.name}: ${asBelayError(failure).message}`;
    }
  return { reason: reason ?? 'it has no running member' };
}

/** The shards' copies of the system users are left out. */
export async function readUsers(
  deps: Pick<ApiDeps, 'store' | 'agents'>,
  database: StoredObject<'MongoDB'>,
): Promise<DatabaseUsers> {
  const members = serversOf(database).filter(({ replicaSet }) => replicaSet !== null);
  const before = await stateOf(deps, desiredFrom(database));
  const listed: (DatabaseUser & { readonly shard?: string })[] = [];
  const missing: DatabaseUsers['missing'][number][] =
    members.length === 0 ? [{ reason: 'it has no running member' }] : [];
  let omitted = 0;
  for (const [replicaSet, set] of Map.groupBy(members, (member) => member.replicaSet ?? '')) {
    const shard = set[0]?.isShard ? { shard: replicaSet } : {};
    const answer = await askReplicaSet(deps, set);
    if ('reason' in answer) missing.push({ ...shard, ...answer });
    else {
      listed.push(...answer.users.map((user) => ({ ...user, ...shard })));
      omitted += answer.omitted;
    }
  }
  // Belay records a user before it creates it, and forgets it after it has dropped it, so one of the two states knows each of its users.
  const state = await stateOf(deps, desiredFrom(database));
  const users = listed
    .map((user) => {
      const origins = [state, before].map((each) =>
        isRecoveryUser(each, user) ? 'system' : originOf(each, user, user.shard !== undefined),
      );
      return { ...user, origin: origins.find((origin) => origin !== 'undeclared') ?? 'undeclared' } as const;
    })
    .filter(({ shard, origin }) => shard === undefined || origin !== 'system');
  return { state, users, missing, omitted };
}
