import type { Bytes } from '../../../../base/units.ts';
import { modesOf } from '../../../../protocol/databaseSettings.ts';
import type { ConfigMember, ReplSetConfig } from '../../../../protocol/facts.ts';
import { lacksUnarchivedOplog } from '../../core/activity/backup.ts';
import { fillReason, isGivingUpData, isSeeding } from '../../core/activity/filling.ts';
import { awaitsSeed, seedingWait } from '../../core/activity/seeding.ts';
import { electableSecondary } from '../../core/availability/peers.ts';
import { isDamaged } from '../../core/damage.ts';
import type { Decision, Reason, Step, Wait } from '../../core/decisions.ts';
import { indexBuildsBefore } from '../../core/indexBuilds.ts';
import {
  configOf,
  followsPrimary,
  isAboutToRestart,
  isConfigStale,
  isHealthy,
  isOnlyElectable,
  type MemberView,
  primaryOf,
  replicaSetOf,
  runsAssignedConfig,
  stateOf,
} from '../../core/interpret.ts';
import { CATCH_UP_RECHECK, MAX_VOTERS } from '../../core/limits.ts';
import { holderOf } from '../../core/maintenanceLocks.ts';
import { membersIn } from '../../core/memberIndex.ts';
import { holdsMembership } from '../../core/operations/membership.ts';
import { isUnderWay } from '../../core/pendingChange.ts';
import {
  act,
  backingOff,
  behind,
  type Planner,
  type PlannerInput,
  soon,
  verdict,
  wait,
  waitUntil,
} from '../../core/planner.ts';
import type { ReplicaSetState } from '../../core/replicaSetState.ts';
import { pendingOf } from '../../core/state.ts';
import {
  configRow,
  groupsOf,
  hasUnknownSite,
  memberHost,
  positionOf,
  wantedMember,
} from '../../core/topology.ts';
import type { MemberState, State } from '../../core/types.ts';
import { changedSettings } from './declaredSettings.ts';
import { withJoined } from './horizons.ts';
import { withQuarantine } from './quarantine.ts';
import {
  changeTo,
  firstSafe,
  keepsMajority,
  type Membership,
  managedSettings,
  type Reconfiguration,
  removal,
  settingsOf,
  update,
  votersOf,
  votingLimit,
  withFreeId,
} from './reconfiguration.ts';

/**
 * Makes one reconfiguration at a time, based on the primary's configuration and changing at most one vote:
 * - leave: last position first; a primary steps down first.
 * - join: with no vote and priority 0 during initial sync.
 * - adjust: votes, priority, hidden, tags and delay. Votes are added before others are removed.
 * - promote: a member that is caught up in two observations gets the spec's settings.
 *
 * In a replacement the new member syncs, the old one leaves, and the new one is promoted, so there is never an
 * eighth voter. If only the old member is electable, the new one is promoted first.
 */
export const planMembership: Planner = (input) => {
  const decisions = input.state.replicaSets
    .filter((r) => r.stage === 'ready')
    .flatMap((set) => change(input, set, (...args) => repairWork(...args) ?? workOn(...args)));
  return verdict(
    decisions,
    decisions.some((d) => d.kind === 'act'),
  );
};

/** The bootstrap of a new shard hides `planMembership`, and must not hold up the repair of another replica set. */
export const planRepairsDuringBootstrap: Planner = (input) => {
  const { replicaSets } = input.state;
  const ready = replicaSets.filter(({ stage }) => stage === 'ready');
  if (ready.length === replicaSets.length) return null;
  return verdict(ready.flatMap((set) => change(input, set, repairWork)));
};

/** One replica set's members and configuration. */
interface ManagedSet extends Membership {
  readonly views: readonly MemberView[];
  readonly config: ReplSetConfig;
}

export function managedSet(state: State, views: readonly MemberView[], config: ReplSetConfig): ManagedSet {
  const primary = primaryOf(views);
  const isAvailable = (host: string): boolean =>
    views.some((v) => memberHost(v.member) === host && isHealthy(v, views) && !isAboutToRestart(v, state));
  return { views, config, rows: config.members, primary: primary && memberHost(primary.member), isAvailable };
}

function change(input: PlannerInput, state: ReplicaSetState, nextWork: typeof workOn): readonly Decision[] {
  const members = membersIn(input.all, state.name);
  const config = configOf(members);
  const primary = primaryOf(members);
  if (isConfigStale(state, members)) return [behind(state.name)];
  if (config === null || primary === null) return [];
  const set = managedSet(input.state, members, config);
  const settingsFor = (rows: readonly ConfigMember[]): ReturnType<typeof changedSettings> =>
    input.desired.replicaSetSettings === undefined
      ? null
      : changedSettings(input.desired, config, rows, replicaSetOf(primary, input.all).writeConcern);
  const next = nextWork(input, set);
  // Every reconfiguration carries the declared settings. They need one of their own only if no member changes.
  const work: Work | null =
    isChange(next) || settingsFor(set.rows) === null
      ? next
      : {
          ...changeTo(set, set.rows, `update the settings of ${state.name}`),
          because: 'MemberConfigChanged',
        };
  if (work === null || !isChange(work)) return work === null ? [] : [work];
  // Checked before a step-down too, to avoid a pointless election.
  if (!keepsMajority(set, work.members)) {
    const down = members
      .filter((v) => !set.isAvailable(memberHost(v.member) ?? ''))
      .map((v) => v.member.name);
    const detail = `membership changes are waiting for unavailable members: ${down.join(', ')}`;
    return [wait('WouldLoseMajority', detail)];
  }
  const unarchived = archiveWait(input, set, work);
  if (unarchived !== null) return [unarchived];
  if (work.afterStepDown) return [stepDown(input, primary, work.because)];
  const held = backingOff(input, 'reconfig', state.name);
  if (held !== null) return [held];
  const settings = settingsFor(work.members);
  const step: Step = {
    kind: 'reconfig',
    replicaSet: state.name,
    via: primary.member.name,
    config: { ...config, version: config.version + 1, members: work.members, ...(settings && { settings }) },
    change: work.text,
    ...(work.syncs && { syncs: true }),
    ...(work.copies === undefined ? {} : { copies: work.copies }),
  };
  return [act(work.because, [step], work.text)];
}

/** A working member stays while it is the last that has the oplog which the archive still lacks. */
function archiveWait(input: PlannerInput, { views, rows }: ManagedSet, work: Change): Wait | null {
  const hasRow = (among: readonly ConfigMember[], { member }: MemberView): boolean =>
    among.some(({ host }) => host === memberHost(member));
  const holders = views.filter(
    (view) =>
      hasRow(rows, view) && isHealthy(view, views) && !lacksUnarchivedOplog(input.state, view.member.name),
  );
  const [last] = holders;
  const hasNewMember = views.some(({ member }) => lacksUnarchivedOplog(input.state, member.name));
  if (last === undefined || !hasNewMember || holders.some((view) => hasRow(work.members, view))) return null;
  const { name } = last.member;
  return wait('WaitingForArchive', `${name} will be removed when the oplog that only it has is archived`);
}

/** The first change of a repair that is safe now. It overtakes other changes and operations, which may be waiting for it. */
function repairWork(input: PlannerInput, set: ManagedSet): Work | null {
  const { views: members, config } = set;
  const held = holdsMembership(input, config._id);
  const isBroken = (name: string): boolean =>
    members.every((v) => v.member.name !== name || isDamaged(input, v));
  const staying = members.filter(({ member }) => member.stage !== 'removing');
  const substitutes = staying.filter(
    ({ member: { replacement } }) => replacement && (held || isBroken(replacement.of)),
  );
  const rebuilt = staying.filter(
    ({ member }) => !member.replacement && (member.resync || member.excluded || member.place !== undefined),
  );
  const leaving = members.filter(
    ({ member }) =>
      rowOf(config, member) !== undefined &&
      (member.resync?.phase === 'leaving' || (member.stage === 'removing' && member.lost)),
  );
  const remove = (v: MemberView): Change => leaves(set, v, v.member.resync ? 'Resyncing' : 'Replacing');
  const changes = [
    ...leaving.filter((v) => !isHealthy(v, members)).map(remove),
    join(input, set, [...substitutes, ...rebuilt]),
    ...substitutes.map((v) => replaceMember(input, set, v)),
    promote(input, set, rebuilt),
    // The lock on a healthy member may need the votes that the changes above add.
    ...leaving.filter((v) => isHealthy(v, members)).map(remove),
  ];
  return firstSafe(set, changes.filter(isChange));
}

function workOn(input: PlannerInput, set: ManagedSet): Work | null {
  // Settings are corrected even during an operation, which may be waiting for a vote.
  if (holdsMembership(input, set.views[0]?.member.replicaSet ?? '')) return settle(input, set);
  const moving = leave(set) ?? join(input, set);
  const substitute = set.views.find((v) => v.member.replacement && v.member.stage !== 'removing');
  const adjusted = moving === null ? null : adjust(input, set);
  if (substitute === undefined && isChange(adjusted) && votesGained(set, adjusted) > 0) return adjusted;
  // A remaining member may have to become electable first.
  if (moving?.afterStepDown && !hasSuccessor(set))
    return [adjust, join, promote].map((way) => way(input, set)).find(isImmediate) ?? moving;
  if (moving !== null || substitute === undefined) return moving ?? settle(input, set);
  const replacing = replaceMember(input, set, substitute);
  // An initial sync can take days, and a new order of the sites must not wait for it.
  const reordered = input.desired.sites && !isChange(replacing) ? adjust(input, set, false) : null;
  return isImmediate(reordered) ? reordered : replacing;
}

const votesGained = ({ rows }: ManagedSet, { members }: Change): number =>
  votersOf(members).length - votersOf(rows).length;

/** Applies the spec's member settings. Promotions come before a step-down. */
function settle(input: PlannerInput, set: ManagedSet): Work | null {
  const adjusted = adjust(input, set);
  if (isImmediate(adjusted)) return adjusted;
  const promoted = promote(input, set);
  return isImmediate(promoted) || !hasSuccessor(set) ? (promoted ?? adjusted) : (adjusted ?? promoted);
}

type Change = Reconfiguration & { readonly because: Reason; readonly syncs?: true; readonly copies?: Bytes };
type Work = Change | Wait;

const isChange = (work: Work | null): work is Change => work !== null && 'members' in work;
const isImmediate = (work: Work | null): boolean => isChange(work) && !work.afterStepDown;

const rowOf = (config: ReplSetConfig, member: MemberState): ConfigMember | undefined =>
  config.members.find((row) => row.host === memberHost(member));

/** Removes the last member whose removal keeps a healthy majority. */
function leave(set: ManagedSet): Change | null {
  const leaving = set.views
    .filter((v) => v.member.stage === 'removing' && rowOf(set.config, v.member) !== undefined)
    .sort((a, b) => positionOf(b.member) - positionOf(a.member))
    .map((v) => leaves(set, v, v.member.replacement?.because ?? 'ScaleDown'));
  return firstSafe(set, leaving) ?? leaving[0] ?? null;
}

function leaves(set: ManagedSet, { member }: MemberView, because: Reason): Change {
  const rows = set.rows.filter(({ host }) => host === memberHost(member));
  return { ...removal(set, rows, `remove ${member.name} from the replica set`), because };
}

/** A remaining secondary is electable in the current configuration. */
const hasSuccessor = ({ views, config }: ManagedSet): boolean =>
  views.some(
    (v) =>
      v.member.stage !== 'removing' &&
      stateOf(v) !== 'PRIMARY' &&
      config.members.some((r) => r.host === memberHost(v.member) && r.votes === 1 && r.priority > 0),
  );

function stepDown(input: PlannerInput, primary: MemberView, because: Reason): Decision {
  const { name, replicaSet } = primary.member;
  const members = membersIn(input.all, replicaSet);
  // A restarting member holds its lock until it has recovered.
  const busy = members.find((v) => isUnderWay(input, v.member) && isHealthy(v, members));
  const who = busy === primary ? 'it' : busy?.member.name;
  if (busy !== undefined)
    return wait('DisruptionInProgress', `${name} will step down after the change to ${who} finishes`);
  const staying = members.filter((v) => v.member.stage !== 'removing' || v === primary);
  if (electableSecondary(primary, staying) === null)
    return wait(
      'NoElectableSecondary',
      `${name} is primary and ${because === 'MemberConfigChanged' ? 'must step down' : 'is being removed'}, but no electable secondary is caught up`,
    );
  // The build may need the vote of an unhealthy member, whose repair would then wait for this change.
  const builds = members.every((v) => isHealthy(v, members))
    ? indexBuildsBefore(input.desired, primary, members)
    : null;
  if (builds !== null)
    return wait('IndexBuildRunning', `the step-down of ${name} is waiting for ${builds}`, name);
  return backingOff(input, 'stepDown', replicaSet) ?? stepDownAction(primary.member, because);
}

/** Adds all new members at once, since no vote changes. */
function join(input: PlannerInput, set: ManagedSet, members = set.views): Change | null {
  const { state } = input;
  const { config } = set;
  const joining = members.filter(
    (v) =>
      v.member.stage === 'healthy' &&
      !isGivingUpData(state, v.member) &&
      !awaitsSeed(input.desired, v) &&
      // A member removed by a forced reconfiguration rejoins like a new one.
      (v.database?.initiated === false || stateOf(v) === 'REMOVED') &&
      rowOf(config, v.member) === undefined,
  );
  const newMembers = joining.map(({ member }) => member);
  const rows: ConfigMember[] = [];
  for (const member of newMembers) {
    const host = memberHost(member);
    // Clients must not read from a snapshot's old data.
    const hidden = isSeeding(member) && { hidden: true };
    // MongoDB refuses to remove the last member with a tag that a write concern needs.
    const tags =
      Object.keys(modesOf(config.settings)).length > 0 && wantedMember(state, input.desired, member)?.tags;
    const settings = { priority: 0, votes: 0, ...hidden, ...(tags && { tags }) } as const;
    // A manual reconfiguration may have used the index as an id.
    if (host !== null)
      rows.push(withFreeId({ _id: member.index, host, ...settings }, [...set.rows, ...rows]));
  }
  if (rows.length === 0) return null;
  const [logical] = joining.flatMap(({ member: { initialSync }, database }) =>
    initialSync?.method === 'Logical' && !database?.usersExist
      ? `, by initial sync: ${initialSync.reason}`
      : [],
  );
  const text = `${newMembers.map(({ name }) => name).join(', ')} join without vote and priority${logical ?? ''}`;
  return {
    ...changeTo(set, withJoined(input, set.rows, rows), text),
    syncs: true,
    ...(!newMembers.every(isSeeding) && copiesFrom(input.all, config)),
    because: fillReason(state, newMembers),
  };
}

/** The largest data size among the members. */
function copiesFrom(members: readonly MemberView[], config: ReplSetConfig): { readonly copies?: Bytes } {
  const held = members
    .filter((v) => rowOf(config, v.member) !== undefined)
    .map((v) => v.facts?.volume?.usedBytes ?? 0);
  const copies = Math.max(0, ...held);
  return copies === 0 ? {} : { copies };
}

const UNSETTLED: readonly MemberState['stage'][] = ['removing', 'syncing', 'healthy'];

/** Changes the settings of as many members as one reconfiguration can. */
function adjust(input: PlannerInput, set: ManagedSet, changesVotes = true): Work | null {
  if (input.desired.sites && hasUnknownSite(input.state, set.config._id)) return null;
  const edits = set.views
    .flatMap((view) => {
      const [row, wanted] = [rowOf(set.config, view.member), wantedRow(input, set, view.member)];
      if (UNSETTLED.includes(view.member.stage) || row === undefined || wanted === null) return [];
      return settingsOf(row) === settingsOf(wanted) ? [] : { view, wanted, gain: wanted.votes - row.votes };
    })
    .filter(({ gain }) => changesVotes || gain === 0)
    .sort((a, b) => Number(b.gain > 0) - Number(a.gain > 0));
  const isWell = (view: MemberView): boolean => isHealthy(view, input.all);
  const gaining = edits.flatMap(({ view, gain }) => (gain > 0 ? view : []));
  const arriving = set.views.filter(
    ({ member }) =>
      member.stage === 'syncing' &&
      rowOf(set.config, member)?.votes === 0 &&
      wantedMember(input.state, input.desired, member)?.votes === 1,
  );
  const awaited = [...gaining, ...arriving];
  const makesRoom = votersOf(set.rows).length >= MAX_VOTERS && awaited.some(isWell);
  // During an operation, the spec's new voters may not exist yet, and the operation may need every vote.
  const slots = groupsOf(input.desired).find(({ name }) => name === set.config._id)?.component.members ?? [];
  const fewestVoters = holdsMembership(input, set.config._id)
    ? slots.filter(({ votes }) => votes === 1).length
    : 0;
  const changed: string[] = [];
  let { rows } = set;
  let stepsDown = false;
  for (const { view, wanted, gain } of edits) {
    // A member that lags gets no vote, and a healthy one keeps its vote until the new voters have theirs.
    const isNeeded = (awaited.length > 0 && isWell(view)) || votersOf(rows).length <= fewestVoters;
    if (gain > 0 ? !isCaughtUp(input, view) : gain < 0 && isNeeded && !makesRoom) continue;
    const { members, afterStepDown } = update({ ...set, rows }, wanted, view.member.name);
    stepsDown ||= afterStepDown;
    if (afterStepDown || votingLimit(set, members) !== null) continue;
    rows = members;
    changed.push(view.member.name);
  }
  if (changed.length === 0 && !stepsDown) {
    const name = gaining.find((view) => !isCaughtUp(input, view))?.member.name;
    return name === undefined
      ? null
      : wait('WaitingForMembers', `${name} gets its vote when it is healthy and has caught up`, name);
  }
  const text = `update the settings of ${changed.join(', ')}`;
  return {
    ...changeTo(set, rows, text),
    afterStepDown: changed.length === 0,
    because: 'MemberConfigChanged',
  };
}

/** The member's entry with the settings that Belay manages. Other fields are preserved. */
function wantedRow(input: PlannerInput, set: ManagedSet, member: MemberState): ConfigMember | null {
  const { state, desired } = input;
  const [row, wanted] = [rowOf(set.config, member), wantedMember(state, desired, member)];
  if (row === undefined || wanted === null || isSeeding(member)) return null;
  const settings = withQuarantine(input, set.views, member, wanted);
  return { ...row, ...managedSettings(configRow(member, settings, row.host)) };
}

function promote(input: PlannerInput, set: ManagedSet, members = set.views): Work | null {
  const joined = members
    .filter((v) => v.member.stage === 'syncing' && rowOf(set.config, v.member) !== undefined)
    // A member that is about to restart must not get a vote.
    .filter((v) => pendingOf(input.state, v.member.name) === null && runsAssignedConfig(v))
    .sort((a, b) => a.member.index - b.member.index);
  const ready = joined.find((v) => mayVote(input, v));
  const next = ready ?? joined[0];
  if (next === undefined) return null;
  if (ready === undefined) return syncing(input, next);
  const promoted = promotion(input, set, next, next.member.resync ? 'Resyncing' : 'ScaleUp');
  return promoted === null || votingLimit(set, promoted.members) === null
    ? promoted
    : wait(
        'WaitingForMembers',
        `${next.member.name} gets its vote when one of the ${MAX_VOTERS} voters has given up its own`,
        next.member.name,
      );
}

/** A member with writes of another history shows no lag either, and may crash when it tries to roll them back. */
const isCaughtUp = ({ all }: PlannerInput, view: MemberView): boolean =>
  isHealthy(view, all) && followsPrimary(view, all);

/** Caught up in two observations, and not under a lock that was granted because it had no vote. */
const mayVote = (input: PlannerInput, view: MemberView): boolean =>
  holderOf(input.observed, view.member.name) === null &&
  view.member.caughtUpSince !== null &&
  view.member.caughtUpSince !== input.now &&
  isCaughtUp(input, view);

function promotion(
  input: PlannerInput,
  set: ManagedSet,
  { member }: MemberView,
  because: Reason,
): Change | null {
  const wanted = wantedRow(input, set, member);
  return wanted && { ...update(set, wanted, member.name), because };
}

/** No event triggers the second observation, so it is scheduled. */
function syncing(input: PlannerInput, view: MemberView): Wait {
  const { name, caughtUpSince } = view.member;
  if (isSeeding(view.member)) return seedingWait(input, view);
  if (holderOf(input.observed, name) !== null)
    return wait('InitialSync', `${name} is in maintenance and will become a voting member afterwards`, name);
  const until = caughtUpSince === null ? soon(input) : input.now + CATCH_UP_RECHECK;
  return waitUntil('InitialSync', until, syncText(view), name);
}

function syncText(view: MemberView): string {
  const percent = view.database?.initialSyncPercent ?? null;
  const how =
    percent === null ? `is ${stateOf(view) ?? 'not reported'}` : `initial sync ${Math.round(percent)} %`;
  return `${view.member.name} ${how}; it becomes a voting member when its replication lag is at most ${view.lagLimit / 1000} s in two consecutive checks`;
}

function replaceMember(input: PlannerInput, set: ManagedSet, view: MemberView): Work | null {
  const { views: members, config } = set;
  const { member } = view;
  const { of, because } = member.replacement ?? { of: '', because: 'Replacing' as const };
  const row = rowOf(config, member);
  if (row === undefined || member.stage !== 'syncing') return null; // other planners report its progress
  const settled = pendingOf(input.state, member.name) === null && runsAssignedConfig(view);
  if (!settled || !mayVote(input, view)) return syncing(input, view);
  const old = members.find((v) => v.member.name === of);
  const oldRow = old === undefined ? undefined : rowOf(config, old.member);
  const first = oldRow !== undefined && row.votes === 0 && isOnlyElectable(config, oldRow, row);
  return old === undefined || oldRow === undefined || first
    ? promotion(input, set, view, because)
    : leaves(set, old, because);
}

export const stepDownAction = ({ name, replicaSet }: MemberState, because: Reason, purpose = ''): Decision =>
  act(
    because,
    [{ kind: 'stepDown', replicaSet, member: name }],
    `step down ${name}${purpose}; writes pause for an election`,
  );
