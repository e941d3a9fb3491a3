/** Applies the availability modes to MongoDB replica sets. `checkAvailability` says what a replica set can tolerate. */
import type { Millis } from '../../../base/units.ts';
import {
  type Availability,
  checkAvailability,
  commitsWrites,
  fullyHealthy,
  isVoter,
  type ReplicaSetModel,
  restrictionOf,
  withoutDamaged,
} from '../../../mongodb/plan/core/availability/check.ts';
import type { Fleet } from '../fleet.ts';
import type { ReplicaSet } from '../layout.ts';
import { MEMBER_SETTLE } from '../limits.ts';
import type { ReasonCode, Refusal } from '../types.ts';
import {
  allFreeAt,
  type CheckContext,
  holdsNode,
  namesText,
  nodeLocks,
  refuse,
  stopsTogether,
  unavailableText,
  withOwnLocks,
} from './context.ts';

/** The replica set with its locked members unavailable. Members are named by their node keys. */
export function modelOf(fleet: Fleet, { spec, nodes }: ReplicaSet): ReplicaSetModel {
  const members = spec.members.map((member, i) => {
    const n = nodes[i] as number;
    return {
      name: member.node,
      healthy: fleet.isAvailable(n),
      primary: fleet.nodes[n]?.role === 'PRIMARY',
      ...member,
    };
  });
  const { writeConcern, writeConcernTags, otherMembers = [] } = spec;
  return { writeConcern, writeConcernTags, members: [...members, ...otherMembers] };
}

/** The members of one replica set that a request would stop. */
interface Stop {
  readonly context: CheckContext;
  readonly set: ReplicaSet;
  readonly nodes: readonly number[];
  readonly keys: readonly string[];
  readonly model: ReplicaSetModel;
}

/** Locking a member that is stopped, or outside the configuration, takes nothing from its replica set. */
export const contributes = (fleet: Fleet, n: number): boolean =>
  fleet.nodes[n]?.stopped !== true && fleet.setOf(n)?.nodes.includes(n) === true;

/** Null if these members of one replica set may be locked together. */
export function checkMembers(context: CheckContext, requested: readonly number[]): Refusal | null {
  const { fleet } = context;
  const nodes = requested.filter((n) => contributes(fleet, n));
  const set = fleet.setOf(nodes[0] ?? -1);
  if (set === undefined || context.mode === 'force') return null;
  const keys = keysOf(fleet, nodes);
  // Belay's own locks include the snapshot of an intact member. The planner holds back its restarts itself.
  const model = context.internal ? modelOf(fleet, set) : withoutDamaged(modelOf(fleet, set), keys);
  const stop: Stop = { context, set, nodes, keys, model };
  if (context.stallsWrites && commitsWrites(stop.model) && nodes.every((n) => fleet.isAvailable(n)))
    return checkConfigServers(stop) ?? checkBackup(stop);
  const rest = checkAvailability(stop.model, stop.keys);
  if (set.spec.interruption && isUnavoidable(stop, 'WouldLoseMajority'))
    // The spec accepts the outage, but not the risk to the last of several copies.
    return rest.copies === 0 && dataMembers(stop).length > 1 ? lastCopy(stop) : checkBackup(stop);
  const refusal =
    checkCopies(stop, rest) ?? checkVotes(stop, rest) ?? checkWrites(stop, rest) ?? checkConfigServers(stop);
  return refusal === null ? checkBackup(stop) : (tooManyTogether(stop) ?? refusal);
}

export const keysOf = (fleet: Fleet, nodes: readonly number[]): readonly string[] =>
  nodes.map((n) => fleet.nodes[n]?.key ?? '');

const namesOf = ({ fleet }: CheckContext, nodes: readonly number[]): string =>
  nodes.map((n) => fleet.nodes[n]?.name).join(', ');

const dataMembers = ({ model }: Stop): ReplicaSetModel['members'] => model.members.filter((m) => !m.arbiter);

const blockedBy = ({ spec }: ReplicaSet, out: readonly string[] = []): Refusal['by'] => [
  { kind: 'replicaSet', set: spec.key, out },
];

/** Stopping any one of the members causes this problem even in a healthy replica set. */
const isUnavoidable = ({ model, keys }: Stop, problem: Availability['problem']): boolean =>
  keys.every((key) => checkAvailability(fullyHealthy(model), [key]).problem === problem);

/** A logical or physical backup chooses the members that it reads from, so any member that is up may be one of them. */
function checkBackup({ context: { fleet, internal }, set, nodes }: Stop): Refusal | null {
  const backup = nodes
    .map((n) => fleet.nodes[n])
    .find((node) => node?.state === 'up' && !(internal && node.snapshotSource))?.backup;
  if (backup === undefined) return null;
  const message = `backup ${backup} of ${set.spec.key} is running; wait for it, cancel it, or use force`;
  return refuse('DISALLOW_TEMP', 'BackupRunning', message, blockedBy(set));
}

function checkCopies(stop: Stop, rest: Availability): Refusal | null {
  const { context, set, nodes, keys } = stop;
  const [first, second] = dataMembers(stop);
  if (first !== undefined && second === undefined && keys.includes(first.name)) {
    const message = `${namesOf(context, nodes)} is the only data-bearing member of ${set.spec.key}, so maintenance causes downtime; set spec.maintenance.interruption to Allowed, or use force mode`;
    return refuse('DISALLOW_TEMP', 'OnlyMember', message, blockedBy(set));
  }
  return rest.copies === 0 ? lastCopy(stop) : null;
}

function lastCopy(stop: Stop): Refusal {
  const { context, set, nodes } = stop;
  const names = namesOf(context, nodes);
  const problem = nodes.some((n) => context.fleet.state(n) === 'up')
    ? `${names} is the last healthy data-bearing member of ${set.spec.key}`
    : `${set.spec.key} has no healthy data-bearing member, and ${names} may still be running`;
  return refusalFor(stop, 'LastCopy', problem);
}

function checkVotes(stop: Stop, { voters, availableVoters, majority }: Availability): Refusal | null {
  const { context, set } = stop;
  const unavailable = voters - availableVoters;
  const strict = context.mode === 'strong' || (context.mode === 'smart' && holdsMember(context, set));
  const mustReturn = Math.max(majority - availableVoters, strict ? unavailable - 1 : 0);
  if (availableVoters < majority) {
    const shards = context.fleet.shardsOf(set);
    const dependents = shards.length === 0 ? '' : `, and every shard depends on it: ${namesText(shards)}`;
    const problem = `${set.spec.key} would have ${availableVoters} of ${voters} voting members available, but a majority is ${majority}${dependents}`;
    return refusalFor(stop, 'WouldLoseMajority', problem, mustReturn);
  }
  if (!strict || unavailable <= 1) return null;
  const problem = `${unavailable} of ${voters} voting members of ${set.spec.key} would be unavailable, but ${context.mode} mode allows 1`;
  return refusalFor(stop, 'TooManyUnavailableMembers', problem, mustReturn);
}

function checkWrites(stop: Stop, { problem, writeProblem }: Availability): Refusal | null {
  const { key, interruption } = stop.set.spec;
  if (problem === null) return null;
  if (problem === 'NoElectableMember')
    return refusalFor(stop, problem, `no electable member of ${key} would be left`);
  const unavoidable = isUnavoidable(stop, problem);
  // The planner blocks such a restart itself. Belay's other locks are for step-downs, which stop no member.
  if (unavoidable && (interruption || stop.context.internal)) return null;
  const fix = unavoidable ? '; to accept that, set spec.maintenance.interruption to Allowed' : '';
  return refusalFor(stop, problem, `${key} could not acknowledge writes: ${writeProblem}${fix}`);
}

/** No shard member is locked while the config servers lack a majority. */
function checkConfigServers(stop: Stop): Refusal | null {
  const { fleet } = stop.context;
  const set = fleet.configSetOf(stop.set);
  if (set === undefined) return null;
  const { availableVoters, voters, majority } = checkAvailability(modelOf(fleet, set));
  if (availableVoters >= majority) return null;
  const problem = `config servers ${set.spec.key} of ${stop.set.spec.key} have ${availableVoters} of ${voters} voting members available, but a majority is ${majority}`;
  return refusalFor({ ...stop, set }, 'ConfigServersUnavailable', problem);
}

/** A final refusal if the members of one host or group exceed the mode even in a healthy replica set. */
function tooManyTogether(stop: Stop): Refusal | null {
  const { context, set, model } = stop;
  const nodes = set.nodes.filter((n) => stop.nodes.includes(n) || stopsTogether(context, n));
  if (nodes.length <= 1) return null;
  const keys = keysOf(context.fleet, nodes);
  const { problem, voters, availableVoters } = checkAvailability(fullyHealthy(model), keys);
  const accepted =
    problem === 'WriteConcernUnsatisfiable' && set.spec.interruption && isUnavoidable(stop, problem);
  if ((problem === null || accepted) && (context.mode === 'weak' || voters - availableVoters <= 1))
    return null;
  const oneHost = new Set(nodes.map((n) => context.fleet.nodes[n]?.host)).size === 1;
  const [cause, fix] = oneHost
    ? ['they are on one host', 'move them to separate hosts']
    : ['they are requested together', 'request them separately'];
  const message = `${namesOf(context, nodes)} of ${set.spec.key} would be unavailable at the same time because ${cause}, which ${context.mode} mode does not allow; ${fix}, use another mode, or use force mode (causes downtime)`;
  return refuse('DISALLOW', oneHost ? 'TooManyOnOneHost' : 'TooManyTogether', message, blockedBy(set));
}

/** The request already holds a member of the replica set. */
const holdsMember = (context: CheckContext, set: ReplicaSet): boolean =>
  set.nodes.some((n) => holdsNode(context, n));

/** Adds the unavailable members, and the time at which `mustReturn` voters (by default all members) have returned. */
function refusalFor(
  { context, set, nodes }: Stop,
  reason: ReasonCode,
  problem: string,
  mustReturn?: number,
): Refusal {
  const { fleet } = context;
  const peers = set.spec.members
    .map((member, i) => ({ member, n: set.nodes[i] as number }))
    .filter(({ n }) => !nodes.includes(n));
  const unavailable = peers.filter(({ n }) => !fleet.isAvailable(n));
  const indexes = unavailable.map(({ n }) => n);
  const others = (set.spec.otherMembers ?? []).filter((m) => !m.healthy).map((m) => m.name);
  const restricted = peers.flatMap(({ member, n }) => {
    const restriction = restrictionOf({
      ...member,
      frozen: reason === 'NoElectableMember' && member.frozen === true,
    });
    return restriction === null || !fleet.isAvailable(n) ? [] : `${namesOf(context, [n])} (${restriction})`;
  });
  const names = [
    ...indexes.map((n) => `${unavailableText(fleet, n)} on ${fleet.nodes[n]?.host}`),
    ...others.map((name) => `${name} (in the replica set configuration, but not run by Belay)`),
    ...restricted,
  ];
  const returns = unavailable
    .filter(({ member }) => mustReturn === undefined || isVoter(member))
    .flatMap(({ n }) => availableAt(fleet, n) ?? [])
    .sort((a, b) => a - b);
  const refusal = refuse(
    'DISALLOW_TEMP',
    reason,
    names.length === 0 ? problem : `${problem}; unavailable: ${namesText(names)}`,
    blockedBy(set, [...keysOf(fleet, indexes), ...others]),
    returns[(mustReturn ?? names.length) - 1] ?? null,
  );
  return withOwnLocks(context, nodeLocks(context, indexes), refusal);
}

/** When the member's locks and settling time have ended; null if it is down or a lock has no deadline. */
function availableAt(fleet: Fleet, n: number): Millis | null {
  if (fleet.state(n) !== 'up') return null;
  const refs = fleet.refs({ kind: 'node', index: n });
  const held = allFreeAt(refs.filter((ref) => ref.kind === 'held' || ref.kind === 'queued'));
  const all = allFreeAt(refs);
  return all === null || held === null ? all : Math.max(all, held + MEMBER_SETTLE);
}
