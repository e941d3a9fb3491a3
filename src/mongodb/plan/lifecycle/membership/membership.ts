import type { Bytes } from '../../../../base/units.ts';
import type { ConfigMember, ReplSetConfig } from '../../../../protocol/facts.ts';
import { electableSecondary } from '../../core/availability/peers.ts';
import { isDamaged } from '../../core/damage.ts';
import type { Decision, Reason, Step } from '../../core/decisions.ts';
import {
  configOf,
  isAboutToRestart,
  isConfigStale,
  isHealthy,
  isOnlyElectable,
  type MemberView,
  majority,
  primaryOf,
  runsAssignedConfig,
  stateOf,
} from '../../core/interpret.ts';
import { CATCH_UP_RECHECK, MAX_VOTERS } from '../../core/limits.ts';
import { holderOf } from '../../core/maintenanceLocks.ts';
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
} from '../../core/planner.ts';
import type { ReplicaSetState } from '../../core/replicaSetState.ts';
import { pendingOf } from '../../core/state.ts';
import {
  configRow,
  isBeingReplaced,
  isReplacement,
  memberHost,
  positionOf,
  wantedMember,
} from '../../core/topology.ts';
import type { MemberState, State } from '../../core/types.ts';
import { withJoined } from './horizons.ts';

/**
 * Makes one reconfiguration at a time, based on the primary's configuration and changing at most one vote:
 * - leave: last position first; a primary steps down first.
 * - join: with no vote and priority 0 during initial sync.
 * - adjust: votes, priority, hidden, tags and delay.
 * - promote: a member that is caught up in two observations gets the spec's settings.
 *
 * In a replacement the new member syncs, the old one leaves, and the new one is promoted, so there is never an
 * eighth voter. If only the old member is electable, the new one is promoted first.
 */
export const planMembership: Planner = (input) => {
  if (input.desired.deleting !== null || input.desired.suspend) return null;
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
  return verdict(
    ready.flatMap((set) => change(input, set, repairWork)),
    false,
  );
};

function change(input: PlannerInput, set: ReplicaSetState, nextWork: typeof workOn): readonly Decision[] {
  const members = input.all.filter((v) => v.member.replicaSet === set.name);
  const config = configOf(members);
  const primary = primaryOf(members);
  if (isConfigStale(set, members)) return [behind(input, set.name)];
  const work = config === null ? null : nextWork(input, members, config);
  if (work === null || config === null || primary === null) return [];
  if (work.kind === 'wait') return [work.decision];
  // Checked before a step-down too, to avoid a pointless election.
  const unsafe = majorities(input, members, config, work.members);
  if (unsafe !== null) return [unsafe];
  if (work.kind === 'handOver') return [stepDown(input, set, primary, members, work.because)];
  const held = backingOff(input, 'reconfig', set.name);
  if (held !== null) return [held];
  const step: Step = {
    kind: 'reconfig',
    replicaSet: set.name,
    via: primary.member.name,
    config: { ...config, version: config.version + 1, members: work.members },
    change: work.change,
    ...(work.syncs && { syncs: true }),
    ...(work.copies === undefined ? {} : { copies: work.copies }),
  };
  return [act(work.because, [step], work.change)];
}

/** The first change of a repair that is safe now. It overtakes other changes and operations, which may be waiting for it. */
function repairWork(input: PlannerInput, members: readonly MemberView[], config: ReplSetConfig): Work | null {
  const { state, desired } = input;
  const held = holdsMembership(state, desired, config._id);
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
  const remove = (v: MemberView): Work => removal(v, config, v.member.resync ? 'Resyncing' : 'Replacing');
  const changes = [
    ...leaving.filter((v) => !isHealthy(v, members)).map(remove),
    join(input, [...substitutes, ...rebuilt], config),
    ...substitutes.map((v) => replaceMember(input, members, config, v)),
    promote(input, rebuilt, config),
    // The lock on a healthy member may need the votes that the changes above add.
    ...leaving.filter((v) => isHealthy(v, members)).map(remove),
  ];
  const isSafe = (work: Work | null): boolean =>
    work !== null &&
    work.kind !== 'wait' &&
    votersOf(work.members) <= MAX_VOTERS &&
    healthyMajorities(state, members, config.members, work.members);
  return changes.find(isSafe) ?? null;
}

function workOn(input: PlannerInput, members: readonly MemberView[], config: ReplSetConfig): Work | null {
  // Settings are corrected even during an operation, which may be waiting for a vote.
  const { state, desired } = input;
  const group = members[0]?.member.replicaSet ?? '';
  if (holdsMembership(state, desired, group)) return settle(input, members, config);
  const moving = leave(input.state, members, config) ?? join(input, members, config);
  const substitute = members.find((v) => v.member.replacement && v.member.stage !== 'removing');
  if (moving === null && substitute === undefined) return settle(input, members, config);
  // A remaining member may have to become electable first.
  if (moving?.kind === 'handOver' && !hasSuccessor(members, config)) {
    const ways = [adjust, join, promote].map((way) => way(input, members, config));
    return ways.find((way) => way?.kind === 'reconfig') ?? moving;
  }
  return moving ?? replaceMember(input, members, config, substitute as MemberView);
}

/** Applies the spec's member settings. Promotions come before a step-down. */
function settle(input: PlannerInput, members: readonly MemberView[], config: ReplSetConfig): Work | null {
  const adjusted = adjust(input, members, config);
  if (adjusted?.kind === 'reconfig') return adjusted;
  const promoted = promote(input, members, config);
  const first = promoted?.kind === 'reconfig' || !hasSuccessor(members, config);
  return first ? (promoted ?? adjusted) : (adjusted ?? promoted);
}

type Work =
  | {
      readonly kind: 'reconfig';
      readonly members: readonly ConfigMember[];
      readonly change: string;
      readonly because: Reason;
      readonly syncs?: true;
      readonly copies?: Bytes;
    }
  /** `members`: the configuration after the step-down. */
  | { readonly kind: 'handOver'; readonly members: readonly ConfigMember[]; readonly because: Reason }
  | { readonly kind: 'wait'; readonly decision: Decision };

const rowOf = (config: ReplSetConfig, member: MemberState): ConfigMember | undefined =>
  config.members.find((row) => row.host === memberHost(member));
const votersOf = (members: readonly ConfigMember[]): number => members.filter((m) => m.votes === 1).length;
const votes = (before: ReplSetConfig, after: readonly ConfigMember[]): string => {
  const [a, b] = [votersOf(before.members), votersOf(after)];
  return a === b ? '' : `: votes ${a} → ${b}, majority ${majority(a)} → ${majority(b)}`;
};

/** Removes the last member whose removal keeps a healthy majority. */
function leave(state: State, members: readonly MemberView[], config: ReplSetConfig): Removal | null {
  const leaving = members
    .filter((v) => v.member.stage === 'removing' && rowOf(config, v.member) !== undefined)
    .sort((a, b) => positionOf(b.member) - positionOf(a.member))
    .map((v) => removal(v, config, v.member.replacement?.because ?? 'ScaleDown'));
  const isSafe = (work: Removal): boolean => healthyMajorities(state, members, config.members, work.members);
  return leaving.find(isSafe) ?? leaving[0] ?? null;
}

type Removal = Exclude<Work, { readonly kind: 'wait' }>;

function removal(view: MemberView, config: ReplSetConfig, because: Reason): Removal {
  const rest = config.members.filter((row) => row.host !== memberHost(view.member));
  if (stateOf(view) === 'PRIMARY') return { kind: 'handOver', members: rest, because };
  return {
    kind: 'reconfig',
    members: rest,
    change: `remove ${view.member.name} from the replica set${votes(config, rest)}`,
    because,
  };
}

/** A remaining secondary is electable in the current configuration. */
const hasSuccessor = (members: readonly MemberView[], config: ReplSetConfig): boolean =>
  members.some(
    (v) =>
      v.member.stage !== 'removing' &&
      stateOf(v) !== 'PRIMARY' &&
      config.members.some((r) => r.host === memberHost(v.member) && r.votes === 1 && r.priority > 0),
  );

function stepDown(
  input: PlannerInput,
  set: ReplicaSetState,
  primary: MemberView,
  members: readonly MemberView[],
  because: Reason,
): Decision {
  const { name } = primary.member;
  // A restarting member holds its lock until it has recovered.
  const busy = members.find((v) => isUnderWay(input, v.member) && isHealthy(v, members));
  const who = busy === primary ? 'it' : busy?.member.name;
  if (busy !== undefined)
    return wait(
      'DisruptionInProgress',
      soon(input),
      `${name} will step down after the change to ${who} finishes`,
    );
  const staying = members.filter((v) => v.member.stage !== 'removing' || v === primary);
  if (electableSecondary(primary, staying) === null)
    return wait(
      'NoElectableSecondary',
      soon(input),
      `${name} is primary and ${because === 'MemberConfigChanged' ? 'must step down' : 'is being removed'}, but no electable secondary is caught up`,
    );
  const held = backingOff(input, 'stepDown', set.name);
  return (
    held ??
    act(
      because,
      [{ kind: 'stepDown', replicaSet: set.name, member: name }],
      `step down ${name}; writes pause for an election`,
    )
  );
}

/** Adds all new members at once, since no vote changes. */
function join(input: PlannerInput, members: readonly MemberView[], config: ReplSetConfig): Work | null {
  const { state } = input;
  const joining = members.filter(
    (v) =>
      v.member.stage === 'healthy' &&
      v.member.resync?.phase !== 'leaving' &&
      !isBeingReplaced(state, v.member) &&
      // A member removed by a forced reconfiguration rejoins like a new one.
      (v.database?.initiated === false || stateOf(v) === 'REMOVED') &&
      rowOf(config, v.member) === undefined,
  );
  const substitute = joining.find((v) => isReplacement(state, v.member));
  const rows = joining.flatMap(({ member }): ConfigMember[] => {
    const host = memberHost(member);
    return host === null ? [] : [{ _id: freeId(config, member.index), host, priority: 0, votes: 0 }];
  });
  if (rows.length === 0) return null;
  return {
    kind: 'reconfig',
    members: withJoined(input, config.members, rows),
    change: `${joining.map((v) => v.member.name).join(', ')} join without vote and priority`,
    syncs: true,
    ...copiesFrom(input.all, config),
    because:
      substitute?.member.replacement?.because ??
      (joining.some((v) => v.member.resync) ? 'Resyncing' : 'ScaleUp'),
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

/** A manual reconfiguration may have used the index as an id. */
function freeId(config: ReplSetConfig, index: number): number {
  const used = new Set(config.members.map((m) => m._id));
  return used.has(index) ? Math.max(...used) + 1 : index;
}

function adjust(input: PlannerInput, members: readonly MemberView[], config: ReplSetConfig): Work | null {
  const settled = members.filter(
    (v) => v.member.stage !== 'removing' && v.member.stage !== 'syncing' && v.member.stage !== 'healthy',
  );
  let rows = config.members;
  const changed: string[] = [];
  let [voteChanged, stepsDown] = [false, false];
  for (const view of settled) {
    const [row, wanted] = [rowOf(config, view.member), wantedMember(input.state, input.desired, view.member)];
    if (row === undefined || wanted === null) continue;
    const next = { ...row, ...settings(configRow(view.member, wanted, row.host)) };
    if (same(row, next)) continue;
    if (row.votes !== next.votes && voteChanged) continue; // one vote change at a time
    if (next.votes > row.votes && votersOf(rows) >= MAX_VOTERS) continue; // first another loses its vote
    // A primary must step down before it gets priority 0.
    if (stateOf(view) === 'PRIMARY' && next.priority === 0) {
      stepsDown = true;
      continue;
    }
    voteChanged ||= row.votes !== next.votes;
    rows = rows.map((r) => (r.host === row.host ? next : r));
    changed.push(view.member.name);
  }
  if (changed.length === 0 && stepsDown)
    return { kind: 'handOver', members: config.members, because: 'MemberConfigChanged' };
  return changed.length === 0
    ? null
    : {
        kind: 'reconfig',
        members: rows,
        change: `update the settings of ${changed.join(', ')}${votes(config, rows)}`,
        because: 'MemberConfigChanged',
      };
}

/** The settings that Belay manages. Other fields are preserved. */
const settings = (row: ConfigMember): Omit<ConfigMember, '_id' | 'host'> => ({
  priority: row.priority,
  votes: row.votes,
  hidden: row.hidden ?? false,
  secondaryDelaySecs: row.secondaryDelaySecs ?? 0,
  tags: row.tags ?? {},
});
const same = (a: ConfigMember, b: ConfigMember): boolean => {
  const [x, y] = [settings(a), settings(b)];
  const tags = (row: typeof x): string => JSON.stringify(Object.entries(row.tags ?? {}).sort());
  return (
    x.priority === y.priority &&
    x.votes === y.votes &&
    x.hidden === y.hidden &&
    x.secondaryDelaySecs === y.secondaryDelaySecs &&
    tags(x) === tags(y)
  );
};

function promote(input: PlannerInput, members: readonly MemberView[], config: ReplSetConfig): Work | null {
  const joined = members
    .filter((v) => v.member.stage === 'syncing' && rowOf(config, v.member) !== undefined)
    // A member that is about to restart must not get a vote.
    .filter((v) => pendingOf(input.state, v.member.name) === null && runsAssignedConfig(v))
    .sort((a, b) => a.member.index - b.member.index);
  const ready = joined.find((v) => mayVote(input, v));
  const next = ready ?? joined[0];
  if (next === undefined) return null;
  if (ready === undefined) return { kind: 'wait', decision: syncing(input, next) };
  return promotion(input, next, config, next.member.resync ? 'Resyncing' : 'ScaleUp');
}

/** Caught up in two observations, and not under a lock that was granted because it had no vote. */
const mayVote = (input: PlannerInput, view: MemberView): boolean =>
  holderOf(input.observed, view.member.name) === null &&
  view.member.caughtUpSince !== null &&
  view.member.caughtUpSince !== input.now &&
  isHealthy(view, input.all);

function promotion(
  input: PlannerInput,
  view: MemberView,
  config: ReplSetConfig,
  because: Reason,
): Work | null {
  const [row, wanted] = [rowOf(config, view.member), wantedMember(input.state, input.desired, view.member)];
  if (row === undefined || wanted === null) return null;
  const promoted = { ...row, ...settings(configRow(view.member, wanted, row.host)) };
  const rows = config.members.map((r) => (r.host === row.host ? promoted : r));
  return {
    kind: 'reconfig',
    members: rows,
    change: `make ${view.member.name} a voting member${votes(config, rows)}`,
    because,
  };
}

/** No event triggers the second observation, so it is scheduled. */
function syncing(input: PlannerInput, view: MemberView): Decision {
  const { name, caughtUpSince } = view.member;
  if (holderOf(input.observed, name) !== null)
    return wait(
      'InitialSync',
      soon(input),
      `${name} is in maintenance and will become a voting member afterwards`,
      name,
    );
  const until = caughtUpSince === null ? soon(input) : input.now + CATCH_UP_RECHECK;
  return wait('InitialSync', until, syncText(view), name);
}

function syncText(view: MemberView): string {
  const percent = view.database?.initialSyncPercent ?? null;
  const how =
    percent === null ? `is ${stateOf(view) ?? 'not reported'}` : `initial sync ${Math.round(percent)} %`;
  return `${view.member.name} ${how}; it becomes a voting member when its replication lag is at most ${view.lagLimit / 1000} s in two consecutive checks`;
}

function replaceMember(
  input: PlannerInput,
  members: readonly MemberView[],
  config: ReplSetConfig,
  view: MemberView,
): Work | null {
  const { member } = view;
  const { of, because } = member.replacement ?? { of: '', because: 'Replacing' as const };
  const row = rowOf(config, member);
  if (row === undefined || member.stage !== 'syncing') return null; // other planners report its progress
  const settled = pendingOf(input.state, member.name) === null && runsAssignedConfig(view);
  if (!settled || !mayVote(input, view)) return { kind: 'wait', decision: syncing(input, view) };
  const old = members.find((v) => v.member.name === of);
  const oldRow = old === undefined ? undefined : rowOf(config, old.member);
  const first = oldRow !== undefined && row.votes === 0 && isOnlyElectable(config, oldRow, row);
  if (oldRow === undefined || first) return promotion(input, view, config, because);
  return removal(old as MemberView, config, because);
}

/** Both the old and the new configuration have a healthy majority. */
export function healthyMajorities(
  state: State,
  members: readonly MemberView[],
  before: readonly ConfigMember[],
  after: readonly ConfigMember[],
): boolean {
  const healthy = new Set(
    members.filter((v) => isAvailable(v, members, state)).map((v) => memberHost(v.member)),
  );
  const enough = (rows: readonly ConfigMember[]): boolean =>
    rows.filter((r) => r.votes === 1 && healthy.has(r.host)).length >= majority(votersOf(rows));
  return enough(before) && enough(after);
}

const isAvailable = (view: MemberView, members: readonly MemberView[], state: State): boolean =>
  isHealthy(view, members) && !isAboutToRestart(view, state);

function majorities(
  input: PlannerInput,
  members: readonly MemberView[],
  config: ReplSetConfig,
  after: readonly ConfigMember[],
): Decision | null {
  if (healthyMajorities(input.state, members, config.members, after)) return null;
  const unhealthy = members.filter((v) => !isAvailable(v, members, input.state)).map((v) => v.member.name);
  return wait(
    'WouldLoseMajority',
    soon(input),
    `membership changes are waiting for unavailable members: ${unhealthy.join(', ')}`,
  );
}
