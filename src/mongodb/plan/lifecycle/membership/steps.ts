import type { ReplSetConfig } from '../../../../protocol/facts.ts';
import { type Cluster, viewsOfSet } from '../../core/cluster.ts';
import { hasDamagedFiles, peerInContact } from '../../core/damage.ts';
import type { StepOf } from '../../core/decisions.ts';
import { guardPrimary, predatesReconfig, type Refusal, refuse } from '../../core/guard.ts';
import { configOf, hasEnded, type MemberView, primaryOf } from '../../core/interpret.ts';
import { nextHost } from '../../core/localhost.ts';
import { holderOf } from '../../core/maintenanceLocks.ts';
import { runningWork } from '../../core/operations/running.ts';
import {
  databaseOf,
  type Model,
  membersOfSet,
  modelSetId,
  updateDatabases,
  withSetConfig,
} from '../../core/prediction/model.ts';
import { healthyPeer } from '../../core/prediction/recovery.ts';
import { withReplicaSet } from '../../core/state.ts';
import {
  NO_CONFLICTS,
  NO_IMPACT,
  ONLINE_STEP,
  replicaSetTarget,
  type StepTable,
  strongLock,
  withWork,
} from '../../core/stepDefinition.ts';
import { memberHost } from '../../core/topology.ts';
import type { MemberState, State } from '../../core/types.ts';
import { managedSet } from './membership.ts';
import { lostQuorum } from './quorum.ts';
import { keepsMajority, votersOf, votingLimit } from './reconfiguration.ts';
import type { MembershipStep } from './types.ts';

type Reconfig = StepOf<'reconfig'>;

export const MEMBERSHIP_STEPS: StepTable<MembershipStep> = {
  reconfig: {
    ...ONLINE_STEP,
    target: replicaSetTarget,
    guard: (step, input) =>
      step.forcedBy === undefined
        ? (guardPrimary(step, input) ?? guardReconfig(step, input))
        : guardForced(step, input),
    conflicts: { ...NO_CONFLICTS, interruptsBackup: ({ forcedBy }) => forcedBy !== undefined },
    disruptions: (step, cluster) =>
      removedVoters(step, cluster).map((v) => strongLock(v.member.name, 'removal from the replica set')),
    onIntent: (state, step, { now }) =>
      step.forcedBy !== undefined && runningWork(state, 'ForceReconfig') !== undefined
        ? withWork(state, 'ForceReconfig', ({ last }) => ({
            sentAt: now,
            ...(step.last && { last: { ...last, [step.replicaSet]: step.last } }),
          }))
        : withVotesSent(state, step),
    onCancel: withoutVotesSent,
    onFailure: withoutVotesSent,
    onSuccess: (state, { config, replicaSet, forcedBy }, result) => {
      // The server chooses the version of a forced configuration.
      if (forcedBy !== undefined) return state;
      const term = result.term ?? config.term ?? null;
      return withReplicaSet(state, replicaSet, { reconfigured: { version: config.version, term } });
    },
    predict: (model, { config, forcedBy, via }) => {
      const next = predictReconfig(model, config);
      if (forcedBy === undefined) return next;
      return updateDatabases(next, [{ name: via }], () => ({ state: 'PRIMARY', writablePrimary: true }));
    },
    describe: ({ syncs, copies, replicaSet, risk }) => ({
      ...(risk === undefined ? NO_IMPACT : { impact: risk }),
      syncs,
      copies,
      reconfigures: replicaSet,
    }),
  },
};

const votingHosts = (config: ReplSetConfig | null): readonly string[] =>
  votersOf(config?.members ?? []).map((row) => row.host);

const contains = (config: ReplSetConfig, member: MemberState): boolean =>
  config.members.some((row) => row.host === memberHost(member) || row.host === nextHost(member));

/** The configuration with each member under its present address, so that a rename does not count as a change of members. */
function withCurrentNames(config: ReplSetConfig, views: readonly MemberView[]): ReplSetConfig {
  const members = config.members.map((row) => {
    const view = views.find(({ member }) => nextHost(member) === row.host);
    return { ...row, host: (view && memberHost(view.member)) ?? row.host };
  });
  return { ...config, members };
}

function guardReconfig(step: Reconfig, cluster: Cluster): Refusal | null {
  const members = viewsOfSet(cluster, step.replicaSet);
  const config = configOf(members);
  if (
    config === null ||
    config.version + 1 !== step.config.version ||
    predatesReconfig(cluster, step.replicaSet)
  )
    return refuse('Stale', 'the replica set configuration has changed');
  const set = managedSet(cluster.state, members, config);
  const next = withCurrentNames(step.config, members);
  const limit = votingLimit(set, next.members);
  if (limit !== null) return refuse('VotesChanged', limit);
  const primary = primaryOf(members);
  if (primary !== null && !contains(step.config, primary.member))
    return refuse('NotSecondary', `${primary.member.name} is primary and must step down first`);
  const safe = keepsMajority(set, next.members);
  return safe ? null : refuse('WouldLoseMajority', 'no healthy majority before or after the change');
}

/** The acknowledged operation is running, the majority is still lost, and only lost members are removed. */
function guardForced(step: Reconfig, cluster: Cluster): Refusal | null {
  const { work, uid } = runningWork(cluster.state, 'ForceReconfig') ?? {};
  if (uid !== step.forcedBy || work === undefined)
    return refuse('NotAcknowledged', 'a forced reconfiguration is no longer requested');
  const members = viewsOfSet(cluster, step.replicaSet);
  const lost = lostQuorum(members);
  if (lost === null) return refuse('NotAcknowledged', 'the loss of the majority is no longer confirmed');
  const config = members.find((v) => v.member.name === step.via)?.database?.config ?? null;
  if (config === null || config.version + 1 !== step.config.version)
    return refuse('Stale', `the replica set configuration on ${step.via} has changed`);
  const dropped = lost.up.find((v) => !contains(step.config, v.member));
  return dropped === undefined
    ? null
    : refuse('NotAcknowledged', `${dropped.member.name} is reachable again`);
}

/**
 * A set of two voters never gets a lock, yet one must leave when a single member is replaced, a damaged one is resynced, or the
 * set shrinks to one. That needs no lock: the old member serves until both have accepted the new configuration.
 */
export function isShrinkingToOneVoter(cluster: Cluster, set: string): boolean {
  const members = viewsOfSet(cluster, set);
  const leaving = members.some(
    ({ member }) =>
      member.replacement !== undefined ||
      member.stage === 'removing' ||
      (member.resync?.phase === 'leaving' && hasDamagedFiles(member)),
  );
  return leaving && votingHosts(configOf(members)).length <= 2;
}

/** Running voters that the new configuration omits. */
function removedVoters({ replicaSet, config }: Reconfig, cluster: Cluster): readonly MemberView[] {
  if (isShrinkingToOneVoter(cluster, replicaSet)) return [];
  const members = viewsOfSet(cluster, replicaSet);
  const voters = votingHosts(configOf(members));
  // Removing a voter that acknowledges no writes costs nothing, whatever the state of the others.
  const isUseless = ({ member, database }: MemberView): boolean =>
    holderOf(cluster.observed, member.name) === null || member.lost
      ? database?.tooStale === true ||
        (database === null && peerInContact({ all: members }, member) === undefined)
      : false;
  return members
    .filter((v) => v.member.serviceId !== null && !hasEnded(v) && !isUseless(v))
    .filter(({ member }) => voters.includes(memberHost(member) ?? '') && !contains(config, member));
}

/** New voters count toward the majority from the intent on, before an observation shows their vote. */
function withVotesSent(state: State, step: Reconfig): State {
  const voters = votingHosts(step.config);
  const gainsVote = (m: MemberState): boolean =>
    m.replicaSet === step.replicaSet &&
    (m.stage === 'healthy' || m.stage === 'syncing') &&
    voters.includes(memberHost(m) ?? '');
  if (!state.members.some(gainsVote)) return state;
  return { ...state, members: state.members.map((m) => (gainsVote(m) ? { ...m, voteSent: true } : m)) };
}

function withoutVotesSent(state: State, { replicaSet }: Reconfig): State {
  const members = state.members.map((m) =>
    m.voteSent && m.replicaSet === replicaSet ? { ...m, voteSent: false } : m,
  );
  return { ...state, members };
}

/** Every member has the new configuration, and initial sync finishes at once. */
function predictReconfig(model: Model, config: ReplSetConfig): Model {
  const known = model.observed.members.flatMap((m) => databaseOf(m.facts)?.peers ?? []);
  const peers = config.members.map(
    ({ _id, host }) => known.findLast((peer) => peer.host === host) ?? healthyPeer(_id, host, false),
  );
  const joined = {
    initiated: true,
    setName: config._id,
    replicaSetId: modelSetId(model, config._id),
    state: 'SECONDARY',
    usersExist: true,
    authenticated: true,
  } as const;
  return updateDatabases(withSetConfig(model, config), membersOfSet(model, config._id), (database, member) =>
    contains(config, member)
      ? { ...(database.initiated ? {} : joined), config, peers }
      : { state: 'REMOVED' },
  );
}
