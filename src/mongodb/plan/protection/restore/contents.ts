/** What can surprise after a restore: documents that expire at once, users that return or stay out, and unprotected writes. */

import type { UndeclaredUser } from '../../changes/users/undeclared.ts';
import { awaitsClone } from '../../core/activity/restore.ts';
import { viewsOfSet } from '../../core/cluster.ts';
import { type MemberView, primaryOf } from '../../core/interpret.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { isRouter } from '../../core/topology.ts';
import type { State } from '../../core/types.ts';
import { snapshotWait, stallAdvice } from '../backup/snapshots/snapshots.ts';
import { isContinuous } from '../backup/state.ts';
import { awaitsResume, isUnreachable } from './members.ts';
import { continuationObstacle } from './origin.ts';
import { type Returning, returningUsers, systemUserNames, userName } from './returningUsers.ts';
import { formatTime, selects } from './source.ts';
import { transformNotes } from './transform.ts';
import type { AcceptedRestore, ActiveRestore } from './types.ts';

type Request = Returning &
  Pick<ActiveRestore, 'pauseExpiry' | 'pausesByDefault' | 'hasTtls' | 'transform' | 'transformed'>;

const SHOWN = 10;

/** `unlisted`: the backup has further names that it did not record. */
function listed(names: readonly string[], unlisted: boolean): string {
  const more = names.length > SHOWN || unlisted;
  return `${names.slice(0, SHOWN).join(', ')}${more ? ' and possibly others' : ''}`;
}

function ttlNotes(
  state: State,
  { source, time, namespaces, pauseExpiry, pausesByDefault, hasTtls }: Request,
  planned: boolean,
): readonly string[] {
  const { ttlCollections = [], ttlCollectionCount = 0 } = source?.settings ?? {};
  const names = ttlCollections.filter((name) => selects(namespaces, name));
  if (hasTtls === false || (planned && pausesByDefault && names.length === 0)) return [];
  // The oplog may create TTL indexes before the target time.
  const collections = listed(names, ttlCollectionCount > ttlCollections.length || time !== null);
  if (pauseExpiry || state.restore?.expiry?.paused)
    return [
      `expiry is paused until you resume it${names.length === 0 ? '' : `; the TTL collections are ${collections}`}`,
    ];
  if (names.length === 0) return [];
  const offer = planned ? '; to prevent that, set pauseExpiry (--pause-expiry)' : '';
  return [
    `the restored documents of ${collections} are deleted within a minute if their TTL has passed${offer}`,
  ];
}

const KEEP_ALL = 'to keep them, set users to Include (--users)';

/** A MongoDBUser sets its user's current password and roles again, so only the other users are named. */
function userNotes(state: State, request: Request, planned: boolean): readonly string[] {
  const { source, time, namespaces, access, allUsers } = request;
  if (namespaces.length > 0) return [];
  const { isForeign, dropped, disabled } = returningUsers(state, request);
  const { users = [], userCount = 0 } = source?.settings ?? {};
  const isPartial = userCount > users.length;
  const own = [...state.users.map(userName), ...systemUserNames(state)];
  if (isForeign) {
    const others = dropped.filter((name) => !own.includes(name));
    const names = others.length === 0 ? '' : `: ${listed(others, isPartial || time !== null)}`;
    return [
      `only the MongoDBUsers of this database get access, and the users of ${source?.database} are removed${names}${planned ? `; ${KEEP_ALL}` : ''}`,
    ];
  }
  // The backup lists its own users, and the oplog may create others before the target time.
  const mayHave = (name: string): boolean =>
    source?.settings === undefined || time !== null || isPartial || users.includes(name);
  const [removed, locked] = [dropped.filter(mayHave), disabled.filter(mayHave)];
  // A clone is meant to get the declared users of its source.
  const expected = awaitsClone(state)
    ? [...(access?.managed ?? []), ...(access?.declaredBySource ?? [])]
    : [];
  const accounted = new Set([...own, ...dropped, ...disabled, ...expected]);
  const undeclared = users.filter((user) => !accounted.has(user));
  const list = listed(undeclared, isPartial);
  const evenIf = `even if they were deleted since${allUsers ? '' : ' outside Belay'}`;
  return [
    removed.length > 0 &&
      `deleted users stay deleted: ${listed(removed, false)}; to bring one back, apply its MongoDBUser`,
    locked.length > 0 &&
      `passwords that were replaced since do not work: ${listed(locked, false)}; to set one, apply a MongoDBUser`,
    undeclared.length > 0 &&
      (time === null
        ? `users without a MongoDBUser return with the backup's passwords and roles, ${evenIf}: ${list}`
        : `users without a MongoDBUser return as they were at that time, ${evenIf}; when the backup was taken, they were ${list}`),
  ].filter((note) => note !== false);
}

/** For the plan: the target's own users that another database's data does not have. */
export function lostUserNotes(
  state: State,
  request: Returning,
  undeclared: readonly UndeclaredUser[],
): readonly string[] {
  if (undeclared.length === 0 || !returningUsers(state, request).isForeign) return [];
  const names = listed([...new Set(undeclared.map(({ name }) => name))], false);
  return [
    `these users of the database have no MongoDBUser, and are removed: ${names}; to keep one, declare it first`,
  ];
}

function laterTimeNotes(state: State, { source, time }: Request): readonly string[] {
  const end = source?.restorableUntil ?? 0;
  const isUncertainAfter = source?.latest !== undefined && source.latest.time > Math.max(end, time ?? 0);
  if (awaitsClone(state) && isUncertainAfter)
    return ['the saved oplog continues, and a clone to latest has the later writes'];
  return awaitsClone(state) && source !== null && end > (time ?? source.restoreTo)
    ? [`the saved oplog continues to ${formatTime(end)}, and a clone to that time has the later writes`]
    : [];
}

/** `planned`: for the plan, and not for the result. */
export const contentNotes = (state: State, request: Request, planned = false): readonly string[] => [
  ...transformNotes(state, request),
  ...ttlNotes(state, request, planned),
  ...userNotes(state, request, planned),
  ...laterTimeNotes(state, request),
];

/** If its replica set has no primary, a member with a reachable agent is expected to start on the restored data. */
function staysDown(input: PlannerInput, view: MemberView): boolean {
  const { member, database } = view;
  if (isRouter(member) || member.stage === 'removing') return false;
  const hasPrimary = primaryOf(viewsOfSet(input, member.replicaSet)) !== null;
  return isUnreachable(input, view) || (database === null && hasPrimary);
}

export const unprotectedText = (cause: string): string =>
  `later writes are not protected until the next base backup has finished, because ${cause}`;

/** Warns, in a restore's plan and result, that later writes must wait for a new backup. Null if they need not. */
export function unprotectedWarning(
  input: PlannerInput,
  request: AcceptedRestore,
  planned = false,
): string | null {
  const { storage, pitr } = input.desired.backup ?? {};
  if (storage === undefined || !pitr) return null;
  const cause = isContinuous(input)
    ? continuationObstacle(input, request)
    : 'the database has no recovery window';
  if (cause === null) return null;
  return snapshotDelay(input, storage) ?? (planned ? unprotectedText(cause) : null);
}

/** Says that the next snapshot must wait for a member that is down; null if it need not. */
function snapshotDelay(input: PlannerInput, storage: string): string | null {
  if (!isContinuous(input) || awaitsResume(input)) return null;
  const down = input.all.filter((view) => staysDown(input, view)).map(({ member }) => member.name);
  if (down.length === 0 || snapshotWait(input, storage) === null) return null;
  const advice = stallAdvice(input, storage);
  const warning = `later writes are unprotected until ${down.join(', ')} ${down.length === 1 ? 'is' : 'are'} back, because they can be restored only from a new snapshot, which cannot start before`;
  return advice === null ? warning : `${warning}; to start it sooner, ${advice}`;
}
