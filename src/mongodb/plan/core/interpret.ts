/** Derives health and quorum from raw reports, for planners, guards and status. Unknown is never healthy. */

import { type Millis, SECOND } from '../../../base/units.ts';
import { DEFAULT_TIMING } from '../../../model/kinds/timing.ts';
import type {
  ConfigMember,
  MemberFacts,
  MemberStateName,
  PeerFacts,
  Reachable,
  ReplSetConfig,
} from '../../../protocol/facts.ts';
import { checkAvailability, majority, type ReplicaSetModel } from './availability/check.ts';
import {
  type MemberReport,
  observedConfig,
  observedReplicaSet,
  observedWriteConcern,
} from './availability/observed.ts';
import { externalPrimaryOf } from './externalPrimary.ts';
import { membersIn } from './memberIndex.ts';
import type { ReplicaSetState } from './replicaSetState.ts';
import { isBeforeInitiate, memberHost } from './topology.ts';
import type { MemberState, Observed, ObservedMember, State } from './types.ts';

/** A member's persisted state joined with its latest report. */
export interface MemberView {
  readonly member: MemberState;
  readonly observed: ObservedMember | null;
  /** Null unless the agent is connected. */
  readonly facts: MemberFacts | null;
  readonly database: Reachable | null;
  readonly lagLimit: Millis;
  /** The report of a primary that Belay does not run. It stands in for a managed one's configuration and heartbeats. */
  readonly externalPrimary?: Reachable;
}

/** Caches the last result of `views`. A reconcile calls it many times, and its inputs are immutable. */
let last: {
  readonly members: State['members'];
  readonly seen: Observed['members'];
  readonly timing: State['timing'];
  readonly externalPrimary: Reachable | undefined;
  readonly all: readonly MemberView[];
} | null = null;

/** Returns the same array for the same inputs, so that derived results can be cached by reference. */
export function views(state: State, observed: Observed): readonly MemberView[] {
  const { members, timing } = state;
  const [seen, externalPrimary] = [observed.members, state.adoption && externalPrimaryOf(state, observed)];
  if (
    last?.members !== members ||
    last.seen !== seen ||
    last.timing !== timing ||
    last.externalPrimary !== externalPrimary
  ) {
    const byName = new Map(seen.map((m) => [m.name, m]));
    const own = members.map((m) => view(m, byName.get(m.name) ?? null, timing));
    const all = externalPrimary ? own.map((each) => ({ ...each, externalPrimary })) : own;
    last = { members, seen, timing, externalPrimary, all };
  }
  return last.all;
}

export function view(
  member: MemberState,
  observed: ObservedMember | null,
  timing = DEFAULT_TIMING,
): MemberView {
  const facts = observed?.connected ? observed.facts : null;
  // A process that still runs on replaced or abandoned data says nothing about the database.
  const epoch = facts?.data?.epoch ?? 0;
  const current = epoch >= (member.data?.epoch ?? 0) && epoch > (member.abandonedEpoch ?? -1);
  const database = current && facts?.database?.kind === 'reachable' ? facts.database : null;
  return { member, observed, facts, database, lagLimit: timing.maxReplicationLag };
}

/** The view of a member that has no agent. `answer` is null if it did not respond. */
export function remoteView(
  member: MemberState,
  answer: { readonly database: Reachable; readonly startedAt: Millis } | null,
  timing = DEFAULT_TIMING,
): MemberView {
  const facts: MemberFacts | null = answer && {
    serviceId: '',
    incarnation: '',
    features: [],
    configVersion: 0,
    configError: null,
    process: { kind: 'running', pid: 0, since: answer.startedAt, adopted: true },
    database: answer.database,
    certificate: null,
    volume: null,
  };
  return view(member, { name: member.name, connected: true, observedAt: null, facts }, timing);
}

/** The process runs its assigned config and responds. */
export function runsAssignedConfig(view: MemberView): boolean {
  const wanted = view.member.activated?.configVersion ?? 0;
  return (
    view.database !== null &&
    view.facts?.process.kind === 'running' &&
    wanted > 0 &&
    view.facts.configVersion >= wanted
  );
}

/** A config was sent without a reply, so the member may run a newer one than `activated`. */
export const hasUnacknowledgedConfig = ({ unanswered = [], activated }: MemberState): boolean =>
  unanswered.some((version) => version > (activated?.configVersion ?? 0));

/** A voting member has not applied its assigned config yet, so it is about to restart. */
export function isVoterApplyingConfig(view: MemberView, all: readonly MemberView[]): boolean {
  const given = view.member.activated?.configVersion ?? 0;
  return view.facts !== null && view.facts.configVersion < given && configRowOf(view, all)?.votes === 1;
}

/** The agent reports that the process is not running. */
export const hasEnded = ({ facts }: MemberView): boolean =>
  facts !== null && (facts.process.kind === 'exited' || facts.process.kind === 'absent');

/**
 * The member may have been sent a change that it has not applied, so it can go down at any moment even if it looks
 * healthy. Members that are down or unknown already count as unavailable.
 */
export function isAboutToRestart({ member, facts, database }: MemberView, state: State): boolean {
  if (state.pending.some((p) => p.member === member.name && TAKES_DOWN.has(p.action))) return true;
  if (facts === null || database === null) return false;
  if (member.stage === 'upgrading') return database.binaryVersion !== member.deployedVersion;
  const behind = facts.configVersion < (member.activated?.configVersion ?? 0);
  return member.stage === 'reloading' && (behind || hasUnacknowledgedConfig(member));
}

/** Platform operations that may stop the process at any time while they are pending. */
const TAKES_DOWN: ReadonlySet<string> = new Set(['upgrade', 'deleteRuntime']);

/** The member's self-reported state; null if unknown. */
export const stateOf = (view: MemberView): MemberStateName | null => view.database?.state ?? null;

/** The combined reports of one replica set. */
interface SetView {
  readonly members: readonly MemberView[];
  readonly primary: MemberView | null;
  /** The primary's view of its peers, by `host:port`. */
  readonly peers: ReadonlyMap<string, PeerFacts>;
  readonly rows: ReadonlyMap<string, ConfigMember>;
  /** This and the following fields are filled on first use. */
  readonly healthy: Map<MemberView, boolean>;
  downReports?: DownReports;
  reports?: readonly MemberReport[];
  /** `defaults` are the reports that the default write concern came from. */
  model?: { readonly defaults: readonly MemberReport[] | null; readonly value: ReplicaSetModel };
}

/** Cached per list, because computing it for each member would be quadratic. */
const setsOfList = new WeakMap<readonly MemberView[], Map<string, SetView>>();
/** Planners filter the list in many places. The lists that have the same members of a set share its SetView. */
const setOfFirstMember = new WeakMap<MemberView, SetView>();

function setOf({ member: { replicaSet } }: MemberView, all: readonly MemberView[]): SetView {
  const sets = setsOfList.get(all);
  const cached = sets?.get(replicaSet);
  if (cached !== undefined) return cached;
  const set = sharedSetView(membersIn(all, replicaSet));
  setsOfList.set(all, (sets ?? new Map<string, SetView>()).set(replicaSet, set));
  return set;
}

function sharedSetView(members: readonly MemberView[]): SetView {
  const [first] = members;
  const known = first && setOfFirstMember.get(first);
  if (known?.members.length === members.length && known.members.every((v, i) => v === members[i]))
    return known;
  const set = setView(members);
  if (first !== undefined) setOfFirstMember.set(first, set);
  return set;
}

function setView(members: readonly MemberView[]): SetView {
  const primary = primaryOf(members);
  const database = primary?.database ?? members[0]?.externalPrimary;
  return {
    members,
    primary,
    peers: new Map(database?.peers.map((p) => [p.host, p]) ?? []),
    rows: new Map(database?.config?.members.map((row) => [row.host, row]) ?? []),
    healthy: new Map(),
  };
}

/** Replication lag, preferably as the primary reports it; null if unknown. `all` may include other replica sets. */
export function lagOf(view: MemberView, all: readonly MemberView[]): number | null {
  if (stateOf(view) === 'PRIMARY') return 0;
  const host = memberHost(view.member);
  if (host === null) return null;
  const told = setOf(view, all).peers.get(host) ?? view.database?.peers.find((p) => p.host === host);
  if (told !== undefined && told.lagMillis !== null) return told.lagMillis;
  return view.database?.peers.find((p) => p.host === host)?.lagMillis ?? null;
}

/**
 * The primary has seen the member apply a write of the current term. Until then, a lag of 0 may date from before the
 * election's first write. A delayed member applies that write much later, so a known lag is enough for it.
 */
export function followsPrimary(view: MemberView, all: readonly MemberView[]): boolean {
  const { members, primary, peers } = setOf(view, all);
  if (view === primary) return true;
  const peer = peers.get(memberHost(view.member) ?? '');
  if (peer?.lagMillis == null) return false;
  if (peer.appliedTerm === undefined || delayOf(view, all) > 0) return true;
  return peer.appliedTerm === primaryReportOf(members)?.term;
}

/** The agent is stopping the process. It may still respond, but counts as unavailable. */
export const isStopping = ({ facts }: MemberView): boolean =>
  facts?.process.kind === 'running' && facts.process.stopping === true;

/** Whether the member's disk hangs. The member may still answer, but it acknowledges no write that must be journaled. */
export const hasHangingDisk = ({ facts }: MemberView): boolean => facts?.disk?.state === 'hanging';

/** New clients cannot use the member. It may still replicate and vote, so `isHealthy` does not depend on this. */
export const isRefusing = ({ facts }: MemberView): boolean => facts?.refusing !== undefined;

/** The agent was too slow to observe the member. */
export const isStarved = ({ facts }: MemberView): boolean =>
  facts?.database?.kind === 'unreachable' && facts.database.starved === true;

/** The agent cannot observe a process that runs, for a reason that does not show it to be down. */
export const isUnobserved = (view: MemberView): boolean =>
  view.database === null && (isStarved(view) || isRefusing(view));

/**
 * Whether a member is healthy, for status, planners and maintenance: the member's own report is good, and its
 * peers reach it. The report alone is not enough, because the last report of a partitioned host stays good.
 */
export function isHealthy(view: MemberView, all: readonly MemberView[]): boolean {
  const { healthy } = setOf(view, all);
  const cached = healthy.get(view);
  if (cached !== undefined) return cached;
  const result = reportsHealthy(view, all) && peerReportingDown(view, all) === null;
  healthy.set(view, result);
  return result;
}

/**
 * The primary of the newest term, a secondary with a known lag within the limit, or a router that reaches its config
 * servers; in each case not being stopped, and not on a hanging disk.
 */
function reportsHealthy(view: MemberView, all: readonly MemberView[]): boolean {
  if (isStopping(view) || hasHangingDisk(view)) return false;
  if (view.member.role === 'router') return view.database?.router?.configReachable === true;
  const state = stateOf(view);
  if (state === 'PRIMARY') return setOf(view, all).primary?.member.name === view.member.name;
  if (state !== 'SECONDARY') return false;
  const lag = lagOf(view, all);
  return lag !== null && lag <= view.lagLimit + delayOf(view, all);
}

/** The configured delay is tolerated only for non-voting members: a delayed voter acknowledges writes too late. */
function delayOf(view: MemberView, all: readonly MemberView[]): number {
  const row = configRowOf(view, all);
  return row === null || row.votes === 1 ? 0 : (row.secondaryDelaySecs ?? 0) * SECOND;
}

/** A peer that cannot reach this member although the member's own report is good; otherwise null. */
export function peerReportingDown(view: MemberView, all: readonly MemberView[]): MemberView | null {
  if (!reportsHealthy(view, all)) return null;
  const set = setOf(view, all);
  if (isCutOff(view, all)) return set.primary;
  const host = memberHost(view.member);
  set.downReports ??= downReportsAmong(set.members);
  return host === null ? null : (set.downReports.get(host)?.find((peer) => peer !== view) ?? null);
}

/** By `host:port`, the peers that report that member as unhealthy. */
type DownReports = ReadonlyMap<string, readonly MemberView[]>;

function downReportsAmong(members: readonly MemberView[]): DownReports {
  const found = new Map<string, MemberView[]>();
  for (const peer of members) {
    // A secondary that has just started lists its peers as UNKNOWN until the first heartbeat.
    const down = (peer.database?.peers ?? []).filter(
      ({ healthy, state }) => !healthy && (state !== 'UNKNOWN' || stateOf(peer) === 'PRIMARY'),
    );
    if (down.length === 0 || !isWitness(peer, members)) continue;
    for (const { host } of down) found.set(host, [...(found.get(host) ?? []), peer]);
  }
  return found;
}

/** Only the views of the primary and of voters it reaches count: an isolated member lists all the others as down. */
function isWitness(view: MemberView, members: readonly MemberView[]): boolean {
  const reached = setOf(view, members).peers.get(memberHost(view.member) ?? '')?.healthy !== false;
  return (
    reached &&
    !isCutOff(view, members) &&
    configRowOf(view, members)?.votes !== 0 &&
    reportsHealthy(view, members)
  );
}

/**
 * A secondary that reaches neither the primary nor a majority, while the primary reaches a majority without it. The
 * fault is then its own, even if it still accepts connections.
 */
export function isCutOff(view: MemberView, all: readonly MemberView[]): boolean {
  const { primary, rows } = setOf(view, all);
  if (primary === null || primary === view) return false;
  const isDown = (from: MemberView, host: string | null): boolean =>
    from.database?.peers.some((peer) => peer.state === 'DOWN' && peer.host === host) === true;
  if (!isDown(view, memberHost(primary.member))) return false;
  const voters = [...rows.values()].filter((row) => row.votes === 1).map((row) => row.host);
  const needed = majority(voters.length);
  return (
    voters.filter((host) => !isDown(view, host)).length < needed &&
    voters.filter((host) => host !== memberHost(view.member) && !isDown(primary, host)).length >= needed
  );
}

/** Whether a peer follows another primary in a newer term. That primary's own report may be missing. */
function isDeposed({ member, database }: MemberView, members: readonly MemberView[]): boolean {
  const term = database?.term ?? Number.POSITIVE_INFINITY;
  return members.some(
    ({ member: peer, database: seen }) =>
      seen?.primary != null &&
      !peer.excluded &&
      (seen.term ?? -1) > term &&
      peer.replicaSet === member.replicaSet &&
      seen.replicaSetId === database?.replicaSetId &&
      seen.primary !== memberHost(member),
  );
}

/** Excluded members that return together can elect a primary under the configuration from before their exclusion. */
const isSplitOff = ({ member }: MemberView, members: readonly MemberView[]): boolean =>
  member.excluded === true &&
  members.some(
    ({ member: peer, database }) =>
      !peer.excluded &&
      peer.replicaSet === member.replicaSet &&
      database?.config?.members.every(({ host }) => host !== memberHost(member)),
  );

/** The member's last report says that it takes writes, but another member has been elected since. */
export const isStalePrimary = (view: MemberView, all: readonly MemberView[]): boolean =>
  view.database?.writablePrimary === true && setOf(view, all).primary?.member.name !== view.member.name;

/** The writable primary of the newest term among the members of one set, or null. */
export function primaryOf(members: readonly MemberView[]): MemberView | null {
  let best: MemberView | null = null;
  for (const candidate of members) {
    if (
      !candidate.database?.writablePrimary ||
      isDeposed(candidate, members) ||
      isSplitOff(candidate, members)
    )
      continue;
    if (best === null || (candidate.database.term ?? -1) > (best.database?.term ?? -1)) best = candidate;
  }
  return best;
}

/** This secondary may have been elected since its report: no member reports being primary or names an unobserved one. */
export function mayBePrimary(view: MemberView, members: readonly MemberView[]): boolean {
  if (stateOf(view) !== 'SECONDARY' || members.length === 1 || primaryOf(members) !== null) return false;
  const following = new Set(members.filter((v) => v.database !== null).map((v) => memberHost(v.member)));
  return members.every((v) => !v.database?.primary || following.has(v.database.primary));
}

/** The report of the primary, also if Belay does not run it; null if none is known. */
export const primaryReportOf = (members: readonly MemberView[]): Reachable | null =>
  primaryOf(members)?.database ?? members[0]?.externalPrimary ?? null;

/** The replica set configuration that the primary reports. */
export const configOf = (members: readonly MemberView[]): ReplSetConfig | null =>
  primaryReportOf(members)?.config ?? null;

/**
 * The observation predates the last reconfiguration, so its votes may be outdated. A newer term is never stale, because
 * that reconfiguration may have been lost with its primary. Forced configurations have no term.
 */
export function isConfigStale(
  { reconfigured }: Pick<ReplicaSetState, 'reconfigured'>,
  members: readonly MemberView[],
): boolean {
  const config = configOf(members);
  if (config === null || reconfigured === undefined) return false;
  const term = config.term ?? null;
  if (term === reconfigured.term) return config.version < reconfigured.version;
  return term !== null && reconfigured.term !== null && term < reconfigured.term;
}

/** The member's entry in the primary's configuration; null if it has none or the primary is unknown. */
export function configRowOf(view: MemberView, all: readonly MemberView[]): ConfigMember | null {
  const host = memberHost(view.member);
  return host === null ? null : (setOf(view, all).rows.get(host) ?? null);
}

/**
 * The replica set is uninitiated, or the primary's current configuration omits the member. Having no member config is
 * no proof, because suspension also removes it.
 */
export function isOutsideSet(
  { all, state }: { readonly all: readonly MemberView[]; readonly state: State },
  member: MemberState,
): boolean {
  const set = state.replicaSets.find((r) => r.name === member.replicaSet);
  // Routers belong to no replica set.
  if (set === undefined || isBeforeInitiate(set)) return true;
  const members = membersIn(all, member.replicaSet);
  const config = configOf(members);
  const host = memberHost(member);
  return config !== null && !isConfigStale(set, members) && !config.members.some((row) => row.host === host);
}

/** A joining member without a vote. Restarting it is harmless, so it gets changes directly instead of through a rollout. */
export function isJoining(view: MemberView, all: readonly MemberView[]): boolean {
  const { stage } = view.member;
  if (stage !== 'deployed' && stage !== 'healthy' && stage !== 'syncing') return false;
  if (view.member.voteSent === true) return false;
  if (setOf(view, all).rows.size === 0) return false;
  const row = configRowOf(view, all);
  return row === null || row.votes === 0;
}

export { majority };

/** `old` is the only electable member, not counting its replacement. */
export function isOnlyElectable(
  config: ReplSetConfig,
  old: ConfigMember,
  substitute: ConfigMember | null = null,
): boolean {
  const electable = (r: ConfigMember): boolean => r.votes === 1 && r.priority > 0;
  const others = config.members.filter((r) => r.host !== old.host && r.host !== substitute?.host);
  return electable(old) && !others.some(electable);
}

function reportsOf(view: MemberView, all: readonly MemberView[]): readonly MemberReport[] {
  const set = setOf(view, all);
  set.reports ??= set.members.map((v) => ({
    name: v.member.name,
    host: memberHost(v.member),
    healthy: isHealthy(v, all),
    primary: v === set.primary,
    database: v.database,
  }));
  return set.reports;
}

/** The configuration of the member's replica set, even if it has no primary. */
export const latestConfigOf = (view: MemberView, all: readonly MemberView[]): ReplSetConfig | null =>
  observedConfig(reportsOf(view, all));

/** The member's replica set as observed. A shard gets its default write concern from the config servers in `all`. */
export function replicaSetOf(view: MemberView, all: readonly MemberView[]): ReplicaSetModel {
  const set = setOf(view, all);
  const defaults = writeConcernSource(view, all);
  if (set.model?.defaults !== defaults) {
    const writeConcern = defaults === null ? 'majority' : observedWriteConcern(defaults);
    set.model = { defaults, value: observedReplicaSet(reportsOf(view, all), writeConcern, view.lagLimit) };
  }
  return set.model.value;
}

/** The reports that have the default write concern. Null means `w: majority`. */
function writeConcernSource(view: MemberView, all: readonly MemberView[]): readonly MemberReport[] | null {
  const { role } = view.member;
  const source = role === 'shardServer' ? all.find((v) => v.member.role === 'configServer') : view;
  // The cluster's metadata is always written with `w: majority`.
  return role === 'configServer' || source === undefined ? null : reportsOf(source, all);
}

export interface Quorum {
  readonly voters: number;
  readonly healthyVoters: number;
  readonly needed: number;
}

/** Counts the voters and the healthy voters. If the configuration is unknown, every member counts as a voter. */
export function quorumOf(all: readonly MemberView[]): Quorum {
  // Routers do not vote; one healthy router keeps the cluster reachable.
  if (all.length > 0 && all.every((v) => v.member.role === 'router'))
    return { voters: all.length, healthyVoters: all.filter((v) => isHealthy(v, all)).length, needed: 1 };
  if (all[0] === undefined) return { voters: 0, healthyVoters: 0, needed: 1 };
  const { voters, availableVoters } = checkAvailability(replicaSetOf(all[0], all));
  return { voters, healthyVoters: availableVoters, needed: majority(voters) };
}

/** True if any member is initiated, false if all report that they are not, otherwise null. */
export function initiated(all: readonly MemberView[]): boolean | null {
  if (all.some((v) => v.database?.initiated === true)) return true;
  return all.length > 0 && all.every((v) => v.database?.initiated === false) ? false : null;
}

/** The distinct replica set ids. More than one means that a member belongs to another replica set. */
export function replicaSetIds(all: readonly MemberView[], recorded: string | null): readonly string[] {
  const ids = new Set<string>(recorded === null ? [] : [recorded]);
  for (const v of all) if (v.database?.replicaSetId) ids.add(v.database.replicaSetId);
  return [...ids];
}
