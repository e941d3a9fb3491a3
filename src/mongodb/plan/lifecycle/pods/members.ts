/** Keeps one member for each listed process. Pods have fixed names, and come and go without Belay's consent. */

import { nextDirectory } from '../../../../protocol/backupDirectory.ts';
import { isAdoptionAt } from '../../core/activity/adoption.ts';
import { asPredecessor, withClientsOf } from '../../core/activity/clients.ts';
import { awaitsClone } from '../../core/activity/restore.ts';
import { isOnConnectedHost } from '../../core/damage.ts';
import { isAboutToRestart, isHealthy, isOutsideSet, primaryOf, views } from '../../core/interpret.ts';
import type { PlannerInput } from '../../core/planner.ts';
import {
  everyMember,
  initialState,
  pendingOf,
  retryOf,
  withListedMembers,
  withMember,
  withoutPending,
} from '../../core/state.ts';
import { type Group, isBeforeInitiate, isRouter, processOf } from '../../core/topology.ts';
import type { Desired, MemberState, Observed, State } from '../../core/types.ts';
import { withoutRuntime } from '../provisioning/runtimes.ts';

/**
 * Adds members for new processes and removes those of processes that left the list. A member that lost its volume has
 * forgotten the writes it acknowledged, so it is removed too, and its process joins again as a new member.
 */
export function scaleListedGroup(before: State, group: Group, observed: Observed): State {
  const state = withListedMembers(before, group);
  const all = views(state, observed).filter((v) => v.member.replicaSet === group.name);
  const staying = all.filter((v) => v.member.stage !== 'removing');
  const isListed = (member: MemberState): boolean => processOf(group, member) !== undefined;
  const set = state.replicaSets.find((r) => r.name === group.name);
  const unused = set === undefined ? all.every((v) => v.member.activated === null) : isBeforeInitiate(set);
  const canRemove = unused || set === undefined || (set.stage === 'ready' && primaryOf(all) !== null);
  const hasSuccessors = unused || staying.every(({ member }) => !isListed(member) || hasJoined(member));
  const leaving = staying.filter((view) => {
    const { member } = view;
    if (hasLostVolume(state, observed, member)) return canRemove;
    if (isListed(member)) return false;
    if (member.host === null) return true;
    // Let a restart finish first, or a second member could be stopped during it.
    return canRemove && hasSuccessors && !(isHealthy(view, all) && isAboutToRestart(view, state));
  });
  return leaving.reduce((next, { member }) => withMember(next, member.name, { stage: 'removing' }), state);
}

const hasJoined = ({ stage, caughtUpSince }: MemberState): boolean =>
  caughtUpSince !== null || stage === 'active' || stage === 'reloading' || stage === 'upgrading';

/** The agent has refused to provision the member without its volume, and still does not list it. */
export const hasLostVolume = (state: State, observed: Observed, member: MemberState): boolean =>
  member.serviceId === null &&
  retryOf(state, 'import', member.name)?.code === 'VolumeNotFound' &&
  pendingOf(state, member.name) === null &&
  isOnConnectedHost(observed, member) &&
  observed.services?.every(({ id }) => id !== member.volumeId) === true;

export function updatePods({ state, desired, observed, now }: PlannerInput): State {
  if (desired.kubernetes === undefined) return state;
  const next = releaseAbsentPods(trackRetention(state, desired, observed), desired, observed);
  if (!startsEmpty(next, desired, observed)) return next;
  const fresh = withClientsOf(emptyState(next, desired), asPredecessor(next), now);
  // The new oplog must not continue the backups of the old data.
  const backupPrefix = nextDirectory(next.backupPrefix, now);
  return { ...fresh, backupPrefix, configVersion: next.configVersion + 1, ended: next.ended };
}

/** A resource that was applied again is a new database. One that only lost its data has served, and is not migrated again. */
function emptyState({ migration, retained }: State, desired: Desired): State {
  if (retained || migration?.cutover === undefined) return initialState(desired);
  const { migration: _, ...withoutMigration } = desired;
  return { ...initialState(withoutMigration), migration: { cutover: migration.cutover } };
}

function trackRetention(state: State, desired: Desired, observed: Observed): State {
  const { retained, ...rest } = state;
  if (desired.kubernetes?.retained) return retained ? state : { ...state, retained: true };
  if (!retained || !views(state, observed).some((v) => v.database?.initiated)) return state;
  return desired.clone && !awaitsClone(state) ? { ...rest, sourceIgnoredIn: desired.generation } : rest;
}

/** A pod that is no longer wanted may never return, so it is not waited for. Its volume stays as it is. */
function releaseAbsentPods(state: State, desired: Desired, observed: Observed): State {
  if (observed.services === null) return state;
  const all = views(state, observed);
  let next = state;
  // The files of a removed shard must be deleted, or a later shard would start on them.
  for (const member of desired.deleting === null ? state.members : everyMember(state)) {
    const { name, stage, serviceId, volumeId } = member;
    const pending = pendingOf(state, name);
    if (isOnConnectedHost(observed, { ...member, host: pending?.host ?? member.host })) continue;
    const removed =
      desired.deleting !== null || (stage === 'removing' && isOutsideSet({ all, state }, member));
    if (!removed && !desired.kubernetes?.retained) continue;
    if (pending !== null) next = withoutPending(next, name);
    if (serviceId !== null) next = withoutRuntime(next, name);
    if (removed && volumeId !== null) next = withMember(next, name, { volumeId: null });
  }
  return next;
}

/** Every volume is empty, as the user intended: the data was ephemeral, or was deleted with the resource. */
function startsEmpty(state: State, desired: Desired, observed: Observed): boolean {
  if (desired.kubernetes?.persistent && !state.retained) return false;
  // The external members have the data, and an abort needs the state.
  if (isAdoptionAt(state, 'Checking', 'Moving', 'AwaitingFinish', 'Aborting')) return false;
  if (desired.deleting !== null || desired.suspend || desired.paused || state.pending.length > 0)
    return false;
  const stored = state.members.filter((m) => !isRouter(m) && m.volumeId !== null);
  return (
    stored.length > 0 &&
    stored.every((member) => hasLostVolume(state, observed, member)) &&
    state.members.every((member) => member.activated === null)
  );
}
