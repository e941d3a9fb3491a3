/** Adds members to the state and marks surplus ones, so that each group has the size that the spec asks for. */

import { holdsNewShards } from '../../core/activity/shardRemoval.ts';
import { hasDamagedFiles } from '../../core/damage.ts';
import { isAboutToRestart, isHealthy, isOutsideSet, views } from '../../core/interpret.ts';
import { isChangingAddress } from '../../core/localhost.ts';
import { membersIn } from '../../core/memberIndex.ts';
import { holdsMembership, scalingWaitsFor } from '../../core/operations/membership.ts';
import type { PlannerInput } from '../../core/planner.ts';
import {
  everyMember,
  forgetMembers,
  inSiteOf,
  pendingOf,
  plannedMember,
  withAddedMembers,
  withMember,
} from '../../core/state.ts';
import { type Group, groupsOf, isBeforeInitiate, isBeingReplaced, positionOf } from '../../core/topology.ts';
import type { Desired, DesiredMember, MemberState, Observed, State } from '../../core/types.ts';
import { scaleListedGroup } from '../pods/members.ts';
import { isOwned } from '../provisioning/ownership.ts';
import { removableMembers, type SiteChanges, siteChanges } from './sites.ts';

/**
 * Adds members and shards with new indexes, and marks surplus members: excluded and damaged ones, then from the last
 * position down.
 */
export function updateScale(input: PlannerInput): State {
  const { state, desired, observed } = input;
  if (scalingWaitsFor(input, 'everything')) return state;
  if (desired.suspend && desired.deleting === null) return deferRemovals(state, observed);
  if (desired.deleting !== null) return state;
  if (scalingWaitsFor(input, 'replacement')) return withMoreRouters(state, desired);
  return groupsOf(desired)
    .filter(({ name }) => !holdsMembership(input, name))
    .filter(
      ({ name, role }) =>
        !holdsNewShards(state) || role === 'router' || state.replicaSets.some((set) => set.name === name),
    )
    .reduce((next, group) => scaleGroup(next, desired, group, observed), dropRevertedShards(input));
}

/** Routers are added even during a replacement: a sole router cannot restart with the new config server list. */
function withMoreRouters(state: State, desired: Desired): State {
  const routers = groupsOf(desired).find(({ role }) => role === 'router');
  const own = state.members.filter((m) => m.replicaSet === routers?.name);
  if (routers === undefined || own.some((m) => isBeingReplaced(state, m) || m.replacement !== undefined))
    return state;
  const missing = routers.component.members.slice(own.filter((m) => m.stage !== 'removing').length);
  return withNewMembers(state, desired, routers, missing);
}

/** Drops a shard that was removed from the spec before any of its members was provisioned or, if removal is allowed, initiated. */
function dropRevertedShards(input: PlannerInput): State {
  const { state, desired } = input;
  const wanted = new Set(groupsOf(desired).map(({ name }) => name));
  const isGoing = (m: MemberState): boolean =>
    m.stage === 'removing' || isUnprovisioned(m) || desired.sharded?.keptShards !== undefined;
  const backed = state.replicaSets
    .filter((set) => !wanted.has(set.name) && isBeforeInitiate(set) && !set.registered)
    .map(({ name }) => ({ name, members: everyMember(state).filter((m) => m.replicaSet === name) }))
    .filter(({ name, members }) => !holdsMembership(input, name) && members.every(isGoing));
  const going = backed.flatMap(({ members }) => members.filter((m) => m.stage !== 'removing'));
  const gone = new Set(backed.filter(({ members }) => members.length === 0).map(({ name }) => name));
  const next = withRemoved(state, going);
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

const isOut = (m: MemberState): boolean => m.excluded === true || m.lost === true;

/** Orders members by which to keep. Excluded and damaged members are the first to be surplus, and then the last positions. */
const keptFirst = (a: MemberState, b: MemberState): number =>
  Number(isOut(a)) - Number(isOut(b)) ||
  Number(hasDamagedFiles(a)) - Number(hasDamagedFiles(b)) ||
  positionOf(a) - positionOf(b);

function changesOf(desired: Desired, group: Group, staying: readonly MemberState[]): SiteChanges {
  const { members } = group.component;
  return desired.sites === undefined || group.role === 'router'
    ? { missing: members.slice(staying.length), surplus: staying.slice(members.length) }
    : siteChanges(group, staying);
}

function scaleGroup(state: State, desired: Desired, group: Group, observed: Observed): State {
  if (group.pods !== undefined) return scaleListedGroup(state, group, observed);
  const staying = state.members.filter((m) => m.stage !== 'removing' && m.replicaSet === group.name);
  const { missing, surplus } = changesOf(desired, group, staying.toSorted(keptFirst));
  if (missing.length > 0) return withNewMembers(state, desired, group, missing);
  if (surplus.length === 0) return state;
  const set = state.replicaSets.find((r) => r.name === group.name);
  const isInitiated = set !== undefined && !isBeforeInitiate(set);
  // Only a running replica set can remove a member. A cancelled suspension leaves the phase `running`.
  const isThere = (m: MemberState): boolean =>
    m.activated !== null && pendingOf(state, m.name)?.action !== 'deleteRuntime';
  const runs = state.phase === 'running' && staying.every((m) => isThere(m) || isOut(m));
  if (!runs && isInitiated) {
    const isUnmade = (m: MemberState): boolean => isUnprovisioned(m) && pendingOf(state, m.name) === null;
    const unmadeLast = staying.toSorted(
      (a, b) => Number(isUnmade(a)) - Number(isUnmade(b)) || positionOf(a) - positionOf(b),
    );
    return withRemoved(state, changesOf(desired, group, unmadeLast).surplus.filter(isUnmade));
  }
  // Let a restart finish first, or a second member could be stopped during it.
  const all = views(state, observed);
  const isBusy = ({ name }: MemberState): boolean =>
    all.some((v) => v.member.name === name && isHealthy(v, all) && isAboutToRestart(v, state));
  const leaving =
    desired.sites && isInitiated ? removableMembers(surplus, membersIn(all, group.name)) : surplus;
  return withRemoved(
    state,
    leaving.filter((m) => !isBusy(m)),
  );
}

const withRemoved = (state: State, members: readonly MemberState[]): State =>
  members.reduce((next, { name }) => withMember(next, name, { stage: 'removing' }), state);

function withNewMembers(
  state: State,
  desired: Desired,
  group: Group,
  missing: readonly DesiredMember[],
): State {
  // New members wait until the others have left localhost.
  if (isChangingAddress(state)) return state;
  const first = state.nextMemberIndex[group.name] ?? 0;
  const added = missing.map((slot, i) => inSiteOf(desired, slot, plannedMember(group, first + i)));
  return withAddedMembers(state, group, added);
}

/** Drops removed members that have no runtime or volume. Services left by a lost reply are recorded for deletion. */
export function pruneRemoved({ state, observed }: PlannerInput): State {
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
    const ours = (services ?? []).filter(({ owner }) => isOwned({ state }, m, owner));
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
