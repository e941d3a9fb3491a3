/** The users whose passwords in the restored data may have been replaced since. Agents disable these until Belay has set the current ones. */

import type { Millis } from '../../../../base/units.ts';
import { dataAccessUsers } from '../../changes/users/dataAccess.ts';
import { systemPrefix } from '../../core/activity/adoption.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { returnTarget } from './members.ts';
import { filesNameOf, hasDataFiles, restoredUntil } from './source.ts';
import { keptFor } from './state.ts';
import type { ActiveRestore } from './types.ts';

/** The earliest time whose users the members would serve. A logical backup is named after its start. */
function timeOfUsers({ state, desired }: PlannerInput, restore: ActiveRestore): Millis {
  const { source, time, undo } = restore;
  if (source === null) return keptFor(state, undo)?.at ?? 0;
  if (source.database !== desired.name || source.namespace !== desired.namespace) return 0;
  // An earlier restore has disabled passwords outside the oplog.
  if (source.snapshotTime !== undefined) return source.snapshotTime;
  return hasDataFiles(restore) ? restoredUntil(source, time) : Date.parse(filesNameOf(source)) || 0;
}

function systemUsers({ state }: PlannerInput, restore: ActiveRestore, time: Millis): readonly string[] {
  // Without a recovery user, a logical restore logs in as `backup`, and leaves that user as it is.
  const isSpared = restore.source !== null && !hasDataFiles(restore) && restore.time === null;
  return Object.entries(state.passwordsRotatedAt ?? {})
    .filter(([user, at]) => at > time && !(isSpared && user === 'backup'))
    .map(([user]) => `admin.${systemPrefix(state)}${user}`);
}

/** Only those that the user planner sets or drops afterwards. */
function applicationUsers(input: PlannerInput, restore: ActiveRestore, time: Millis): readonly string[] {
  const { state, observed } = input;
  const changed = [...observed.users, ...dataAccessUsers(input)].filter((user) => {
    if (user.passwordFingerprint === null || user.skipped) return false;
    const applied = state.users.find(({ uid }) => uid === user.uid);
    if (applied === undefined || applied.unproven) return !user.keepOther && !user.deleting;
    return applied.password?.fingerprint !== user.passwordFingerprint || applied.password.since > time;
  });
  const deleted = (returnTarget(input, restore)?.users ?? []).filter(
    ({ db, username, unproven }) =>
      !unproven && !state.users.some((u) => u.db === db && u.username === username),
  );
  return [...changed, ...deleted].map(({ db, username }) => `${db}.${username}`);
}

/** A rollback returns to current passwords, and a selective restore has no users. Shards have only system users. */
export function replacedPasswords(
  input: PlannerInput,
  restore: ActiveRestore,
  onShard = false,
): { readonly replacedPasswords?: readonly string[] } {
  if (restore.failure !== undefined || restore.namespaces.length > 0) return {};
  const time = timeOfUsers(input, restore);
  const users = [
    ...systemUsers(input, restore, time),
    ...(onShard ? [] : applicationUsers(input, restore, time)),
  ];
  return users.length === 0 ? {} : { replacedPasswords: users };
}
