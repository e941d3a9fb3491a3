/** Decides whether one replica set serves reads and writes, from its members' measurements, reports and heartbeats. */
import type { OutageCause, Reads, Writes } from '../../../../model/kinds/health.ts';
import type { ConfigMember, MemberStateName, PeerFacts } from '../../../../protocol/facts.ts';
import { checkAvailability, isVoter, majority, type SetMember } from '../availability/check.ts';
import {
  hasEnded,
  hasHangingDisk,
  isCutOff,
  isRefusing,
  isStopping,
  isUnobserved,
  latestConfigOf,
  type MemberView,
  primaryOf,
  stateOf,
} from '../interpret.ts';
import { memberHost } from '../topology.ts';
import { measuredWrites, measuresWrites, STALLING_LAG } from './measured.ts';
import type { ServingSet } from './types.ts';

export interface Service {
  readonly reads: Reads;
  readonly writes: Writes;
  /** Why writes are not served. */
  readonly outage?: OutageCause;
  /** The members that the outage lacks. */
  readonly missing?: readonly string[];
  /** For stalled writes: the replica set has an arbiter, so the default write concern can be w:1, which needs only the primary. */
  readonly hasArbiter?: boolean;
  /** For `WritesStalled`; see `MajorityWrites.waitsFor`. */
  readonly waitsFor?: string;
  /** Majority writes have been measured to take much longer than usual. */
  readonly slow?: boolean;
  /** The verdict rests on heartbeats, which may be outdated or cut by a network partition. */
  readonly inferred?: boolean;
  /** Writes work, and would survive the failure of any one member. */
  readonly tolerant?: boolean;
}

const REPLICATING: readonly (MemberStateName | null)[] = ['PRIMARY', 'SECONDARY', 'ARBITER'];
const VOTING: readonly (MemberStateName | null)[] = [...REPLICATING, 'RECOVERING', 'ROLLBACK', 'STARTUP2'];

/** A member that was dropped from the configuration knows only the past. */
const isReporter = (view: MemberView): boolean => !view.member.excluded && VOTING.includes(stateOf(view));

/** A process that has not answered since its start is down. Heartbeats may still describe its predecessor. */
const isDown = (view: MemberView): boolean =>
  hasEnded(view) ||
  (view.database === null && view.facts?.process.kind === 'starting' && !view.facts.process.answered);

/** How the other members of `set` see the member at `host`. */
export const heartbeatsOf = (host: string | null, set: readonly MemberView[]): readonly PeerFacts[] =>
  set
    .filter((view) => isReporter(view) && memberHost(view.member) !== host)
    .flatMap(({ database }) => database?.peers.find((peer) => peer.host === host) ?? []);

/** The primary, or else a member whose heartbeats reach a primary that does not report. Null if no primary is known. */
function witnessOf(set: readonly MemberView[]): MemberView | null {
  const primary = primaryOf(set);
  if (primary !== null) return primary;
  const speaksForItself = (host: string): boolean =>
    set.some((view) => memberHost(view.member) === host && (view.database !== null || isDown(view)));
  const follows = ({ database }: MemberView): boolean =>
    database?.peers.some(
      ({ host, state, healthy }) => healthy && state === 'PRIMARY' && !speaksForItself(host),
    ) === true;
  return set.find((view) => isReporter(view) && follows(view)) ?? null;
}

export const knowsPrimary = (set: readonly MemberView[]): boolean => witnessOf(set) !== null;

/** A member of the replica set configuration. */
interface Row extends SetMember {
  readonly hidden: boolean;
  /** Null if it is down or unknown. */
  readonly state: MemberStateName | null;
  /** The member's own report is missing. */
  readonly silent: boolean;
  /** The member's own agent gets no answer from it, although heartbeats may not have noticed that yet. */
  readonly stuck: boolean;
  /** The member is healthy, or only the lack of its report makes it unhealthy. */
  readonly healthy: boolean;
  /** The member's own agent says that it has stopped, or is stopping. */
  readonly stopped: boolean;
  readonly diskHangs: boolean;
  readonly lagMillis: number;
}

/**
 * Whether the member has followed this primary, and now reaches neither it nor a majority. The primary's
 * report may still list it, because a link that drops its packets keeps the last report current for a while.
 */
function hasLostPrimary({ database }: MemberView, witness: MemberView | null): boolean {
  if (!witness?.database?.writablePrimary || database === null || database.term !== witness.database.term)
    return false;
  const isDown = (host: string | null): boolean =>
    database.peers.some((peer) => peer.host === host && peer.state === 'DOWN');
  const voters = database.config?.members.filter(({ votes }) => votes === 1) ?? [];
  return (
    isDown(memberHost(witness.member)) &&
    voters.filter(({ host }) => !isDown(host)).length < majority(voters.length)
  );
}

function rowOf(
  member: SetMember,
  entry: ConfigMember,
  { views }: ServingSet,
  witness: MemberView | null,
): Row {
  const view = views.find((each) => memberHost(each.member) === entry.host);
  const heartbeats = heartbeatsOf(entry.host, witness === null ? views : [witness]);
  const reached = heartbeats.find(({ healthy }) => healthy);
  const row = {
    ...member,
    hidden: entry.hidden === true,
    silent: view === undefined || view.facts === null || isUnobserved(view),
    stuck: view?.facts != null && isStuck(view.facts),
    stopped: view !== undefined && (isDown(view) || isStopping(view)),
    diskHangs: view !== undefined && hasHangingDisk(view),
    lagMillis: reached?.lagMillis ?? 0,
  };
  if (row.stopped || (view !== undefined && isCutOff(view, views))) return { ...row, state: null };
  if (view?.database != null) {
    const unreached = witness !== null && heartbeats.some(({ state }) => state === 'DOWN');
    return { ...row, state: unreached || hasLostPrimary(view, witness) ? null : stateOf(view) };
  }
  const lag = reached?.state === 'PRIMARY' ? 0 : (reached?.lagMillis ?? Number.POSITIVE_INFINITY);
  const healthy = member.healthy || lag <= (witness?.lagLimit ?? 0);
  return { ...row, state: reached?.state ?? null, healthy };
}

export function serviceOf(set: ServingSet): Service {
  const { views, model } = set;
  const config = views[0] && latestConfigOf(views[0], views);
  if (!views.some(isReporter)) return withoutReports(set);
  if (!config) return withoutConfig(views);
  const witness = witnessOf(views);
  // The model lists the members in the order of the configuration.
  const rows = config.members.flatMap((entry, i) => {
    const member = model.members[i];
    return member === undefined ? [] : rowOf(member, entry, set, witness);
  });
  const inferred = witness === null ? withoutPrimary(set, rows) : withPrimary(set, rows);
  return measured(set, rows, inferred);
}

/** Corrects the inferred service by the measurements, which overrule what the members' states suggest in both directions. */
function measured({ model, views }: ServingSet, rows: readonly Row[], inferred: Service): Service {
  const writes = measuredWrites(views);
  if (inferred.outage !== undefined) {
    if (writes?.kind !== 'acknowledged' || !mayAcknowledge(model, rows)) return inferred;
    return { reads: 'Available', writes: 'Available' };
  }
  if (writes?.kind === 'stalled') return stalled(rows, writes.waitsFor);
  const hanging = writes === undefined ? hangingWrites(rows) : null;
  if (hanging !== null) return { ...stalled(rows, hanging), inferred: true };
  return primaryOf(views)?.facts?.slowness?.writes
    ? { ...inferred, writes: 'Delayed', slow: true }
    : inferred;
}

/** What writes wait for if hanging disks stop them. An agent that cannot log in measures no writes, but still measures its disk. */
function hangingWrites(rows: readonly Row[]): 'journal' | 'secondaries' | null {
  if (!rows.some(({ diskHangs }) => diskHangs)) return null;
  if (rows.some(({ diskHangs, state }) => diskHangs && state === 'PRIMARY')) return 'journal';
  const members = rows.map((row) => ({ ...row, healthy: REPLICATING.includes(row.state) && !row.diskHangs }));
  return checkAvailability({ members, writeConcern: 'majority' }).writeProblem === null
    ? null
    : 'secondaries';
}

/**
 * Whether the members acknowledge the default write concern. An advancing commit point is seconds old,
 * and says nothing about a write concern that needs more than a majority.
 */
function mayAcknowledge(model: ServingSet['model'], rows: readonly Row[]): boolean {
  const members = rows.map((row) => ({ ...row, healthy: !row.stopped }));
  const { writeProblem, majority: needed } = checkAvailability({ ...model, members });
  const { writeConcern } = model;
  return writeProblem === null && (writeConcern === 'majority' || Number(writeConcern) <= needed);
}

/** The service of a replica set with stalled writes. The primary holds them up, or else the other voters with data. */
function stalled(rows: readonly Row[], waitsFor: string): Service {
  const holdsUp = (row: Row): boolean =>
    waitsFor === 'secondaries'
      ? isVoter(row) && !row.arbiter && row.state !== 'PRIMARY'
      : row.state === 'PRIMARY';
  const missing = rows.filter(holdsUp).map(({ name }) => name);
  const hasArbiter = waitsFor === 'secondaries' && rows.some(({ arbiter }) => arbiter);
  return { reads: 'Available', writes: 'Stalled', outage: 'WritesStalled', missing, waitsFor, hasArbiter };
}

/** A primary that refuses new clients is an outage, although its connected clients may still write. */
export function serviceForNewClients(set: ServingSet): Service {
  const { views } = set;
  const isPrimary = (view: MemberView): boolean =>
    view.database === null
      ? views.length === 1 ||
        heartbeatsOf(memberHost(view.member), views).some(
          ({ state, healthy }) => healthy && state === 'PRIMARY',
        )
      : view === primaryOf(views);
  const primary = views.find((view) => isRefusing(view) && isPrimary(view));
  if (primary === undefined) return serviceOf(set);
  const readable = views.some((view) => stateOf(view) === 'SECONDARY' && !isRefusing(view));
  return {
    reads: readable ? 'Available' : 'Unavailable',
    writes: 'Unavailable',
    outage: 'ClientsRefused',
    missing: [primary.member.name],
  };
}

function withoutReports({ views, shared }: ServingSet): Service {
  const mayRun = ({ member, facts, database }: MemberView): boolean =>
    member.serviceId !== null &&
    (facts === null || (database === null && facts.process.kind === 'running' && !isStuck(facts)));
  return shared || views.some(mayRun) || views.some(isUnobserved)
    ? { reads: 'Unknown', writes: 'Unknown', outage: 'NotObserved' }
    : { reads: 'Unavailable', writes: 'Unavailable', outage: 'MajorityLost' };
}

/** An agent that has not logged in yet, as just after the users are created, knows only its member's state. */
function withoutConfig(views: readonly MemberView[]): Service {
  const primary = primaryOf(views);
  if (primary === null) return { reads: 'Unknown', writes: 'Unknown', outage: 'NotObserved' };
  const stall = {
    writes: 'Stalled',
    outage: 'WritesStalled',
    waitsFor: 'journal',
    missing: [primary.member.name],
  } as const;
  return { reads: 'Available', writes: 'Available', inferred: true, ...(hasHangingDisk(primary) && stall) };
}

const isStuck = ({ database }: NonNullable<MemberView['facts']>): boolean =>
  database?.kind === 'unreachable' && database.stuck === true;

function withoutPrimary({ unseen = [] }: ServingSet, rows: readonly Row[]): Service {
  const readable = rows.some(({ state, hidden }) => state === 'SECONDARY' && !hidden);
  if (unseen.length > 0)
    return {
      reads: readable ? 'Available' : 'Unknown',
      writes: 'Unknown',
      outage: 'NotObserved',
      missing: unseen,
    };
  const stopped = { reads: readable ? 'Available' : 'Unavailable', writes: 'Unavailable' } as const;
  const voters = rows.filter(isVoter);
  const missing = voters.filter(({ state }) => !VOTING.includes(state));
  const hasMajorityWithout = (absent: readonly Row[]): boolean =>
    voters.length - absent.length >= majority(voters.length);
  return {
    ...stopped,
    outage: hasMajorityWithout(missing) ? 'NoPrimary' : 'MajorityLost',
    missing: missing.map(({ name }) => name),
    inferred: missing.filter(({ silent }) => silent).length >= majority(voters.length),
  };
}

function withPrimary({ model, views }: ServingSet, rows: readonly Row[]): Service {
  const replicating = rows.map((row) => ({ ...row, healthy: REPLICATING.includes(row.state) }));
  const present = { ...model, members: replicating };
  const { writeProblem, availableVoters, majority: needed } = checkAvailability(present);
  if (writeProblem !== null) {
    const missing = replicating.filter(({ healthy, fsyncLocked }) => !healthy || fsyncLocked);
    const names = missing.map(({ name }) => name);
    const hasArbiter = rows.some(({ arbiter }) => arbiter);
    return {
      reads: 'Available',
      writes: 'Stalled',
      outage: 'WriteConcernUnsatisfiable',
      missing: names,
      hasArbiter,
    };
  }
  // The lag stands in for the measurement. It is less exact, because a pause between two writes counts too.
  const timely = replicating.map((row) => ({
    ...row,
    healthy: row.healthy && row.lagMillis <= STALLING_LAG,
  }));
  const isBehind = (): boolean =>
    checkAvailability({ members: timely, writeConcern: 'majority' }).writeProblem !== null;
  if (!measuresWrites(witnessOf(views)) && isBehind())
    return { ...stalled(rows, 'secondaries'), inferred: true };
  const prompt = rows.map((row) => ({ ...row, healthy: row.healthy && REPLICATING.includes(row.state) }));
  const delayed = checkAvailability({ ...model, members: prompt }).writeProblem !== null;
  const isNeeded = ({ name }: Row): boolean =>
    model.writeConcern !== 'majority' && checkAvailability(present, [name]).writeProblem !== null;
  const acknowledging = replicating.filter((row) => row.healthy && isVoter(row) && !row.arbiter).length;
  const tolerant = availableVoters > needed && acknowledging > needed && !replicating.some(isNeeded);
  const reporting = replicating.map((row) => ({
    ...row,
    healthy: row.healthy && !row.stuck && (!row.silent || row.arbiter === true),
  }));
  const inferred =
    primaryOf(views) === null || checkAvailability({ ...model, members: reporting }).writeProblem !== null;
  return { reads: 'Available', writes: delayed ? 'Delayed' : 'Available', tolerant, inferred };
}
