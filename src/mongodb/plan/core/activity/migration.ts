/** The facts about a migration that other features depend on. */

import { valueAt } from '../../../../model/schema/paths.ts';
import type { ExpiryGoal } from '../../../../protocol/expiry.ts';
import type { Configured } from '../cluster.ts';
import type { Desired, State } from '../types.ts';
import type { Activity } from './activity.ts';

/** Earlier than any other decision, so that a restored state cannot pause the expiry of a database that serves. */
export const MIGRATION_EXPIRY: ExpiryGoal = { paused: true, at: 1 };

/** A migration is filling the database, which serves no applications yet. */
export const awaitsCutover = ({ migration }: Pick<State, 'migration'>): boolean =>
  migration !== undefined && migration.cutover === undefined;

export const BEFORE_CUTOVER = 'spec.migration has not been cut over yet';

export const migrationsUnderWay = (state: State): readonly Activity[] =>
  awaitsCutover(state) ? [{ kind: 'Migration', name: 'the cutover', text: BEFORE_CUTOVER }] : [];

type RoleRef = { readonly role: string; readonly db: string };

const BYPASSING_ROLES: readonly string[] = ['root', 'restore', '__system', 'pbmAnyAction'];
const BYPASSING_ACTIONS: readonly unknown[] = ['anyAction', 'bypassWriteBlockingMode'];

const allowsBypass = (privilege: unknown): boolean =>
  [valueAt(privilege, ['actions'])].flat().some((action) => BYPASSING_ACTIONS.includes(action));

/** Whether MongoDB lets a user with these roles write despite the write block. */
export function bypassesWriteBlock(held: readonly RoleRef[], declared: Desired['roles']): boolean {
  return held.some(({ role, db }) => {
    if (db === 'admin' && BYPASSING_ROLES.includes(role)) return true;
    const custom = declared.find((each) => each.role === role && each.db === db);
    if (custom === undefined) return false;
    const others = declared.filter((each) => each !== custom);
    return custom.privileges.some(allowsBypass) || bypassesWriteBlock(custom.roles, others);
  });
}

/** No user exists before the write block is in place, and none that could bypass it before the cutover. */
export const migrationWithholds = (
  { state, desired }: Configured,
  { roles }: { readonly roles: readonly RoleRef[] },
): boolean => awaitsCutover(state) && (!state.migration?.blocked || bypassesWriteBlock(roles, desired.roles));
