/**
 * Switches the whole database to another data generation, in one state update. Each generation has its own keyfile,
 * so a member that missed the switch cannot replicate with the others; for X.509, see `separation.ts`.
 */

import { renamedHost } from '../../../../base/address.ts';
import { DAY } from '../../../../base/units.ts';
import { meet } from '../../../../protocol/concurrency.ts';
import type { DataGoal } from '../../../../protocol/dataDirectory.ts';
import { dataForkOf } from '../../core/activity/forks.ts';
import { rowOfRunning } from '../../core/activity/underWay.ts';
import { viewsOfSet } from '../../core/cluster.ts';
import { assignedConfig } from '../../core/configInputs.ts';
import { hasAbandonedData } from '../../core/damage.ts';
import { hasEnded, type MemberView, views } from '../../core/interpret.ts';
import { stopOperation } from '../../core/operations/queue.ts';
import { runningOperations } from '../../core/operations/running.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { ReplicaSetState } from '../../core/replicaSetState.ts';
import { everyMember, plannedSet, retire, retryOf, withMember, withoutRetry } from '../../core/state.ts';
import { isRouter, memberHost } from '../../core/topology.ts';
import type { MemberStage, MemberState, State } from '../../core/types.ts';
import { withMembersRecreated } from '../../lifecycle/membership/replacements.ts';
import { withUnknownSwitch } from './interrupted.ts';
import { withKeptData } from './kept.ts';
import { keptIdentity, withDataKeptOn, withoutSetIds } from './keptRecovery.ts';
import { directoryOf, emptyDirectory, nextEpoch, usableEpoch } from './memberData.ts';
import { hasPrimaries, isUnreachable, keptMember, returnTarget } from './members.ts';
import { withOrigin } from './origin.ts';
import { endExclusion, finish, withHold } from './outcome.ts';
import { disabledUsers } from './returningUsers.ts';
import { beginStops } from './separation.ts';
import { keptSettings } from './settings.ts';
import { configsOf, endPreparation, preparedDirectory, preparedMembers } from './snapshots/preparation.ts';
import { withActive, withRestore } from './state.ts';
import type { ActiveRestore, KeptDirectories, Preparation } from './types.ts';

const JOINED: readonly MemberStage[] = ['active', 'reloading', 'upgrading'];

/** The members switch to the prepared directories, to kept ones if the restore has no source, or else to empty ones. */
export function switchData(input: PlannerInput, restore: ActiveRestore, prepared?: Preparation): State {
  const { failure, keeps, source, touched } = restore;
  const epoch = prepared === undefined ? nextEpoch(input) : usableEpoch(input, prepared.epoch);
  const target =
    prepared === undefined ? returnTarget(input, restore) : describePrepared(input, prepared, epoch);
  const setsAside = failure === undefined && keeps === 'directories' && !touched;
  // A failed undo leaves the directories that it tried to open.
  const discard =
    !setsAside &&
    !input.state.restore?.kept?.some(
      ({ directories }) => directories?.generation === (input.state.restore?.generation ?? 0),
    );
  let state = setsAside ? withKeptData(input, restore, { directories: describeData(input) }) : input.state;
  state = cancelOperations(settleMembers({ ...input, state }, target === undefined), restore, input);
  const hold = state.restore?.hold;
  // Kept data can be from before the members left localhost.
  const named = (host: string): string => renamedHost(host, state.goal?.address);
  const hosts = state.members
    .filter((member) => !prepared || keptMember(target, member))
    .map((member) => named(memberHost(member) ?? ''));
  const listed = prepared ? configsOf(prepared).flatMap(({ members }) => members) : (target?.members ?? []);
  const gone = listed.flatMap(({ host }) =>
    host === null || hosts.includes(named(host)) ? [] : named(host),
  );
  state = withRestore(
    withActive(endPreparation(state), {
      touched: true,
      blocked: false,
      // No client may write to one shard while another can still fail to open a snapshot's data.
      routersStopped: restore.routersStopped === true && source?.snapshot !== undefined,
      leftOut: [],
      ...keptSettings(input, restore),
    }),
    {
      epoch,
      generation: target?.generation ?? epoch,
      recoveryUser: undefined,
      hold: hold && { ...hold, physical: false },
      reopening: target?.replicaSets
        .filter(({ stage }) => stage === 'ready')
        .map(({ name }) => ({ name, gone })),
    },
  );
  const goalOf = (member: MemberState): DataGoal => {
    const known = keptMember(target, member);
    return {
      ...emptyDirectory(state, member, epoch),
      discard,
      ...disabledUsers(input, restore, member.role === 'shardServer'),
      ...(known && { directory: known.directory, existing: known.hasData }),
      ...(source && !source.snapshot && /^\d+\.\d+$/.test(source.fcv) && { fcv: source.fcv }),
    };
  };
  // Users that were deleted since are listed again, so that the user planner drops them.
  const deleted = target?.users.filter(
    ({ db, username }) => !state.users.some((u) => u.db === db && u.username === username),
  );
  return {
    ...withOrigin(input, state, restore, target),
    ...beginStops(state, input.now),
    members: views(state, input.observed).map((view) => switchedMember(input, view, goalOf(view.member))),
    replicaSets: state.replicaSets.map((set) => switchedSet(set, target)),
    users: [...state.users, ...(deleted ?? [])],
    retries: [],
  };
}

const describeData = (input: PlannerInput): KeptDirectories => ({
  generation: input.state.restore?.generation ?? 0,
  backupPrefix: input.state.backupPrefix,
  available: hasPrimaries(input),
  replicaSets: input.state.replicaSets,
  users: input.state.users,
  members: everyMember(input.state).map((member) => ({
    ...keptIdentity(member),
    directory: directoryOf(member),
    // A member that lost its runtime is back at `planned`.
    hasData:
      !isRouter(member) &&
      (JOINED.includes(member.stage) || (member.activated === null && member.newestRun !== undefined)),
  })),
});

const describePrepared = (input: PlannerInput, preparation: Preparation, epoch: number): KeptDirectories => ({
  generation: epoch,
  available: true,
  replicaSets: input.state.replicaSets
    .filter(({ name }) => configsOf(preparation).some(({ _id }) => _id === name))
    .map((set) => ({ ...switchedSet(set, undefined), registered: set.role === 'shardServer' })),
  users: [],
  members: preparedMembers(input, preparation).map(({ member }) => ({
    ...keptIdentity(member),
    directory: preparedDirectory(preparation),
    hasData: true,
  })),
});

function switchedMember(input: PlannerInput, view: MemberView, data: DataGoal): MemberState {
  const { oplogSizeMB: _, excluded: __, resync: ___, ...member } = view.member;
  const keepsStage = member.activated === null || member.stage === 'removing';
  const stage = keepsStage ? member.stage : data.existing ? 'active' : 'healthy';
  const fork = dataForkOf(input.state, view.member);
  return {
    ...member,
    stage,
    // The data that a restore sets aside expires, and a superseded member's writes must not.
    data: hasAbandonedData(view.member) ? { ...data, preserve: true, ...(fork && { fork }) } : data,
    awaitsStart: true,
    ...(member.initialSync && { initialSync: undefined, seed: undefined }),
    caughtUpSince: null,
    voteSent: false,
    activated: workingConfig(input, view),
  };
}

/** Members restart with the settings that they have. One that a rollout has broken gets those of a peer. */
function workingConfig({ state, desired }: PlannerInput, view: MemberView): MemberState['activated'] {
  const { activated, stage, replicaSet, name } = view.member;
  if (activated === null || !hasEnded(view) || (stage !== 'reloading' && view.facts?.configError === null))
    return activated;
  const peer = state.members.find(
    (m) => m.replicaSet === replicaSet && m.stage === 'active' && m.name !== name,
  );
  const { configHash, tlsMode, cacheGb } = peer?.activated ?? assignedConfig(state, desired, name, 0, null);
  return { ...activated, configHash, tlsMode, cacheGb };
}

function switchedSet(current: ReplicaSetState, target: KeptDirectories | undefined): ReplicaSetState {
  const { reconfigured: _, ...set } = current;
  if (target === undefined) return { ...set, stage: 'ready', registered: false, replicaSetId: null };
  // A shard that was added since is created again.
  return target.replicaSets.find(({ name }) => name === set.name) ?? plannedSet(set) ?? set;
}

/** Ends the replacements in progress, and gives new members to a group that has only unreachable ones. */
function settleMembers(input: PlannerInput, recreate: boolean): State {
  const absent = input.all.filter((view) => isUnreachable(input, view)).map(({ member }) => member.name);
  let { state } = input;
  for (const { name, replacement, stage } of input.state.members) {
    if (stage === 'removing' || !state.members.some((old) => old.name === replacement?.of)) continue;
    state =
      replacement && absent.includes(replacement.of)
        ? retire(state, replacement.of)
        : withMember(state, name, { stage: 'removing' });
  }
  const staying = state.members.filter(({ stage }) => stage !== 'removing');
  const reachable = new Set(
    staying.filter(({ name }) => !absent.includes(name)).map(({ replicaSet }) => replicaSet),
  );
  return recreate
    ? withMembersRecreated(
        state,
        staying.filter(({ lost, replicaSet }) => lost && !reachable.has(replicaSet)),
      )
    : state;
}

/**
 * Cancels the running operations, whose progress describes the replaced data. A password rotation is
 * safe to cancel, because the users are reset.
 */
function cancelOperations(state: State, { name }: ActiveRestore, { now }: PlannerInput): State {
  const how = { state: 'Cancelled', message: `superseded by restore ${name}` } as const;
  return runningOperations(state)
    .filter((operation) => meet(rowOfRunning(operation), [{ kind: 'ExclusiveRestore' }]).stoppedBy)
    .reduce((next, operation) => stopOperation(next, operation, how, now), state);
}

/** A member whose volume is gone from its host gets a new one. Null if there is none. */
export function forgetLostVolumes(state: State): State | null {
  const lost = state.members.find(
    ({ name, volumeId }) => volumeId !== null && retryOf(state, 'import', name)?.code === 'VolumeNotFound',
  );
  if (lost === undefined) return null;
  const { newestRun: _, ...member } = lost;
  const members = state.members.map((each) => (each === lost ? { ...member, volumeId: null } : each));
  return withoutRetry({ ...state, members }, 'import', lost.name);
}

/** If the store went back in time, members can report a switch that the state lacks. The state follows them. */
export function adoptNewerData(input: PlannerInput): State {
  const { now } = input;
  let { state } = input;
  for (const view of input.all) {
    const { member, facts } = view;
    if (
      facts?.data === undefined ||
      facts.data.epoch <= (member.data?.epoch ?? 0) ||
      member.activated === null
    )
      continue;
    const { epoch, directory, generation } = facts.data;
    state = withDataKeptOn({ ...input, state }, view, facts.data);
    state = withMember(state, member.name, { data: { epoch, directory, generation, replaces: directory } });
    state = withRestore(state, { keepAllUntil: now + DAY });
    const { active, epoch: known = 0, generation: current = 0 } = state.restore ?? {};
    if (epoch <= known || generation === current) continue;
    if (active !== undefined) {
      const outcome = {
        state: 'Unknown',
        message: "the control plane's state is older than the data",
        at: now,
      } as const;
      state = finish(endExclusion(withHold(state, active, outcome)), { ...active, touched: true }, outcome);
    } else state = withUnknownSwitch(state, generation);
    const replicaSets = withoutSetIds(state);
    const others = (state.restore?.kept ?? []).filter(
      ({ directories }) => directories?.generation !== generation,
    );
    state = withRestore({ ...state, replicaSets }, { epoch, generation, restoredAt: now, kept: others });
  }
  return state;
}

/** A member that joined after the restore has no generation either, but it has the primary's `replicaSetId`. */
function hasMissedSwitch(input: PlannerInput, { member, facts, database }: MemberView): boolean {
  const { epoch = 0, generation = 0 } = input.state.restore ?? {};
  if (!database?.replicaSetId || facts?.data?.generation === generation || (member.data?.epoch ?? 0) >= epoch)
    return false;
  const primary = viewsOfSet(input, member.replicaSet).find(
    (view) => view.database?.writablePrimary && view.facts?.data?.generation === generation,
  );
  const currentId = primary?.database?.replicaSetId;
  return currentId != null && currentId !== database.replicaSetId;
}

/** Members that were down during a restore of which a restored state has no record set the replaced data aside and join by initial sync, as they would have under the lost control plane. */
export function switchMissedMembers(input: PlannerInput): State {
  const { state, all, now } = input;
  const { epoch = 0, active, hold } = state.restore ?? {};
  if (state.restoredAtVersion === undefined || active !== undefined || hold !== undefined) return state;
  const missed = all.filter((view) => hasMissedSwitch(input, view));
  if (missed.length === 0) return state;
  const members = all.map((view) =>
    missed.includes(view)
      ? switchedMember(input, view, emptyDirectory(state, view.member, epoch))
      : view.member,
  );
  return withRestore({ ...state, members }, { keepAllUntil: now + DAY });
}
