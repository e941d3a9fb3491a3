/**
 * Decides whether a replica set can elect a primary and promptly acknowledge its writes without some of its members.
 * Rollouts, evictions, maintenance locks and previews all use it. It does not matter which members Belay manages.
 */

/** The settings and states of a member that affect elections or write acknowledgement. */
export interface MemberTraits {
  readonly votes: 0 | 1;
  readonly priority: number;
  readonly arbiter?: boolean;
  /** Has `secondaryDelaySecs`: it may vote, but acknowledges writes too late. */
  readonly delayed?: boolean;
  readonly tags?: Readonly<Record<string, string>>;
  /** MongoDB ignores the member's vote and priority until its initial sync has finished. */
  readonly newlyAdded?: boolean;
  /** Does not stand for election, after `replSetFreeze` or `replSetStepDown`. */
  readonly frozen?: boolean;
  /** Cannot write, so it neither replicates nor records a vote. */
  readonly fsyncLocked?: boolean;
  /** Replicates through a member that is under `fsyncLock`, so it receives no writes. */
  readonly syncBlocked?: boolean;
  /** Serves until it reads its damaged files again, and then crashes. Only `withoutDamaged` takes that into account. */
  readonly damaged?: boolean;
}

export interface SetMember extends MemberTraits {
  readonly name: string;
  /** Known to be a reachable primary, arbiter or caught-up secondary. */
  readonly healthy: boolean;
  readonly primary?: boolean;
}

export interface DefaultWriteConcern {
  /** The value of `w`: `majority`, a number of members, or the name of a custom write concern. */
  readonly writeConcern: string | number;
  /** The definition of a custom write concern: how many different values of each tag must acknowledge. */
  readonly writeConcernTags?: Readonly<Record<string, number>> | undefined;
}

export interface ReplicaSetModel extends DefaultWriteConcern {
  /** Every member of the replica set configuration. */
  readonly members: readonly SetMember[];
}

export interface Availability {
  readonly voters: number;
  readonly majority: number;
  readonly availableVoters: number;
  /** Healthy data-bearing members that remain. */
  readonly copies: number;
  /** The remaining members that can be primary. */
  readonly electable: readonly string[];
  /** Why majority or default writes would not be acknowledged; null if they would. */
  readonly writeProblem: string | null;
  /** The first requirement that fails; null if the replica set stays available. */
  readonly problem: 'WouldLoseMajority' | 'NoElectableMember' | 'WriteConcernUnsatisfiable' | null;
}

export const majority = (voters: number): number => Math.floor(voters / 2) + 1;

/** MongoDB's `writeMajorityCount`. Arbiters raise the majority, but not above the data-bearing voters. */
export const writeMajority = (voters: number, dataVoters: number): number =>
  Math.min(majority(voters), dataVoters);

export const isVoter = (member: MemberTraits): boolean => member.votes === 1 && !member.newlyAdded;

/** The availability of `set` while the members named in `stopping` are down. */
export function checkAvailability(set: ReplicaSetModel, stopping: readonly string[] = []): Availability {
  const current = evaluate(set, stopping);
  if (current.problem !== null || !set.members.some((m) => m.newlyAdded)) return current;
  // A newly added member gets its vote as soon as it is a secondary, which may happen during the maintenance.
  const members = set.members.map((m) => (m.newlyAdded ? { ...m, newlyAdded: false, healthy: true } : m));
  const later = evaluate({ ...set, members }, stopping);
  return later.problem === null ? current : later;
}

/** The replica set has a primary that acknowledges majority writes, whatever the default write concern is. */
export const commitsWrites = (set: ReplicaSetModel): boolean =>
  set.members.some(({ primary, healthy }) => primary && healthy) &&
  checkAvailability({ ...set, writeConcern: 'majority' }).problem === null;

/** The replica set without its temporary faults. Waiting does not solve a problem that remains in it. */
export const fullyHealthy = (set: ReplicaSetModel): ReplicaSetModel => ({
  ...set,
  members: set.members.map((member) => ({ ...member, ...NO_FAULTS, healthy: true })),
});

/** The replica set that maintenance can rely on. Stopping only damaged members takes nothing reliable away, and may repair them. */
export function withoutDamaged(set: ReplicaSetModel, stopping: readonly string[]): ReplicaSetModel {
  if (set.members.every(({ name, damaged }) => damaged || !stopping.includes(name))) return set;
  return {
    ...set,
    members: set.members.map((member) => (member.damaged ? { ...member, healthy: false } : member)),
  };
}

export const NO_FAULTS = {
  damaged: false,
  newlyAdded: false,
  frozen: false,
  fsyncLocked: false,
  syncBlocked: false,
} as const;

/** Why a healthy member cannot be relied on for a vote, an election or a write; null if it can. */
export function restrictionOf(member: MemberTraits): string | null {
  if (member.fsyncLocked) return 'under fsyncLock';
  if (member.syncBlocked) return 'its sync source is under fsyncLock';
  if (member.newlyAdded) return 'newly added';
  if (member.damaged) return 'has damaged data files';
  return member.frozen ? 'not electable after rs.freeze() or rs.stepDown()' : null;
}

function evaluate(set: ReplicaSetModel, stopping: readonly string[]): Availability {
  const remaining = set.members.filter((m) => m.healthy && !stopping.includes(m.name));
  const voting = remaining.filter((m) => isVoter(m) && !m.fsyncLocked);
  const voters = set.members.filter(isVoter).length;
  const electable = voting.filter((m) => !m.arbiter && m.priority > 0 && !m.frozen).map((m) => m.name);
  const writeProblem = writeProblemOf(set, remaining);
  const problem = (): Availability['problem'] => {
    if (voting.length < majority(voters)) return 'WouldLoseMajority';
    if (electable.length === 0) return 'NoElectableMember';
    return writeProblem === null ? null : 'WriteConcernUnsatisfiable';
  };
  return {
    voters,
    majority: majority(voters),
    availableVoters: voting.length,
    copies: remaining.filter((m) => !m.arbiter).length,
    electable,
    writeProblem,
    problem: problem(),
  };
}

function writeProblemOf(set: ReplicaSetModel, remaining: readonly SetMember[]): string | null {
  if (remaining.some((m) => m.primary && m.fsyncLocked)) return 'the primary is under fsyncLock';
  const prompt = remaining.filter((m) => !m.arbiter && !m.delayed && !m.fsyncLocked && !m.syncBlocked);
  const voters = set.members.filter(isVoter);
  const needed = writeMajority(voters.length, voters.filter((m) => !m.arbiter).length);
  return shortfall('majority', needed, prompt.filter(isVoter).length) ?? defaultWriteProblem(set, prompt);
}

/** Unlike `w: majority`, numeric and custom write concerns count non-voting members too. */
function defaultWriteProblem(
  { writeConcern: w, writeConcernTags }: DefaultWriteConcern,
  prompt: readonly SetMember[],
): string | null {
  if (w === 'majority') return null;
  if (typeof w === 'number') return shortfall(w, w, prompt.length);
  if (writeConcernTags === undefined) return `w:${w} is not defined in settings.getLastErrorModes`;
  for (const [tag, needed] of Object.entries(writeConcernTags)) {
    const values = prompt.map((m) => m.tags?.[tag]).filter((value) => typeof value === 'string');
    const problem = shortfall(w, needed, new Set(values).size, `different values of the tag ${tag}`);
    if (problem !== null) return problem;
  }
  return null;
}

const shortfall = (
  w: string | number,
  needed: number,
  left: number,
  unit = 'data-bearing members',
): string | null => (left >= needed ? null : `w:${w} needs ${needed} ${unit}, but ${left} would be left`);
