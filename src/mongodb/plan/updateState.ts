/** Pure updates of the persisted state from an observation. */

import { equalValues } from '../../base/equal.ts';
import type { Millis } from '../../base/units.ts';
import type { OperationFacts } from '../../protocol/facts.ts';
import { recordSuppliedNames, updateExposure } from './changes/exposure/policy.ts';
import { updateKeyfile } from './changes/keyfile/keyfile.ts';
import { trackKills } from './changes/rollout/kills.ts';
import { presentsItsCertificate } from './changes/tls/certificates.ts';
import { updateScramSha1 } from './changes/users/mechanisms.ts';
import { goalOf } from './core/configInputs.ts';
import {
  configRowOf,
  hasUnacknowledgedConfig,
  initiated,
  isAboutToRestart,
  isHealthy,
  isOutsideSet,
  type MemberView,
  primaryOf,
  replicaSetIds,
  runsAssignedConfig,
  views,
} from './core/interpret.ts';
import { runningWork } from './core/operations/running.ts';
import { trackResume } from './core/resume.ts';
import {
  everyMember,
  forgetMembers,
  pendingOf,
  plannedMember,
  withAddedMembers,
  withFailure,
  withMember,
  withoutPending,
  withoutRetry,
  withReplicaSet,
} from './core/state.ts';
import {
  componentOf,
  type Group,
  groupsOf,
  isBeforeInitiate,
  isBeingReplaced,
  isReplacement,
  isRouter,
  positionOf,
  wantedMember,
} from './core/topology.ts';
import type { Desired, Goal, MemberState, Observed, PendingOperation, State } from './core/types.ts';
import { newestRunOf } from './core/versions.ts';
import { updateAdoption } from './external/adoption/update.ts';
import { updateReplacements } from './lifecycle/membership/replacements.ts';
import { scaleListedGroup, updatePods } from './lifecycle/pods/members.ts';
import { isRuntimeLost, recordStrayVolumes } from './lifecycle/provisioning/runtimes.ts';
import { withoutRuntime } from './lifecycle/removal/steps.ts';
import { holdsMembership, updateOperations } from './operations/index.ts';
import { updateBackups } from './protection/backup/update.ts';
import { trackCollectionRestores } from './protection/collectionRestore/progress.ts';
import { trackRestores } from './protection/restore/progress.ts';
import { exclusiveRestore, isSwitchingData } from './protection/restore/state.ts';
import { updateRefusals } from './refusals.ts';
import { updateRepairs } from './repair/update.ts';
import { adoptRunningConfigs } from './restoredState.ts';
import { STEPS } from './steps.ts';

/** Runs before planning. Returns the same object if nothing changed, so that nothing is written. */
export function advance(state: State, desired: Desired, observed: Observed, now: Millis): State {
  let next = recordSuppliedNames(state, observed);
  if (!equalValues(next.timing, desired.timing)) next = { ...next, timing: desired.timing };
  // One update can enable another, so repeat until the state is stable.
  for (let turn = 0; turn < MAX_ROUNDS; turn++) {
    const updated = update(next, desired, observed, now);
    if (updated === next) break;
    next = updated;
  }
  return next;
}

/** The most stages that a member can pass on one observation. */
const MAX_ROUNDS = 6;

function update(state: State, desired: Desired, observed: Observed, now: Millis): State {
  let next = state;
  for (const pending of state.pending) next = trackPending(next, pending, observed, now);
  next = adoptRunningConfigs(next, observed);
  next = fillVolumeSizes(next, desired);
  next = clearLostRuntimes(next, observed);
  next = recordStrayVolumes(next, desired, observed);
  next = updatePods(next, desired, observed, now);
  next = trackKills(next, desired, observed);
  next = updateStages(next, desired, observed, now);
  next = updateReplicaSets(next, observed);
  next = updateRepairs(next, desired, observed, now);
  next = updateAdoption(next, desired, observed, now);
  if (!isSwitchingData(next)) next = updateReplacements(next, observed);
  next = updateKeyfile(next, observed);
  next = updateGoal(next, desired, observed);
  next = trackResume(next, desired, observed, now);
  next = updateScramSha1(next, desired);
  next = updatePhase(next, desired, observed);
  next = trackRestores(next, desired, observed, now);
  next = trackCollectionRestores(next, desired, observed, now);
  next = updateOperations(next, desired, observed, now);
  next = updateExposure(next, desired, observed, now);
  next = updateRefusals(next, desired, observed);
  next = updateBackups(next, desired, observed, now);
  return pruneRemoved(updateScale(next, desired, observed), observed);
}

function trackPending(state: State, pending: PendingOperation, observed: Observed, now: Millis): State {
  const facts: OperationFacts | undefined =
    observed.operations[pending.stepId] ??
    (pending.operationId === null ? undefined : observed.operations[pending.operationId]);
  if (facts === undefined || facts.kind === 'running') return state;
  if (facts.kind === 'succeeded') {
    const cleared = withoutRetry(withoutPending(state, pending.member), pending.action, pending.member);
    return STEPS[pending.action].onCompletion(cleared, pending, facts.result);
  }
  // The platform does not know the operation; the planner repeats any missing work.
  if (facts.kind === 'unknown') return withoutPending(state, pending.member);
  const code = facts.kind === 'failed' ? facts.code : 'Cancelled';
  return withFailure(
    withoutPending(state, pending.member),
    pending.action,
    pending.member,
    code,
    facts.message,
    now,
  );
}

/** A runtime that its connected host neither reports nor lists is recreated on its volume. */
function clearLostRuntimes(state: State, observed: Observed): State {
  const { services } = observed;
  if (services === null) return state;
  let next = state;
  for (const member of state.members) {
    const { name, host, serviceId, route } = member;
    const seen = observed.members.find((m) => m.name === name);
    const listed = observed.hosts.some((h) => h.name === host && h.connected);
    if (serviceId === null || pendingOf(state, name) !== null || seen === undefined || !listed) continue;
    const lost = observed.capabilities.dedicatedRuntimes
      ? (seen.facts === null || !seen.connected) && isRuntimeLost(member, services)
      : seen.facts === null &&
        seen.connected &&
        !services.some((s) => s.kind === 'runtime' && s.id === serviceId);
    if (!lost) continue;
    // The runtime may be adopted again under the same id, without its route.
    if (route) next = withMember(next, name, { route: { ...route, serviceId: null } });
    next = withoutRuntime(next, name);
  }
  return next;
}

/** A volume without a recorded size is assumed to have the spec's. */
function fillVolumeSizes(state: State, desired: Desired): State {
  let next = state;
  for (const member of state.members) {
    const wanted = componentOf(desired, member)?.volumeBytes ?? null;
    const known = member.volumeBytes ?? null;
    if (member.volumeId === null || known !== null || wanted === null) continue;
    next = withMember(next, member.name, { volumeBytes: wanted });
  }
  return next;
}

function updateStages(state: State, desired: Desired, observed: Observed, now: Millis): State {
  let next = state;
  const all = views(state, observed);
  for (const view of all) {
    const stage = view.member.stage;
    const ran = newestRunOf(view);
    if (ran !== null && ran !== view.member.newestRun)
      next = withMember(next, view.member.name, { newestRun: ran });
    if (stage === 'deployed' && runsAssignedConfig(view))
      next = withMember(next, view.member.name, {
        stage: 'healthy',
        ...(view.member.lostPorts === undefined ? {} : { lostPorts: [] }),
      });
    if (stage === 'healthy' && isRouter(view.member) && isHealthy(view, all))
      next = withMember(next, view.member.name, { stage: 'active' });
    const set = state.replicaSets.find((r) => r.name === view.member.replicaSet);
    if ((stage === 'healthy' || stage === 'syncing') && set?.stage === 'ready')
      next = updateJoining(next, desired, view, all, now);
    // Removed by hand or by a late-cancelled replacement: the member rejoins like a new one.
    const settled = stage === 'active' || stage === 'reloading' || stage === 'upgrading';
    if (settled && set?.stage === 'ready' && wasRemovedFromSet(state, view, all)) {
      next = withMember(next, view.member.name, { stage: 'healthy', caughtUpSince: null });
      continue;
    }
    if ((stage === 'reloading' || stage === 'upgrading') && hasRecovered(view, all)) {
      // A replacement member continues to join; it may already vote.
      const onItsWay = isRouter(view.member) ? 'healthy' : 'syncing';
      const back = isReplacement(state, view.member) ? onItsWay : 'active';
      next = withMember(next, view.member.name, {
        stage: back,
        unanswered: [],
        unproven: false,
        recoveredAt: now,
      });
    }
  }
  return next;
}

/** The member and the primary must agree, because either report may predate the join. */
const wasRemovedFromSet = (state: State, view: MemberView, all: readonly MemberView[]): boolean =>
  (view.database?.state === 'REMOVED' || view.database?.initiated === false) &&
  isOutsideSet({ all, state }, view.member) &&
  !isBeingReplaced(state, view.member);

/** A member in the configuration is `syncing` until it has the spec's votes, then `active`. */
function updateJoining(
  state: State,
  desired: Desired,
  view: MemberView,
  all: readonly MemberView[],
  now: Millis,
): State {
  const row = configRowOf(view, all);
  const wanted = wantedMember(state, desired, view.member);
  if (row === null) return state;
  const { name, stage, caughtUpSince } = view.member;
  // A surplus member counts as active until it can be removed.
  if (wanted === null || (row.votes === wanted.votes && !isReplacement(state, view.member)))
    return withMember(state, name, { stage: 'active', caughtUpSince: null, voteSent: false });
  const since = isHealthy(view, all) ? (caughtUpSince ?? now) : null;
  const sent = view.member.voteSent === true && row.votes === 1 ? { voteSent: false } : {};
  if (stage === 'syncing' && since === caughtUpSince && sent.voteSent === undefined) return state;
  return withMember(state, name, { stage: 'syncing', caughtUpSince: since, ...sent });
}

/** Adds members and shards with new indexes, and marks surplus members: excluded ones, then from the last position down. */
function updateScale(state: State, desired: Desired, observed: Observed): State {
  if (exclusiveRestore(state) !== null) return state;
  if (desired.suspend && desired.deleting === null) return deferRemovals(state, observed);
  if (desired.deleting !== null) return state;
  // Scaling waits for a replacement to finish.
  const replacing =
    runningWork(state, 'Replace') !== undefined ||
    state.members.some((m) => m.replacement !== undefined && m.stage !== 'removing');
  if (replacing) return withMoreRouters(state, desired);
  return groupsOf(desired)
    .filter(({ name }) => !holdsMembership(state, desired, name))
    .reduce((next, group) => scaleGroup(next, group, observed), dropRevertedShards(state, desired));
}

/** Routers are added even during a replacement: a sole router cannot restart with the new config server list. */
function withMoreRouters(state: State, desired: Desired): State {
  const routers = groupsOf(desired).find(({ role }) => role === 'router');
  const own = state.members.filter((m) => m.replicaSet === routers?.name);
  if (routers === undefined || own.some((m) => isBeingReplaced(state, m) || m.replacement !== undefined))
    return state;
  const missing = routers.component.members.length - own.filter((m) => m.stage !== 'removing').length;
  return missing > 0 ? withNewMembers(state, routers, missing) : state;
}

/** Drops a shard that was removed from the spec before any of its members was provisioned. */
function dropRevertedShards(state: State, desired: Desired): State {
  const wanted = new Set(groupsOf(desired).map(({ name }) => name));
  const isGoing = (m: MemberState): boolean => m.stage === 'removing' || isUnprovisioned(m);
  const backed = state.replicaSets
    .filter((set) => !wanted.has(set.name) && isBeforeInitiate(set) && !set.registered)
    .map(({ name }) => ({ name, members: everyMember(state).filter((m) => m.replicaSet === name) }))
    .filter(({ name, members }) => !holdsMembership(state, desired, name) && members.every(isGoing));
  const going = backed.flatMap(({ members }) => members.filter((m) => m.stage !== 'removing'));
  const gone = new Set(backed.filter(({ members }) => members.length === 0).map(({ name }) => name));
  const next = going.reduce((s, { name }) => withMember(s, name, { stage: 'removing' }), state);
  if (gone.size === 0) return next;
  return { ...next, replicaSets: next.replicaSets.filter(({ name }) => !gone.has(name)) };
}

const isUnprovisioned = ({ stage, host, serviceId, volumeId }: MemberState): boolean =>
  stage === 'planned' && host === null && serviceId === null && volumeId === null;

/** A member that has not left yet is suspended with the others, because resuming may need its vote. */
function deferRemovals(state: State, observed: Observed): State {
  const all = views(state, observed);
  const stays = (m: MemberState): boolean =>
    m.stage === 'removing' && m.serviceId !== null && !isOutsideSet({ all, state }, m);
  if (!state.members.some(stays)) return state;
  // A member whose position is taken is the first to be removed after resuming.
  const isTaken = (m: MemberState): boolean =>
    state.members.some(
      (o) => o.stage !== 'removing' && o.replicaSet === m.replicaSet && positionOf(o) === positionOf(m),
    );
  const staying = ({ replacement: _, ...member }: MemberState): MemberState => ({
    ...member,
    ...(isTaken(member) ? { place: Number.MAX_SAFE_INTEGER } : {}),
    // The next observation of the replica set determines the later stages.
    stage: member.activated !== null ? 'healthy' : member.deployedVersion !== null ? 'deployed' : 'imported',
  });
  return { ...state, members: state.members.map((m) => (stays(m) ? staying(m) : m)) };
}

function scaleGroup(state: State, group: Group, observed: Observed): State {
  if (group.pods !== undefined) return scaleListedGroup(state, group, observed);
  const staying = state.members.filter((m) => m.stage !== 'removing' && m.replicaSet === group.name);
  const missing = group.component.members.length - staying.length;
  if (missing > 0) return withNewMembers(state, group, missing);
  const set = state.replicaSets.find((r) => r.name === group.name);
  // Only a running replica set can remove a member. A cancelled suspension leaves the phase `running`.
  const isThere = (m: MemberState): boolean =>
    m.activated !== null && pendingOf(state, m.name)?.action !== 'deleteRuntime';
  const isOut = (m: MemberState): boolean => m.excluded === true || m.lost === true;
  const runs = state.phase === 'running' && staying.every((m) => isThere(m) || isOut(m));
  if (!runs && set !== undefined && !isBeforeInitiate(set))
    return withoutUnprovisioned(state, staying, -missing);
  // Let a restart finish first, or a second member could be stopped during it.
  const all = views(state, observed);
  const busy = new Set(
    all.filter((v) => isHealthy(v, all) && isAboutToRestart(v, state)).map((v) => v.member.name),
  );
  const surplus = new Set(
    [...staying]
      .sort((a, b) => Number(isOut(b)) - Number(isOut(a)) || positionOf(b) - positionOf(a))
      .slice(0, -missing || 0)
      .map((m) => m.name)
      .filter((name) => !busy.has(name)),
  );
  if (surplus.size === 0) return state;
  return {
    ...state,
    members: state.members.map((m) => (surplus.has(m.name) ? { ...m, stage: 'removing' as const } : m)),
  };
}

/** Cancels surplus members whose provisioning has not started. */
function withoutUnprovisioned(state: State, staying: readonly MemberState[], surplus: number): State {
  const unmade = staying
    .filter((m) => isUnprovisioned(m) && pendingOf(state, m.name) === null)
    .sort((a, b) => positionOf(b) - positionOf(a))
    .slice(0, surplus);
  return unmade.reduce((next, { name }) => withMember(next, name, { stage: 'removing' }), state);
}

function withNewMembers(state: State, group: Group, missing: number): State {
  const first = state.nextMemberIndex[group.name] ?? 0;
  const added = Array.from({ length: missing }, (_, i) => plannedMember(group, first + i));
  return withAddedMembers(state, group, added);
}

/** Drops removed members that have no runtime or volume. Services left by a lost reply are recorded for deletion. */
function pruneRemoved(state: State, observed: Observed): State {
  const { services } = observed;
  const gone = everyMember(state).filter(
    (m) =>
      m.stage === 'removing' &&
      m.serviceId === null &&
      m.volumeId === null &&
      pendingOf(state, m.name) === null &&
      (m.host !== null || services !== null),
  );
  if (gone.length === 0) return state;
  const found = gone.flatMap((m) => {
    const ours = (services ?? []).filter(
      ({ owner }) => owner?.clusterUid === state.uid && owner.member === m.name,
    );
    return m.host !== null || ours.length === 0 ? [] : [{ name: m.name, ours }];
  });
  const left = new Set(found.map(({ name }) => name));
  const kept = found.reduce((next, { name, ours }) => {
    const runtime = ours.find(({ kind }) => kind === 'runtime');
    const volume = ours.find(({ kind }) => kind === 'volume');
    const host = runtime?.host ?? volume?.host ?? null;
    return withMember(next, name, { serviceId: runtime?.id ?? null, volumeId: volume?.id ?? null, host });
  }, state);
  const names = gone.map((m) => m.name).filter((name) => !left.has(name));
  return names.length === 0 ? kept : forgetMembers(kept, new Set(names));
}

/** The member is healthy and runs its assigned binary, config and certificate. */
function hasRecovered(view: MemberView, all: readonly MemberView[]): boolean {
  const members = all.filter((v) => v.member.replicaSet === view.member.replicaSet);
  const binary =
    view.member.deployedVersion === null || view.database?.binaryVersion === view.member.deployedVersion;
  return (
    binary &&
    !hasUnacknowledgedConfig(view.member) &&
    runsAssignedConfig(view) &&
    presentsItsCertificate(view) &&
    isHealthy(view, members)
  );
}

/** A changed goal gets a new config version. */
function updateGoal(state: State, desired: Desired, observed: Observed): State {
  const all = views(state, observed);
  const isDown = (v: MemberView): boolean =>
    v.facts !== null && (v.facts.process.kind === 'exited' || v.facts.configError !== null);
  const stuck = all.some((v) => v.member.stage === 'reloading' && isDown(v));
  // Peers connect to a member as soon as it is in the configuration, so it must run its config first.
  const settling = all.some(
    (v) =>
      v.member.activated !== null && configRowOf(v, all) !== null && !runsAssignedConfig(v) && !isDown(v),
  );
  const goal = goalOf(state, desired, stuck, settling);
  if (state.goal?.hash === goal.hash && sameRoles(state.goal, goal)) return state;
  return {
    ...state,
    goal,
    configVersion: state.goal === null ? state.configVersion : state.configVersion + 1,
  };
}

const sameRoles = (a: Goal, b: Goal): boolean =>
  equalValues(a.roles, b.roles) && equalValues(a.shards, b.shards);

function updateReplicaSets(state: State, observed: Observed): State {
  let next = state;
  const all = views(state, observed);
  for (const set of state.replicaSets) {
    const members = all.filter((v) => v.member.replicaSet === set.name);
    const ids = replicaSetIds(members, null);
    if (
      set.replicaSetId === null &&
      ids.length === 1 &&
      initiated(members) === true &&
      primaryOf(members) !== null
    ) {
      next = withReplicaSet(next, set.name, { replicaSetId: ids[0] as string });
    }
    const fcv = primaryOf(members)?.database?.featureCompatibilityVersion ?? null;
    if (fcv !== null && fcv !== set.fcv) next = withReplicaSet(next, set.name, { fcv });
    const listed = all.some((v) => v.database?.router?.shards?.some((s) => s.name === set.name) === true);
    if (!set.registered && set.role === 'shardServer' && listed)
      next = withReplicaSet(next, set.name, { registered: true });
  }
  return next;
}

function updatePhase(state: State, desired: Desired, observed: Observed): State {
  const running =
    state.replicaSets.every((r) => r.stage === 'ready' && (r.role !== 'shardServer' || r.registered)) &&
    state.members.every((m) => m.stage === 'active');
  const atRest = (m: MemberState): boolean => m.stage === 'planned' || m.stage === 'removing';
  // Reachable runtimes of replaced members are stopped too.
  const left = (state.retired ?? []).some(
    (m) => m.serviceId !== null && observed.hosts.some((h) => h.name === m.host && h.connected),
  );
  const gone =
    state.members.every((m) => m.serviceId === null && atRest(m)) && state.pending.length === 0 && !left;
  const suspended = desired.suspend && gone;
  const phase =
    desired.deleting !== null
      ? 'deleting'
      : suspended
        ? 'suspended'
        : running
          ? 'running'
          : state.phase === 'deleting'
            ? 'creating'
            : state.phase;
  const settledPhase = phase === 'suspended' && !desired.suspend ? 'creating' : phase;
  return settledPhase === state.phase && suspended === state.suspended
    ? state
    : { ...state, phase: settledPhase, suspended };
}
