/** Effects on the system users in the database, and the command that all changes of users share. */

import { asBelayError } from '../../../../base/error.ts';
import type { Secret } from '../../../../base/secret.ts';
import { SYSTEM_USERNAMES } from '../../../../model/index.ts';
import type { CommandOutcome, ManagedUser, MemberCommand } from '../../../../protocol/goalConfig.ts';
import { oldestVersion, systemUsersHash } from '../../../plan/changes/users/users.ts';
import { systemPrefix } from '../../../plan/core/activity/adoption.ts';
import { awaitsCutover } from '../../../plan/core/activity/migration.ts';
import { rotationUnderWay } from '../../../plan/core/activity/passwordRotation.ts';
import type { Step } from '../../../plan/core/decisions.ts';
import { views } from '../../../plan/core/interpret.ts';
import { command, outcomeOf, runAs } from '../../core/commands.ts';
import type { Effect } from '../../core/effect.ts';
import {
  beforeCutover,
  managedRoles,
  removedRoles,
  type SystemUsername,
  systemUser,
  USER_ADMIN,
} from '../../core/systemUsers.ts';
import { done, failed, member, ref, type Work } from '../../core/work.ts';
import { endSessions, logOut, type Server } from './logOut.ts';

export async function createFirstUser(work: Work, via: string): Promise<Effect> {
  const { password } = await work.credentials.login(work.state.uid, USER_ADMIN);
  return command(work, via, { kind: 'createFirstUser', user: currentUser(work, USER_ADMIN, password) });
}

function currentUser({ desired, state }: Work, name: SystemUsername, password: Secret<string>): ManagedUser {
  const user = systemUser(name, oldestVersion(state, desired), password, systemPrefix(state));
  return awaitsCutover(state) ? beforeCutover(user) : user;
}

export function systemUsers(work: Work): Promise<readonly ManagedUser[]> {
  return Promise.all(
    SYSTEM_USERNAMES.map(async (name) => {
      const { password } = await work.credentials.login(work.state.uid, name);
      return currentUser(work, name, password);
    }),
  );
}

export async function reconcileSystemUsers(work: Work, via: string): Promise<Effect> {
  const { desired, state, credentials } = work;
  const users = await systemUsers(work);
  const as = await credentials.login(state.uid);
  const set = state.replicaSets.find(({ name }) => name === member(work, via).replicaSet);
  const what: MemberCommand = {
    kind: 'reconcileUsers',
    as,
    roles: managedRoles(desired, systemPrefix(state)),
    dropRoles: removedRoles(set?.usersHash ?? null, desired),
    users,
    drop: [],
  };
  const effect = await command(work, via, what, { usersHash: systemUsersHash({ desired, state }) });
  if (set?.stage === 'ready') await refreshRouters(work, via, effect);
  return effect;
}

/** Best effort: a router that misses the invalidation refreshes its cache by itself. */
async function refreshRouters(work: Work, via: string, { outcome }: Effect): Promise<void> {
  if (outcome.kind === 'done' && member(work, via).role === 'configServer')
    await invalidateRouterCaches(work, via);
}

/** Changes one replica set. After a crash or a lost reply, userAdmin may have either password. */
export async function rotateUsers(work: Work, step: Extract<Step, { kind: 'rotateUsers' }>): Promise<Effect> {
  const { state, credentials } = work;
  const users = await Promise.all(
    step.users.map(async (name) => {
      const user = name as SystemUsername;
      const next =
        (await credentials.stagedLogin(state.uid, user)) ?? (await credentials.login(state.uid, user));
      return currentUser(work, user, next.password);
    }),
  );
  const effect = { outcome: outcomeOf(await changeUsers(work, step.via, { users })) };
  const endsConnections =
    effect.outcome.kind === 'done' && rotationUnderWay(state)?.unconfirmed !== undefined;
  const servers = endsConnections ? serversOfSet(work, step.via) : [];
  const names = users.map(({ user, db }) => ({ user, db }));
  const loggedOut = endsConnections
    ? await logOut(
        work.agents,
        servers.filter(({ isPrimary }) => isPrimary),
        names,
      )
    : null;
  // A router may accept only the old userAdmin password, which the next step discards.
  await refreshRouters(work, step.via, effect);
  if (loggedOut === null) return effect;
  const login =
    (await credentials.stagedLogin(state.uid, 'clusterAdmin')) ??
    (await credentials.login(state.uid, 'clusterAdmin'));
  const unconfirmed = await endSessions(work.agents, servers, () => loggedOut, login);
  return done({ unconfirmed: unconfirmed.map(({ member }) => member) });
}

/** The servers that accept the users of a primary's replica set. The routers accept those of the config servers. */
function serversOfSet(work: Work, via: string): readonly Server[] {
  const primary = member(work, via);
  return work.state.members
    .filter(
      ({ role, replicaSet, activated }) =>
        activated !== null &&
        (role === 'router' ? primary.role === 'configServer' : replicaSet === primary.replicaSet),
    )
    .map((each) => ({
      ...ref(each),
      name: each.name,
      replicaSet: each.role === 'router' ? null : each.replicaSet,
      isPrimary: each.name === via,
    }));
}

/** The agent changes only the users and roles that `change` lists. */
export const changeUsers = (
  work: Work,
  via: string,
  change: Partial<Extract<MemberCommand, { kind: 'reconcileUsers' }>>,
  user: SystemUsername = USER_ADMIN,
): Promise<CommandOutcome> =>
  runAs(work, via, user, { kind: 'reconcileUsers', roles: [], users: [], drop: [], ...change });

/**
 * Routers cache users and roles for 30 seconds by default. Invalidates the cache of every reachable router but `via`, which
 * made the change, and returns the first failure. An agent that predates `invalidateCache` does nothing.
 */
export async function invalidateRouterCaches(work: Work, via: string): Promise<Effect | null> {
  const routers = views(work.state, work.reading).filter(
    ({ member, database }) => member.role === 'router' && member.name !== via && database !== null,
  );
  const failures = await Promise.all(
    routers.map(async ({ member }) => {
      const cause = await changeUsers(work, member.name, { invalidateCache: true }).then(
        (answer) => (answer.kind === 'done' ? null : answer.message),
        (failure) => asBelayError(failure).message,
      );
      if (cause === null) return null;
      return failed('LoginNotConfirmed', `router ${member.name} has not refreshed its user cache: ${cause}`);
    }),
  );
  return failures.find((failure) => failure !== null) ?? null;
}
