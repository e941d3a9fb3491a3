/** The users that exist in MongoDB although no document declares them. */

import { belay } from '../../../../base/commandLine.ts';
import type { TaskResults } from '../../../../base/objectTypes.ts';
import { DAY, type Millis } from '../../../../base/units.ts';
import { type MongoDBStatus, SYSTEM_USERNAMES } from '../../../../model/index.ts';
import { COPY_USER } from '../../../../model/kinds/migration.ts';
import { manual } from '../../../../model/remedies/remedy.ts';
import type { UserName } from '../../../../protocol/access.ts';
import { systemPrefix } from '../../core/activity/adoption.ts';
import { awaitsCutover } from '../../core/activity/migration.ts';
import { type ProblemDraft, problem } from '../../core/problems.ts';
import type { Desired, State } from '../../core/types.ts';
import { isDataAccessUser } from './dataAccess.ts';
import type { AppliedUser } from './types.ts';

export interface UndeclaredUser {
  /** Like `db.username`. */
  readonly name: string;
  readonly shard?: string;
  /** It has administrative roles, and can log in. */
  readonly isAdministrator: boolean;
  /** When it was first seen as an administrator, while that is recent. */
  readonly newSince?: Millis;
}

declare module '../../../../base/objectTypes.ts' {
  interface TaskResults {
    readonly undeclaredUsers?: readonly UndeclaredUser[];
  }
}

const NEW_FOR: Millis = 7 * DAY;
const MAX_NAMES = 20;

/** The user that Belay manages under this name. One that was found with another password is not Belay's. */
export const appliedUserOf = (state: State, { user, db }: UserName): AppliedUser | undefined =>
  state.users.find((each) => each.username === user && each.db === db && !each.unproven?.other);

/** A reserved name counts as Belay's only where Belay has created that user. */
export function originOf(
  state: State,
  name: UserName,
  isOnShard: boolean,
): 'declared' | 'system' | 'undeclared' {
  const isSystem = SYSTEM_USERNAMES.some((user) => systemPrefix(state) + user === name.user);
  if (name.db === 'admin' && (isSystem || (name.user === COPY_USER && awaitsCutover(state)))) return 'system';
  const applied = isOnShard ? undefined : appliedUserOf(state, name);
  if (applied === undefined) return 'undeclared';
  return isDataAccessUser(applied) ? 'system' : 'declared';
}

/** Marks the administrators that `before` lacks as new. Without `before`, the users came with the data, and none is new. */
export function withNewAdministrators(
  found: readonly UndeclaredUser[],
  before: readonly UndeclaredUser[] | undefined,
  now: Millis,
): readonly UndeclaredUser[] {
  const keyOf = ({ name, shard = '' }: UndeclaredUser): string => `${shard}/${name}`;
  const known = new Map(before?.map((user) => [keyOf(user), user]));
  return found.map(({ newSince: _, ...user }) => {
    if (!user.isAdministrator || before === undefined) return user;
    const earlier = known.get(keyOf(user));
    const newSince = earlier?.isAdministrator ? earlier.newSince : now;
    return newSince === undefined || now - newSince >= NEW_FOR ? user : { ...user, newSince };
  });
}

export const newAdministratorProblems = (
  { namespace, name: database }: Pick<Desired, 'namespace' | 'name'>,
  { undeclaredUsers = [] }: TaskResults = {},
): readonly ProblemDraft[] =>
  undeclaredUsers
    .filter(({ newSince }) => newSince !== undefined)
    .map(({ name, shard }) => {
      const subject = shard === undefined ? name : `${name} on ${shard}`;
      const lockOut = belay(namespace, 'lock-out', '--user', `${database}/${name}`);
      const message = `the new user ${subject} has administrative roles, and no MongoDBUser declares it`;
      const remedy = manual(`if you know the user, declare it as a MongoDBUser; otherwise run ${lockOut}`);
      return { ...problem('NewAdministrator', message, remedy), subject };
    });

export const undeclaredStatus = ({
  undeclaredUsers = [],
}: TaskResults = {}): Pick<MongoDBStatus, 'undeclaredUsers'> =>
  undeclaredUsers.length === 0
    ? {}
    : { undeclaredUsers: [...new Set(undeclaredUsers.map(({ name }) => name))].slice(0, MAX_NAMES) };
