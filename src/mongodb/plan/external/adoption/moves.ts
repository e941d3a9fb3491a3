/**
 * Moves a replica set from its outgoing members to its incoming ones, one vote at a time. A takeover and an abort differ
 * only in which side is which. An incoming member gets its vote before an outgoing one loses its own, and the primary
 * moves last, so there is one election.
 */
import type { ConfigMember } from '../../../../protocol/facts.ts';
import { majority } from '../../core/availability/check.ts';
import { MAX_VOTERS } from '../../core/limits.ts';
import {
  changeTo,
  firstSafe,
  type Reconfiguration,
  removal,
  settingsOf,
  update,
  votersOf,
  withFreeId,
} from '../../lifecycle/membership/reconfiguration.ts';
import {
  availabilityWith,
  brokenLink,
  isDown,
  isUp,
  nameOf,
  rowOf,
  type SharedSet,
  withoutVote,
} from './sharedSet.ts';

export interface Direction {
  /** The final entries of the incoming members. */
  readonly incoming: readonly ConfigMember[];
  readonly outgoing: readonly ConfigMember[];
  /** The number of votes that the replica set keeps while they move. */
  readonly votes: number;
  /** The incoming members can carry the replica set, so working members may give up their votes. */
  readonly ready: boolean;
  /** Outgoing members that give up their votes even before that, because they must leave to be rebuilt. */
  readonly broken?: readonly ConfigMember[];
}

export const isReady = (set: SharedSet, host: string): boolean =>
  isUp(set, host) && brokenLink(set, host) === null;

/** The next reconfiguration of votes or priorities that leaves the replica set available; null if there is none. */
export function nextVoteChange(set: SharedSet, direction: Direction): Reconfiguration | null {
  const { incoming, outgoing, ready, broken = [] } = direction;
  const pending = withCappedPriorities(set, incoming).filter((row) => isPending(set, row));
  const canVote = (row: ConfigMember): boolean =>
    row.arbiterOnly ? set.reports.has(row.host) : isReady(set, row.host);
  const arriving = pending
    .filter(canVote)
    .sort((a, b) => Number(a.arbiterOnly ?? 0) - Number(b.arbiterOnly ?? 0));
  const usefulness = (row: ConfigMember): number => (isUp(set, row.host) ? (row.arbiterOnly ? 1 : 2) : 0);
  const leaving = votersOf(outgoing)
    .filter(({ host }) => host !== set.primary)
    .sort((a, b) => usefulness(a) - usefulness(b));
  const down = leaving.filter(({ host }) => isDown(set, host)).map((row) => demotion(set, row));
  const working = ready ? leaving.map((row) => demotion(set, row)) : [];
  const promotions = arriving.map((row) => promotion(set, row));
  const voters = votersOf(set.config.members).length;
  const surplus = voters > direction.votes || voters >= MAX_VOTERS || (ready && arriving.length === 0);
  // An original member that is down gets its entry back last, as if it had failed afterwards.
  const absent = ready && votersOf(outgoing).length === 0 ? pending.map((row) => promotion(set, row)) : [];
  const candidates = [
    ...(surplus ? [...down, ...working] : []),
    ...promotions,
    ...(ready ? down : []),
    ...absent,
    ...leaving.filter((row) => broken.includes(row)).map((row) => demotion(set, row)),
  ];
  return firstSafe(
    set,
    candidates.filter(({ members }) => availabilityWith(set, members).problem === null),
  );
}

/** The member's entry is not its final one yet. */
export function isPending(set: SharedSet, wanted: ConfigMember): boolean {
  const row = rowOf(set, wanted.host);
  if (row === undefined) return wanted.arbiterOnly === true;
  // A primary cannot have priority 0.
  return settingsOf(row) !== settingsOf(wanted) && (wanted.host !== set.primary || wanted.priority > 0);
}

/** The primary is the last outgoing voter, and an incoming member can be elected. */
export function mayMovePrimary(set: SharedSet, { outgoing, ready }: Direction): boolean {
  const [last, ...others] = votersOf(outgoing);
  if (!ready || last?.host !== set.primary || others.length > 0) return false;
  const { problem, electable } = availabilityWith(set, set.config.members);
  return problem === null && electable.some((host) => host !== set.primary);
}

/** A higher priority than the outgoing primary's would cause an early election. Scaling keeps the order for the step-down. */
function withCappedPriorities(set: SharedSet, incoming: readonly ConfigMember[]): readonly ConfigMember[] {
  const highest = Math.max(...incoming.map((row) => row.priority));
  const cap = rowOf(set, set.primary)?.priority ?? 1;
  if (highest <= cap || incoming.some((row) => row.host === set.primary)) return incoming;
  return incoming.map((row) => ({ ...row, priority: (row.priority / highest) * cap }));
}

function promotion(set: SharedSet, wanted: ConfigMember): Reconfiguration {
  const name = nameOf(set, wanted.host);
  return rowOf(set, wanted.host)
    ? update(set, wanted, name)
    : addition(set, wanted, `add the arbiter ${name}`);
}

function demotion(set: SharedSet, row: ConfigMember): Reconfiguration {
  const name = nameOf(set, row.host);
  return row.arbiterOnly
    ? removal(set, [row], `remove the arbiter ${name}`)
    : update(set, withoutVote(row), name);
}

export const joining = (set: SharedSet, row: ConfigMember): Reconfiguration =>
  addition(set, withoutVote(row), `add ${nameOf(set, row.host)} as a hidden member without a vote`);

/** The ids of the original members stay reserved for an abort. */
const addition = (set: SharedSet, row: ConfigMember, text: string): Reconfiguration =>
  changeTo(set, [...set.rows, withFreeId(row, [...set.rows, ...(set.state.adoption?.original ?? [])])], text);

/** The default write concern of a replica set without an explicit one. */
export function implicitWriteConcern(members: readonly ConfigMember[]): 1 | 'majority' {
  const voters = votersOf(members);
  const bearing = voters.filter((row) => !row.arbiterOnly).length;
  return bearing < voters.length && bearing <= majority(voters.length) ? 1 : 'majority';
}
