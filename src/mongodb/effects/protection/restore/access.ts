/** Gives Belay and the applications access to restored data. */
import type { MemberCommand } from '../../../../protocol/goalConfig.ts';
import { systemPrefix } from '../../../plan/core/activity/adoption.ts';
import { systemUsers } from '../../changes/users/systemUsers.ts';
import { command } from '../../core/commands.ts';
import type { Effect } from '../../core/effect.ts';
import { managedRoles } from '../../core/systemUsers.ts';
import type { Work } from '../../core/work.ts';
import { done, member } from '../../core/work.ts';

/** Also for shards and config servers: a process that restarts first can still see another replica set's previous primary. */
export function reopen(work: Work, via: string): Promise<Effect> {
  const { replicaSet } = member(work, via);
  const { reopening, epoch = 0 } = work.state.restore ?? {};
  const remove = reopening?.find(({ name }) => name === replicaSet)?.gone ?? [];
  return command(work, via, { kind: 'reopenReplicaSet', remove, epoch });
}

export const setUsers = (
  work: Work,
  via: string,
  change: Partial<Extract<MemberCommand, { kind: 'resetUsers' }>>,
): Promise<Effect> => command(work, via, { kind: 'resetUsers', roles: [], users: [], drop: [], ...change });

export async function resetSystemUsers(work: Work, via: string): Promise<Effect> {
  const { state, desired } = work;
  const users = await systemUsers(work);
  const effect = await setUsers(work, via, { roles: managedRoles(desired, systemPrefix(state)), users });
  // The users are set even if a declared role is invalid, which the user planner reports.
  return effect.outcome.kind === 'failed' && effect.outcome.code === 'RoleRejected' ? done({}) : effect;
}
