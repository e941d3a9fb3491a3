/** What the effects of a restore's stages share, such as giving Belay and the applications access to restored data. */

import { asBelayError, check } from '../../../../base/error.ts';
import type { MemberCommand } from '../../../../protocol/goalConfig.ts';
import type { StorageTarget } from '../../../../protocol/storage.ts';
import { systemPrefix } from '../../../plan/core/activity/adoption.ts';
import { type PlannerInput, withViews } from '../../../plan/core/planner.ts';
import { loadingUsers, returningUsersOf } from '../../../plan/protection/restore/returningUsers.ts';
import type { ActiveRestore, RestoreSource, StageStep } from '../../../plan/protection/restore/types.ts';
import { invalidateRouterCaches, systemUsers } from '../../changes/users/systemUsers.ts';
import { command, commandAs } from '../../core/commands.ts';
import type { Effect } from '../../core/effect.ts';
import { managedRoles } from '../../core/systemUsers.ts';
import { done, failed, member, type StepEffect, type Work } from '../../core/work.ts';

type StageEffect = (work: Work, via: string, restore: ActiveRestore, target: string) => Promise<Effect>;

export const NOT_RESTORABLE = 'BackupNotRestorable';
export const CHECK_FAILED = 'RestoreCheckFailed';

/** Every stage is idempotent, so errors and lost replies alike are retried until its time limit. */
export const stage =
  (effect: StageEffect): StepEffect<StageStep> =>
  async (work, { via, target }) => {
    const restore = work.state.restore?.active;
    check(restore !== undefined, 'restore', 'a restore step needs an active restore');
    const failure = ({ code = 'NoAnswer', message }: { code?: string; message: string }): Effect =>
      failed(code, message, [NOT_RESTORABLE, CHECK_FAILED].includes(code) ? 'never' : 'later');
    try {
      const result = await effect(work, via, restore, target);
      return result.outcome.kind === 'done' ? result : failure(result.outcome);
    } catch (error) {
      return failure(asBelayError(error));
    }
  };

export const setWriteBlock = (blocked: boolean): StepEffect<StageStep> =>
  stage(async (work, via, { namespaces }) => {
    const effect = await commandAs(work, via, 'backup', { kind: 'setWriteBlock', blocked });
    // The readers of restored collections have their roles again.
    if (!blocked && namespaces.length > 0) await invalidateRouterCaches(work, via);
    return effect;
  });

export const inputOf = ({ state, desired, reading, clock }: Work): PlannerInput =>
  withViews({ state, desired, observed: reading, now: clock.now() });

export const sourceStorageOf = (work: Work, source: RestoreSource): Promise<StorageTarget> =>
  work.storages.resolve(source.namespace, source.storage, source.prefix);

/**
 * Reopens a replica set after a restore. Shards and config servers need it too: a process that
 * restarts first can still see another replica set's previous primary.
 */
export function reopen(work: Work, via: string): Promise<Effect> {
  const { replicaSet } = member(work, via);
  const { reopening, epoch = 0 } = work.state.restore ?? {};
  const remove = reopening?.find(({ name }) => name === replicaSet)?.gone ?? [];
  return command(work, via, { kind: 'reopenReplicaSet', remove, epoch });
}

type UserChange = Partial<Extract<MemberCommand, { kind: 'resetUsers' }>>;

export const setUsers = (work: Work, via: string, change: UserChange): Promise<Effect> =>
  command(work, via, { kind: 'resetUsers', roles: [], users: [], drop: [], ...change });

export async function resetSystemUsers(
  work: Work,
  via: string,
  change: UserChange = {},
  isWanted: (user: string) => boolean = () => true,
): Promise<Effect> {
  const { state, desired } = work;
  const users = (await systemUsers(work)).filter(({ user }) => isWanted(user));
  const effect = await setUsers(work, via, {
    roles: managedRoles(desired, systemPrefix(state)),
    users,
    ...change,
  });
  // The users are set even if a declared role is invalid, which the user planner reports.
  return effect.outcome.kind === 'failed' && effect.outcome.code === 'RoleRejected' ? done() : effect;
}

/** Gives Belay access to restored data, and drops the users that must not return with it. */
export function resetUsers(work: Work, via: string): Promise<Effect> {
  const { state } = work;
  const restore = state.restore?.active;
  // After a failure, the members may still have the present data.
  if (restore === undefined || restore.outcome !== undefined) return resetSystemUsers(work, via);
  const { isForeign, dropped } = returningUsersOf(inputOf(work), restore);
  const drop = dropped.map((name) => {
    const dot = name.indexOf('.');
    return { db: name.slice(0, dot), user: name.slice(dot + 1) };
  });
  const own = [...loadingUsers(state, restore), `${systemPrefix(state)}databaseAdmin`];
  return resetSystemUsers(work, via, { drop, ...(isForeign && { dropAllBut: own }) });
}
