/**
 * Decides which users of restored data get no access. Agents disable them before the data is served. Belay then drops those that
 * are revoked, and sets the current passwords of the declared ones.
 */

import { judgeAccess, type Revocable } from '../../../../base/revocations.ts';
import { HOUR, type Millis } from '../../../../base/units.ts';
import { EXTERNAL_DB, SYSTEM_USERNAMES } from '../../../../model/kinds/user.ts';
import { databaseOf } from '../../../../protocol/backupDirectory.ts';
import type { DisabledUsers } from '../../../../protocol/dataDirectory.ts';
import { dataAccessUsers } from '../../changes/users/dataAccess.ts';
import type { DesiredUser } from '../../changes/users/types.ts';
import { hasRevokedPassword } from '../../changes/users/users.ts';
import { systemPrefix } from '../../core/activity/adoption.ts';
import { awaitsClone } from '../../core/activity/restore.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { State } from '../../core/types.ts';
import { managedUsersOf } from '../backup/state.ts';
import { isOwnData } from './origin.ts';
import { filesNameOf, restoredUntil } from './source.ts';
import { keptFor, recoveryUserOf } from './state.ts';
import type { AcceptedRestore, ActiveRestore, RestoreSource } from './types.ts';

export type Returning = Pick<
  AcceptedRestore,
  'source' | 'time' | 'undo' | 'namespaces' | 'access' | 'allUsers'
>;

/** All names are like `db.name`. */
export interface ReturningUsers {
  /** The data is another database's, so none of its users stays, whether or not Belay knows its name. */
  readonly isForeign: boolean;
  readonly dropped: readonly string[];
  /** The users without a MongoDBUser whose passwords were replaced later. They keep their roles. */
  readonly disabled: readonly string[];
}

const NONE: ReturningUsers = { isForeign: false, dropped: [], disabled: [] };

/** A user that was dropped this long before a backup began is not in it. The margin covers clocks that differ. */
const CLOCK_MARGIN: Millis = HOUR;

export const userName = ({ db, username }: { readonly db: string; readonly username: string }): string =>
  `${db}.${username}`;

export const systemUserNames = (state: State): readonly string[] =>
  SYSTEM_USERNAMES.map((user) => `admin.${systemPrefix(state)}${user}`);

const asUser = (name: string): Revocable => ({ kind: 'user', database: '', name });

/** The earliest time whose users the members would serve. A logical backup is named after its start. */
function timeOfUsers(state: State, { source, time, undo }: Returning): Millis {
  if (source === null) return keptFor(state, undo)?.at ?? 0;
  // An earlier restore has disabled passwords outside the oplog.
  if (source.snapshotTime !== undefined) return source.snapshotTime;
  const hasFiles = source.snapshot !== undefined || source.physical;
  return hasFiles ? restoredUntil(source, time) : Date.parse(filesNameOf(source)) || 0;
}

/** The users whose password is not that of this time. One that was dropped and declared again has another too, if it has any. */
const revokedAfter = (access: Returning['access'], time: Millis): readonly string[] => [
  ...new Set(
    access?.revocations
      .filter(({ name, at }) => at > time && !name.startsWith(`${EXTERNAL_DB}.`))
      .map(({ name }) => name),
  ),
];

/** The users that Belay has dropped, and that the data may still have. Somebody may have reused an older name by hand. */
function onceDropped(state: State, request: Returning): readonly string[] {
  const { source, undo, access } = request;
  const records = (access?.revocations ?? []).filter(({ kind }) => kind === 'user');
  const since = timeOfUsers(state, { ...request, time: null }) - CLOCK_MARGIN;
  const kept = source === null ? (keptFor(state, undo)?.directories?.users ?? []) : [];
  const recorded = new Set(records.map(({ name }) => name));
  return [
    ...records.flatMap(({ name, at }) => (at >= since || access?.managed.includes(name) ? name : [])),
    // Releases before 0.9.0 kept no records.
    ...(state.droppedUsers ?? []).filter((name) => !recorded.has(name)),
    ...(access?.declaredBySource === undefined ? [] : access.managed),
    ...kept.flatMap((user) => (user.unproven ? [] : userName(user))),
  ];
}

/** A backup that PBM took before an adoption is not in a directory of Belay's, and has only the name of its replica set. */
function isOfOtherDatabase(state: State, source: RestoreSource): boolean {
  if (awaitsClone(state) || isOwnData(state, source)) return false;
  const isFromBelay = databaseOf(source.prefix) !== source.prefix;
  return (
    isFromBelay || !source.replicaSets.some(({ name }) => state.replicaSets.some((set) => set.name === name))
  );
}

/** The decision for every full restore, undo, clone and recovery. `declared` are the MongoDBUsers that `state` may still lack. */
export function returningUsers(
  state: State,
  request: Returning,
  declared: readonly string[] = [],
): ReturningUsers {
  const { source, namespaces, access, allUsers } = request;
  if (namespaces.length > 0 || allUsers) return NONE;
  const system = systemUserNames(state);
  if (source !== null && isOfOtherDatabase(state, source)) {
    const known = new Set([...(source.settings?.users ?? []), ...(access?.managed ?? [])]);
    return { ...NONE, isForeign: true, dropped: [...known].filter((name) => !system.includes(name)) };
  }
  const own = new Set([...system, ...managedUsersOf(state), ...declared]);
  const inherited = awaitsClone(state) ? (access?.declaredBySource ?? []) : [];
  const candidates = [...new Set(onceDropped(state, request))];
  const verdictOn = judgeAccess({
    current: [...own, ...inherited].map(asUser),
    revoked: candidates.map(asUser),
  });
  const dropped = candidates.filter((name) => verdictOn(asUser(name)) === 'revoked');
  const disabled = revokedAfter(access, timeOfUsers(state, request)).filter(
    (name) => !own.has(name) && !dropped.includes(name),
  );
  return { isForeign: false, dropped, disabled };
}

/** Whether the user planner sets this user's password in data that has such a user already. */
const takesOver = (user: DesiredUser): boolean =>
  !user.deleting && !user.skipped && !user.keepOther && user.passwordFingerprint !== null;

/** A rollback returns to the present. A user may be revoked while a restore runs, so the observed request counts. */
export function returningUsersOf({ state, observed }: PlannerInput, restore: ActiveRestore): ReturningUsers {
  if (restore.failure !== undefined) return NONE;
  const access = observed.restores?.find(({ uid }) => uid === restore.uid)?.access ?? restore.access;
  const declared = observed.users.filter(takesOver).map(userName);
  return returningUsers(state, { ...restore, ...(access && { access }) }, declared);
}

const isLogical = ({ source }: ActiveRestore): boolean =>
  source !== null && source.snapshot === undefined && !source.physical;

function systemUsers({ state }: PlannerInput, restore: ActiveRestore, time: Millis): readonly string[] {
  // Without a recovery user, a logical restore logs in as `backup`, and leaves that user as it is.
  const isSpared = isLogical(restore) && restore.time === null;
  return Object.entries(state.passwordsRotatedAt ?? {})
    .filter(([user, at]) => at > time && !(isSpared && user === 'backup'))
    .map(([user]) => `admin.${systemPrefix(state)}${user}`);
}

/** Those that the user planner sets or drops afterwards, and those whose password it must not set again. */
function declaredUsers(input: PlannerInput, { access }: Returning, time: Millis): readonly string[] {
  const { state, observed } = input;
  const replaced = revokedAfter(access, time);
  const changed = [...observed.users, ...dataAccessUsers(input)].filter((user) => {
    const applied = state.users.find(({ uid }) => uid === user.uid);
    if (applied === undefined || applied.unproven) return takesOver(user);
    if (user.deleting || user.lockedOut || hasRevokedPassword(state, user)) return true;
    // A password that cannot be set again stays, unless it has been replaced.
    if (user.passwordFingerprint === null || user.skipped) return replaced.includes(userName(user));
    return applied.password?.fingerprint !== user.passwordFingerprint || applied.password.since > time;
  });
  return changed.map(userName);
}

/** The users with which a logical restore loads the data. Applications log in as databaseAdmin too, so it is not among them. */
export const loadingUsers = (state: State, restore: ActiveRestore): readonly string[] => [
  ...SYSTEM_USERNAMES.filter((user) => user !== 'databaseAdmin').map((user) => systemPrefix(state) + user),
  recoveryUserOf(restore),
];

/** What the agents disable. A selective restore has no users, and shards have only system users. */
export function disabledUsers(input: PlannerInput, restore: ActiveRestore, onShard = false): DisabledUsers {
  if (restore.failure !== undefined || restore.namespaces.length > 0) return {};
  const { state, desired } = input;
  const { source } = restore;
  const isOther =
    source !== null && (source.database !== desired.name || source.namespace !== desired.namespace);
  const time = isOther ? 0 : timeOfUsers(state, restore);
  const { isForeign, dropped, disabled } = returningUsersOf(input, restore);
  const applications = onShard ? [] : [...declaredUsers(input, restore, time), ...dropped, ...disabled];
  const users = [...new Set([...systemUsers(input, restore, time), ...applications])];
  const kept = isLogical(restore) ? loadingUsers(state, restore).map((user) => `admin.${user}`) : [];
  return { ...(users.length > 0 && { replacedPasswords: users }), ...(isForeign && { keptPasswords: kept }) };
}
