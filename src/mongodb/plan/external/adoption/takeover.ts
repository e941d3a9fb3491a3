/** The next step of a takeover, of its end and of its abort. `done`: the stage is complete. */

import { type Millis, SECOND } from '../../../../base/units.ts';
import { BACKUPS_ONLY_FIELD } from '../../../../model/kinds/backupsOnly.ts';
import { editSpec, manual } from '../../../../model/remedies/remedy.ts';
import type { ConfigMember } from '../../../../protocol/facts.ts';
import { isAdoptionAt, staysWithOwner } from '../../core/activity/adoption.ts';
import { majority } from '../../core/availability/check.ts';
import type { Block, Decision } from '../../core/decisions.ts';
import { blocked, type PlannerInput, waitUntil } from '../../core/planner.ts';
import { configRow, isBeingReplaced, memberHost, wantedMember } from '../../core/topology.ts';
import { closedWindow } from '../../core/windows.ts';
import { removal, votersOf } from '../../lifecycle/membership/reconfiguration.ts';
import { formerWriteConcern } from './abort.ts';
import { awaitOwnersPrimary, nextOfBackupsOnly } from './backupsOnly.ts';
import { ABORT, conflict, recheck, unreachableMember, withoutPrimary } from './checks.ts';
import { addMember, addUsers, awaitMember, names, reconfigure, run } from './commands.ts';
import { type Direction, isPending, isReady, joining, mayMovePrimary, nextVoteChange } from './moves.ts';
import { awaitOplogWindow } from './oplogWindow.ts';
import { withoutOwnersPrimary } from './ownerChanges.ts';
import { leavesToResync } from './resyncs.ts';
import {
  availabilityWith,
  externalRows,
  hasManagedVoter,
  isDown,
  isUp,
  nameOf,
  rowOf,
  type SharedSet,
  sharedSetOf,
} from './sharedSet.ts';

/** How long the former primary does not stand for election. It is short, because an abort may need that member. */
export const STEP_DOWN_PERIOD: Millis = 20 * SECOND;

type Next = Decision | 'done';

export function nextOfAdoption(input: PlannerInput): Next {
  const set = sharedSetOf(input);
  if (staysWithOwner(input)) return nextBesideOwner(input, set);
  if (set === null) return withoutPrimary(input);
  if (isAdoptionAt(input.state, 'Moving') && input.desired.adoption?.backupsOnly)
    return tooLateForBackupsOnly(set);
  if (isAdoptionAt(input.state, 'Finishing')) return finish(input, set);
  // A deletion cannot be resumed by hand, and removing Belay's members competes with no other tool.
  const foreign = input.desired.deleting === null ? conflict(set) : null;
  return foreign ?? (isAdoptionAt(input.state, 'Aborting') ? giveBack(input, set) : takeOver(input, set));
}

/** The owner may change the configuration at any time, so no change is a conflict. */
function nextBesideOwner(input: PlannerInput, set: SharedSet | null): Next {
  if (isAdoptionAt(input.state, 'Aborting'))
    return set === null ? awaitOwnersPrimary(input) : giveBack(input, set);
  if (set !== null) return nextOfBackupsOnly(input, set) ?? 'done';
  return isAdoptionAt(input.state, 'Checking') ? withoutPrimary(input) : withoutOwnersPrimary(input);
}

/** Admission may have seen a status from before the first vote moved. */
const tooLateForBackupsOnly = ({ config }: SharedSet): Block =>
  blocked(
    'CannotAdopt',
    `the votes of ${config._id} have begun to move, so the adoption cannot return to backups only`,
    editSpec(`remove ${BACKUPS_ONLY_FIELD}, and put spec.members back`, BACKUPS_ONLY_FIELD),
    ABORT,
  );

function takeOver(input: PlannerInput, set: SharedSet): Next {
  const { state, desired, observed } = input;
  const hidden = unreachableMember(
    input,
    set,
    observed.adoption?.via ?? null,
    observed.adoption?.members ?? [],
  );
  if (hidden !== null) return hidden;
  const incoming = managedRows(set);
  const outgoing = set.config.members.filter(({ host }) => !incoming.some((row) => row.host === host));
  const lost = outgoing.filter(({ host, votes }) => set.managed.has(host) && votes === 0);
  if (lost.length > 0) return reconfigure(input, set, removal(set, lost, `remove ${names(set, lost)}`));
  const late = incoming.find(({ host }) => !isReady(set, host));
  const ready = late === undefined && incoming.length === desired.members.length;
  const votes = Math.max(votersOf(incoming).length, votersOf(state.adoption?.original ?? []).length);
  const broken = outgoing.filter(({ host }) => {
    const member = set.managed.get(host);
    return member && !isBeingReplaced(state, member) && (isDown(set, host) || leavesToResync(set, member));
  });
  const direction = { incoming, outgoing, votes, ready, broken };
  // The first vote moves when every new member has the data. After that, a failure must not stop the others.
  const begun = hasManagedVoter(set);
  const hosts = incoming.map(({ host }) => host);
  // A member that has synced again since the first vote has a short oplog too, so the step-down waits for it.
  const isDue = begun ? nextVoteChange(set, direction) === null && mayMovePrimary(set, direction) : ready;
  const history = isDue ? awaitOplogWindow(input, set, hosts) : null;
  // An abort that was resumed may have dropped the users.
  const move =
    begun || ready ? (addUsers(input, set) ?? history ?? moveVotes(input, set, direction, begun)) : null;
  if (move !== null) return move;
  if (!ready) return addMember(input, set, incoming);
  if (!isSettled(set, direction)) return stuck(input, set);
  const seed = seedOf(set);
  const others = outgoing.filter((row) => row !== seed);
  if (others.length === 0) return explicitWriteConcern(input, set) ?? 'done';
  const kept = seed === undefined ? '' : `; ${seed.host} stays as a seed until the adoption is finished`;
  return reconfigure(input, set, removal(set, others, `remove ${names(set, others)}${kept}`));
}

/** The final entries of the managed members that have an address. */
function managedRows(set: SharedSet): readonly ConfigMember[] {
  const { state, desired } = set;
  return state.members.flatMap((member) => {
    const [host, wanted] = [memberHost(member), wantedMember(state, desired, member)];
    const stays = !member.lost && !isBeingReplaced(state, member) && !leavesToResync(set, member);
    return host === null || wanted === null || !stays ? [] : [configRow(member, wanted, host)];
  });
}

function moveVotes(
  input: PlannerInput,
  set: SharedSet,
  direction: Direction,
  begun: boolean,
): Decision | null {
  const closed = begun ? null : closedWindow(set.desired, set.state, input.now);
  if (closed !== null) {
    const detail = `the votes move in the maintenance window (${closed.text}), which opens at ${new Date(closed.opensAt).toISOString()}`;
    return waitUntil('MaintenanceWindow', closed.opensAt, detail);
  }
  const change = nextVoteChange(set, direction);
  if (change !== null) return reconfigure(input, set, change);
  if (!mayMovePrimary(set, direction)) return null;
  const text = `step down ${nameOf(set, set.primary)}`;
  return run(input, set, { kind: 'movePrimary' }, text);
}

const isSettled = (set: SharedSet, { incoming, outgoing }: Direction): boolean =>
  votersOf(outgoing).length === 0 && !incoming.some((row) => isPending(set, row));

function stuck(input: PlannerInput, set: SharedSet): Decision {
  const unavailable = set.config.members.filter(({ host }) => !isUp(set, host));
  const why = availabilityWith(set, set.config.members).writeProblem ?? 'no member can be elected yet';
  const cause = unavailable.length === 0 ? why : `${names(set, unavailable)} must be available first`;
  return waitUntil('WouldLoseMajority', recheck(input), `the next vote cannot move safely: ${cause}`);
}

/** Applications can use a member as a seed only if it works and their connection string names it. */
function seedOf(set: SharedSet): ConfigMember | undefined {
  const seeds = set.desired.adoption?.seeds ?? [];
  const rank = ({ host }: ConfigMember): number =>
    (isUp(set, host) ? 0 : seeds.length + 1) + (seeds.includes(host) ? seeds.indexOf(host) : seeds.length);
  return [...externalRows(set)].sort((a, b) => rank(a) - rank(b))[0];
}

function finish(input: PlannerInput, set: SharedSet): Next {
  const outgoing = externalRows(set);
  if (outgoing.length === 0) return 'done';
  if (votersOf(outgoing).length === 0)
    return reconfigure(input, set, removal(set, outgoing, `remove ${names(set, outgoing)}`));
  // The seed was given a vote by hand.
  const incoming = set.config.members.filter((row) => !outgoing.includes(row));
  const ready = incoming.every(({ host }) => isReady(set, host));
  return moveVotes(input, set, { incoming, outgoing, votes: 0, ready }, true) ?? stuck(input, set);
}

function giveBack(input: PlannerInput, set: SharedSet): Next {
  const incoming = set.state.adoption?.original ?? [];
  const outgoing = set.config.members.filter(({ host }) => set.managed.has(host));
  const missing = incoming.find(({ host, arbiterOnly }) => !arbiterOnly && rowOf(set, host) === undefined);
  if (missing !== undefined) return reconfigure(input, set, joining(set, missing));
  const votes = Math.max(votersOf(incoming).length, set.desired.members.filter((m) => m.votes === 1).length);
  const direction = { incoming, outgoing, votes, ready: true };
  if (!isSettled(set, direction)) {
    const obstacle = abortObstacle(set);
    if (obstacle !== null) return blocked('CannotAbort', obstacle, ...abortRemedies(input));
    const late = incoming.find((row) => !row.arbiterOnly && canReturn(set, row) && !isUp(set, row.host));
    if (late !== undefined) return awaitMember(input, set, late.host);
    return moveVotes(input, set, direction, true) ?? stuck(input, set);
  }
  if (set.state.adoption?.users !== 'absent')
    return run(input, set, { kind: 'dropSystemUsers' }, "drop Belay's system users and roles");
  // Without their user, Belay's pbm-agents can no longer write to PBM's collections.
  if (set.state.adoption.pbm === 'sent' || set.state.adoption.pbm === 'held')
    return run(input, set, { kind: 'returnPbm' }, "put back PBM's configuration and its list of backups");
  const w = formerWriteConcern(set);
  if (w !== null)
    return run(input, set, { kind: 'setWriteConcern', w }, `set the default write concern back to w: ${w}`);
  // MongoDB accepts this only after the last change of votes is committed.
  if (outgoing.length === 0) return 'done';
  const change = removal(set, outgoing, `remove ${names(set, outgoing)}`);
  // Scripts address members by their index.
  const index = ({ host }: ConfigMember): number => incoming.findIndex((row) => row.host === host);
  return reconfigure(input, set, {
    ...change,
    members: change.members.toSorted((a, b) => index(a) - index(b)),
  });
}

const canReturn = (set: SharedSet, { host }: ConfigMember): boolean =>
  set.reports.has(host) && set.reports.get(host)?.tooStale !== true;

/** Why the original members cannot carry the replica set, even after they have caught up; null if they can. */
export function abortObstacle(set: SharedSet): string | null {
  const original = set.state.adoption?.original ?? [];
  const voters = votersOf(original);
  const back = voters.filter((row) => canReturn(set, row));
  const needed = majority(voters.length);
  const bearing = (rows: readonly ConfigMember[]): number => rows.filter((row) => !row.arbiterOnly).length;
  const works =
    back.length >= needed &&
    bearing(back) >= Math.min(needed, bearing(voters)) &&
    back.some(({ priority }) => priority > 0);
  if (works || !hasManagedVoter(set)) return null;
  const lacking = voters
    .filter((row) => !canReturn(set, row))
    .map(({ host }) => `${host} ${set.reports.has(host) ? 'is too stale to catch up' : 'does not respond'}`);
  return `the original members would have no majority: ${lacking.join(', ')}`;
}

export const START_ORIGINALS =
  'start them with their old options, and with an empty data directory if their data is lost or stale';

const abortRemedies = ({ desired }: PlannerInput): Block['advice'] =>
  desired.deleting === null
    ? [manual(START_ORIGINALS), { action: 'ResumeAdoption', description: 'continue the adoption instead' }]
    : [manual(START_ORIGINALS)];

function explicitWriteConcern(input: PlannerInput, set: SharedSet): Decision | null {
  const w = set.desired.adoption?.defaultWriteConcern;
  return w === undefined || w === set.database.replication?.defaultWriteConcern
    ? null
    : run(input, set, { kind: 'setWriteConcern', w }, `set the default write concern to w: ${w}`);
}
