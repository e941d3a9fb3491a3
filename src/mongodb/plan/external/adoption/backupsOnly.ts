/**
 * The first stage of an adoption, in which Belay keeps one hidden member without a vote and one user in a replica set that
 * its owner manages. Belay adds each once. After the owner has changed them, only ResumeAdoption puts them back.
 */
import { formatDuration, formatList, MINUTE, type Millis } from '../../../../base/units.ts';
import { manual } from '../../../../model/remedies/remedy.ts';
import type { ConfigMember } from '../../../../protocol/facts.ts';
import { isAdoptionAt, isBackupsOnly, MONITOR_USER } from '../../core/activity/adoption.ts';
import { lacksUnarchivedOplog } from '../../core/activity/backup.ts';
import { hasJoined, isLeaving, servesOnlyBackups } from '../../core/backupMember.ts';
import type { Decision } from '../../core/decisions.ts';
import { hasPendingChange } from '../../core/pendingChange.ts';
import { blocked, type PlannerInput, wait } from '../../core/planner.ts';
import { configRow, isBeingReplaced, memberHost, replicaSetName, wantedMember } from '../../core/topology.ts';
import type { MemberState, State } from '../../core/types.ts';
import { firstSafe, removal, update } from '../../lifecycle/membership/reconfiguration.ts';
import { addMember, addUsers, awaitMember, names, reconfigure, run } from './commands.ts';
import { isReady } from './moves.ts';
import { differencesOf, withoutOwnersPrimary } from './ownerChanges.ts';
import { availabilityWith, nameOf, rowOf, type SharedSet, withoutVote } from './sharedSet.ts';

/** How long an abort or a deletion looks for a primary. It covers an election. */
export const LEAVING_LIMIT: Millis = MINUTE;

/** Null if there is nothing to do or to wait for. */
export function nextOfBackupsOnly(input: PlannerInput, set: SharedSet): Decision | null {
  if (input.observed.adoption?.keyChanged && isBackupsOnly(input.state))
    return run(input, set, { kind: 'importKey' }, "store the replica set's new key for Belay's member");
  // The replica set stays unchanged until the member can join. Its entry may be left from an earlier database.
  const isUntouched =
    isAdoptionAt(input.state, 'Checking') && !set.rows.some(({ host }) => set.managed.has(host));
  const users = isUntouched ? null : addUsers(input, set);
  return users ?? restoreEntry(input, set) ?? removeMembers(input, set) ?? joinMember(input, set);
}

/** After ResumeAdoption, takes back what the owner has given to a member. */
function restoreEntry(input: PlannerInput, set: SharedSet): Decision | null {
  const row = set.rows.find((each) => {
    const member = set.managed.get(each.host);
    return (
      member && !hasJoined(set.state, member) && each.host !== set.primary && differencesOf(each).length > 0
    );
  });
  if (row === undefined) return null;
  const name = nameOf(set, row.host);
  const change = update(set, { ...withoutVote(row), secondaryDelaySecs: 0 }, name);
  const isSafe = firstSafe(set, [change]) !== null && availabilityWith(set, change.members).problem === null;
  return isSafe || row.votes === 0
    ? reconfigure(input, set, change)
    : wait('WouldLoseMajority', `${name} keeps its vote while ${set.config._id} needs it`);
}

/** A replaced member goes on archiving until its successor can. */
function removeMembers(input: PlannerInput, set: SharedSet): Decision | null {
  const { state } = set;
  const isSucceeded = (old: MemberState): boolean =>
    state.members.some(
      (member) =>
        member.replacement?.of === old.name &&
        !isLeaving(member) &&
        isReady(set, memberHost(member) ?? '') &&
        !(isReady(set, memberHost(old) ?? '') && lacksUnarchivedOplog(state, member.name)),
    );
  const leaving = set.rows.filter(({ host, votes }) => {
    const member = set.managed.get(host);
    return member !== undefined && votes === 0 && (isLeaving(member) || isSucceeded(member));
  });
  return leaving.length === 0
    ? null
    : reconfigure(input, set, removal(set, leaving, `remove ${names(set, leaving)}`));
}

function joinMember(input: PlannerInput, set: SharedSet): Decision | null {
  const { state, desired } = input;
  // The members of a takeover join when its checks have passed. A repair of the backup member ends first.
  const staying = state.members.filter((each) => !isLeaving(each) && !isBeingReplaced(state, each));
  const member = desired.adoption?.backupsOnly
    ? staying[0]
    : staying.find((each) => each.replacement ?? each.resync);
  if (member === undefined) return null;
  const [wanted, host] = [wantedMember(state, desired, member), memberHost(member)];
  if (wanted === null || host === null) return addMember(input, set, []);
  if (rowOf(set, host) === undefined) {
    const row: ConfigMember = configRow(member, wanted, host);
    return hasJoined(state, member) ? null : addMember(input, set, [row]);
  }
  if (isReady(set, host) || hasPendingChange(input, member)) return null;
  // The ordinary planners report the health of a member that has synced, but they do not see the owner's heartbeats.
  const obstacle = awaitMember(input, set, host);
  return obstacle.kind === 'blocked' || member.stage === 'healthy' || member.stage === 'syncing'
    ? obstacle
    : null;
}

/** What stays in the replica set if Belay leaves it without a primary, and how to remove it. */
export function leftoversText({ members }: State): string {
  const removals = members
    .flatMap((member) => memberHost(member) ?? [])
    .map((host) => `rs.remove("${host}")`);
  return `if the replica set still exists, run ${formatList([...removals, `db.dropUser("${MONITOR_USER}")`])} in its admin database`;
}

/** An abort or a deletion cannot reach a primary. The replica set does not miss a member without a vote, so Belay goes on. */
export function awaitOwnersPrimary(input: PlannerInput): Decision {
  const { state, desired, all } = input;
  const cause = withoutOwnersPrimary(input).detail;
  const voter = all.find((view) => !servesOnlyBackups(state, view, all))?.member;
  if (voter !== undefined)
    return blocked(
      'CannotAbort',
      `${voter.name} has a vote, which ${replicaSetName(desired)} may need: ${cause}`,
      manual(`bring back the primary, or remove ${memberHost(voter)} with a forced reconfiguration`),
    );
  const detail = `${cause}; after ${formatDuration(LEAVING_LIMIT)}, Belay continues without changing it; ${leftoversText(state)}`;
  return wait('WaitingForPrimary', detail);
}
