import { equalValues } from '../../../../base/equal.ts';
import type { Reachable, ReplSetConfig } from '../../../../protocol/facts.ts';
import { isDataAccessUser } from '../../changes/users/dataAccess.ts';
import { isAdoptionAt } from '../../core/activity/adoption.ts';
import { type Cluster, findView } from '../../core/cluster.ts';
import { withConfigSent, withoutConfigSent } from '../../core/configDelivery.ts';
import { type GuardInput, type Refusal, refuse } from '../../core/guard.ts';
import { latestConfigOf, views } from '../../core/interpret.ts';
import { keyfileAfterImport } from '../../core/keyIds.ts';
import { holderOf } from '../../core/maintenanceLocks.ts';
import {
  type Model,
  updateDatabases,
  updateFacts,
  withObserved,
  withSetConfig,
} from '../../core/prediction/model.ts';
import { healthyPeer } from '../../core/prediction/recovery.ts';
import { withReplicaSet } from '../../core/state.ts';
import {
  BACKGROUND_STEP,
  type Disruption,
  ELECTION,
  memberTarget,
  NO_IMPACT,
  replicaSetTarget,
  type StepTable,
} from '../../core/stepDefinition.ts';
import { memberHost } from '../../core/topology.ts';
import type { State } from '../../core/types.ts';
import { votersOf } from '../../lifecycle/membership/reconfiguration.ts';
import { withBackupsOnlyStage, withJoinedMembers } from './backupsOnlyUpdate.ts';
import {
  availabilityWith,
  fingerprintOf,
  heartbeatOf,
  isDown,
  nameOf,
  oplogOf,
  rowOf,
  sharedSetOf,
} from './sharedSet.ts';
import { isShutOut } from './shutOut.ts';
import { STANDALONE_STEPS } from './standaloneSteps.ts';
import { withAdoption } from './state.ts';
import { nextOfAdoption } from './takeover.ts';
import type { AdoptionState, AdoptionStep, PrimaryCommand } from './types.ts';

const COMMON = { ...BACKGROUND_STEP, target: replicaSetTarget, guard: guardPlanned };

export const ADOPTION_STEPS: StepTable<AdoptionStep> = {
  ...STANDALONE_STEPS,
  addSystemUsers: {
    ...COMMON,
    onIntent: (state, step) => {
      if (!step.backupsOnly) return withChangeSent(state, step, { users: 'unknown', monitorUser: undefined });
      return isAdoptionAt(state, 'Checking')
        ? withAdoption(withBackupsOnlyStage(state), { monitorUser: 'sent' })
        : withAdoption(state, { users: 'unknown' });
    },
    onSuccess: (state, { backupsOnly }) =>
      withAdoption(state, { users: 'created', ...(backupsOnly && { monitorUser: 'created' }) }),
  },
  importKey: {
    ...COMMON,
    // Before the effect, because no observation shows afterwards that the members have the previous key.
    onIntent: (state, _, { stepId }) => ({ ...state, keyfile: keyfileAfterImport(stepId) }),
    predict: (model) =>
      withObserved(
        model,
        model.observed.adoption ? { adoption: { ...model.observed.adoption, keyChanged: false } } : {},
      ),
  },
  stopBackupMember: {
    ...BACKGROUND_STEP,
    target: memberTarget,
    guard: ({ member }, input) => {
      const view = findView(input, member);
      return view && isShutOut(input, view) ? null : refuse('Stale', `the state of ${member} has changed`);
    },
    // The config stays unacknowledged, so that the rollout later sends the next version, which starts the member.
    onIntent: (state, step) => ({ ...withConfigSent(state, step), configVersion: step.configVersion + 1 }),
    onCancel: withoutConfigSent,
    predict: (model, { member, configVersion }) =>
      updateFacts(model, member, () => ({ configVersion, process: { kind: 'absent' }, database: null })),
  },
  dropSystemUsers: {
    ...COMMON,
    onIntent: (state) => withAdoption(state, { users: 'unknown' }),
    onSuccess: (state) =>
      withAdoption(
        { ...state, users: state.users.filter((user) => !isDataAccessUser(user)) },
        { users: 'absent' },
      ),
  },
  returnPbm: {
    ...COMMON,
    onIntent: (state) => withAdoption(state, { pbm: 'sent' }),
    onSuccess: (state) => withAdoption(state, { pbm: 'returned' }),
  },
  setWriteConcern: {
    ...COMMON,
    onIntent: (state, step) => {
      const known = state.adoption?.writeConcern;
      // Putting the original back is not a change to undo.
      const returns = isAdoptionAt(state, 'Aborting') && known?.set !== undefined;
      return withChangeSent(
        state,
        step,
        known && !returns ? { writeConcern: { ...known, set: step.w } } : {},
      );
    },
    predict: (model, { w }) =>
      predictSet(model, {
        replication: { ...sharedSetOf(model)?.database.replication, defaultWriteConcern: w },
      }),
    describe: () => ({ impact: `${NO_IMPACT.impact}; an explicit default can be changed, but not unset` }),
  },
  changeMembers: {
    ...COMMON,
    onSuccess: (state, { config }) => withJoinedMembers(state, config.members),
    onIntent: (state, step) => {
      const sent = new Set([...(state.adoption?.sent ?? []), fingerprintOf(step.config.members)]);
      const arbiterRemoved = state.adoption?.original.some(
        ({ host, arbiterOnly }) => arbiterOnly && !step.config.members.some((row) => row.host === host),
      );
      return withChangeSent(state, step, { sent: [...sent], ...(arbiterRemoved && { arbiterRemoved }) });
    },
    disruptions: ({ config }, cluster) => {
      const [before, after] = [sharedSetOf(cluster)?.config, config].map((one) =>
        votersOf(one?.members ?? []),
      );
      const leaving = before?.filter(({ host }) => !after?.some((row) => row.host === host)) ?? [];
      return leaving.flatMap(({ host }) => lockOn(cluster, host, 'removal of its vote'));
    },
    predict: (model, { config }) => predictSet(model, { config }),
    describe: ({ copies }) => ({ ...NO_IMPACT, copies }),
  },
  movePrimary: {
    ...COMMON,
    disruptions: ({ primary }, cluster) =>
      lockOn(cluster, primary, 'step-down (writes pause for an election)'),
    predict: (model) => predictSet(model, { primary: successor(model) }),
    describe: () => ELECTION,
  },
};

/**
 * The lock keeps maintenance tasks from counting on the member. It is forced, because the member does not stop: the
 * planner has checked the configuration after the step, which two voters or an arbiter would never get a lock for.
 */
function lockOn(cluster: Cluster, host: string, why: string): readonly Disruption[] {
  const set = sharedSetOf(cluster);
  if (set === null || isDown(set, host) || !isAdoptionAt(cluster.state, 'Moving', 'Aborting')) return [];
  // A member that a task has locked may give up its vote.
  if (holderOf(cluster.observed, nameOf(set, host)) !== null) return [];
  // The maintenance service learns of an external member from the managed ones.
  const all = views(cluster.state, cluster.observed);
  const listed = all[0] && latestConfigOf(all[0], all)?.members.some((row) => row.host === host);
  return listed || set.managed.has(host) ? [{ member: nameOf(set, host), why, mode: 'force' }] : [];
}

/** From the first change on, the replica set counts as initiated, and a deletion has to give it back. */
const withChangeSent = (
  state: State,
  { replicaSet }: PrimaryCommand,
  change: Partial<AdoptionState>,
): State =>
  withReplicaSet(
    withAdoption(state, isAdoptionAt(state, 'Checking') ? { ...change, stage: 'Moving' } : change),
    replicaSet,
    { initiating: true },
  );

/** A fresh inspection must lead to the same step. */
function guardPlanned(step: PrimaryCommand, input: GuardInput): Refusal | null {
  const next = nextOfAdoption(input);
  return next !== 'done' && next.kind === 'act' && equalValues(next.steps[0], step)
    ? null
    : refuse('Stale', 'the replica set has changed');
}

function successor(model: Model): string | null {
  const set = sharedSetOf(model);
  if (set === null) return null;
  const priority = (host: string): number => rowOf(set, host)?.priority ?? 0;
  const { electable } = availabilityWith(set, set.config.members);
  return (
    electable.filter((host) => host !== set.primary).sort((a, b) => priority(b) - priority(a))[0] ?? null
  );
}

/** Every member that responds reports the change. Initial sync finishes at once. */
function predictSet(
  model: Model,
  change: Partial<Pick<Reachable, 'config' | 'primary' | 'replication'>>,
): Model {
  const set = sharedSetOf(model);
  if (set === null || model.observed.adoption === undefined) return model;
  const shared = { ...set.database, ...change };
  const config = shared.config as ReplSetConfig;
  const responds = (host: string): boolean => set.reports.has(host) || set.managed.has(host);
  const peers = config.members.map(({ _id, host, arbiterOnly }) => {
    const peer = healthyPeer(_id, host, host === shared.primary);
    if (!responds(host)) return heartbeatOf(set, host) ?? { ...peer, state: 'DOWN' as const, healthy: false };
    return arbiterOnly ? { ...peer, state: 'ARBITER' as const } : peer;
  });
  const reportOf = (host: string | null, binaryVersion: string): Reachable => ({
    ...shared,
    binaryVersion,
    peers,
    state: peers.find((peer) => peer.host === host)?.state ?? 'REMOVED',
    writablePrimary: host === shared.primary,
  });
  const hosts = new Set([...set.reports.keys(), ...config.members.map(({ host }) => host).filter(responds)]);
  const members = [...hosts].map((host) => {
    const oplog = oplogOf(set, host);
    const version = set.reports.get(host)?.binaryVersion ?? model.desired.version;
    return { host, database: reportOf(host, version), ...(oplog && { oplog }) };
  });
  const joined = model.state.members.filter((member) => hosts.has(memberHost(member) ?? ''));
  const next = withObserved(withSetConfig(model, config), {
    adoption: { ...model.observed.adoption, members },
  });
  return updateDatabases(next, joined, (own, member) => reportOf(memberHost(member), own.binaryVersion));
}
