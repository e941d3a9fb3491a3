/**
 * Replace in pods. A pod's name is fixed, so the member keeps it and gets a new volume:
 * 1. The member leaves the replica set, as for a resync.
 * 2. While a healthy majority confirms that, the operation releases the pod, and the operator deletes it with its claim.
 * 3. The next pod has an empty volume, and joins as a new member.
 * No host keeps the files of a deleted claim, so one that may hold the only copy of a write goes only with `discardData`.
 */

import { exclusiveRestore } from '../../core/activity/restore.ts';
import { syncPercent } from '../../core/activity/seeding.ts';
import { findView } from '../../core/cluster.ts';
import { isDamaged, lacksVolume, onlyCopyInVolume } from '../../core/damage.ts';
import { configRowOf, isHealthy } from '../../core/interpret.ts';
import { ended, type OperationRule } from '../../core/operations/rule.ts';
import type { RunningOperation } from '../../core/operations/types.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { withMember } from '../../core/state.ts';
import { isRouter } from '../../core/topology.ts';
import type { MemberState, State } from '../../core/types.ts';
import { withDamage } from '../damage.ts';
import { mayResetData } from '../resync.ts';
import { rebuildObstacle, rebuildRefusal } from './resync.ts';

/** Why the member's claim may not be deleted without the user's consent; null if it may. */
function lossRefusal({ observed, state }: PlannerInput, member: MemberState): string | null {
  const cause = lacksVolume(state, member) ? null : onlyCopyInVolume(observed, member);
  return (
    cause &&
    `the volume of ${member.name} may hold the only copy of a write, because ${cause}; a Resync keeps those files; to replace the volume, first copy them or set its reclaim policy to Retain, and then set spec.discardData`
  );
}

/** A member can miss an election or roll back until it has left, so the check is repeated before its pod is released. */
const lateRefusal = (input: PlannerInput, member: MemberState): string | null =>
  member.resync?.discardData ? null : lossRefusal(input, member);

function cancel(input: PlannerInput, { uid }: RunningOperation): State {
  const view = input.all.find(({ member }) => member.resync?.id === uid);
  if (view === undefined) return input.state;
  const { name, stage } = view.member;
  const state = withDamage(input.state, view.member, 'resync', undefined);
  // A member that has left the replica set joins again with the data that it still has.
  return (stage === 'active' || stage === 'syncing') && configRowOf(view, input.all) === null
    ? withMember(state, name, { stage: 'healthy', caughtUpSince: null, voteSent: false })
    : state;
}

export const REPLACE_VOLUME: OperationRule<'Replace', 'ReplaceVolume'> = {
  refuse: (input, { spec: { member: name, discardData } }) => {
    const view = findView(input, name);
    if (view === undefined) return `member ${name} does not exist`;
    if (isRouter(view.member)) return `${name} is a router and has no data; delete its pod instead`;
    if (view.member.volumeId === null) return `${name} has no data yet; delete its pod and claim instead`;
    return rebuildRefusal(input, view) ?? (discardData ? null : lossRefusal(input, view.member));
  },
  waitFor: (input, { spec }) => rebuildObstacle(input, spec.member),
  // A replacement takes over from a resync, which cannot finish if the pod never returns.
  kind: (input, request) => {
    const view = findView(input, request.spec.member);
    return view !== undefined && view.member.resync?.newVolume !== true && isDamaged(input, view)
      ? 'Repair'
      : 'ReplaceVolume';
  },
  begin: ({ state }, request) => {
    const member = state.members.find(({ name }) => name === request.spec.member) as MemberState;
    const discardData = request.spec.discardData === true;
    const resync = { id: request.uid, phase: 'leaving', discardData, newVolume: true } as const;
    return {
      members: [member.name],
      work: { kind: 'ReplaceVolume', hostname: member.process?.hostname ?? '' },
      state: withDamage(state, member, 'resync', resync),
    };
  },
  progress: (input, operation) => {
    const {
      uid,
      work: { hostname },
      members,
    } = operation;
    const [name = ''] = members;
    const processes = input.desired.kubernetes?.groups.flatMap((group) => group.processes) ?? [];
    if (!processes.some((process) => process.hostname === hostname))
      return ended('Cancelled', `${name} is no longer part of the spec`);
    const view = input.all.findLast(({ member }) => member.process?.hostname === hostname);
    const resync = view?.member.resync;
    if (resync !== undefined && resync.id !== uid)
      return ended('Cancelled', `another repair of ${name} has taken over`);
    if (resync === undefined && view?.member.stage === 'active' && isHealthy(view, input.all))
      return { completed: members, ...ended('Succeeded', `${name} has a new volume`) };
    const refusal = view && mayResetData(input, view.member) && lateRefusal(input, view.member);
    if (refusal) return { ...ended('Failed', refusal), left: cancel(input, operation) };
    return { current: name, percent: syncPercent(view) };
  },
  cancel,
};

/** The pod that may now be deleted with its claim, because the replica set no longer needs its data. */
export function releasedPod(input: PlannerInput, { uid }: RunningOperation): string | undefined {
  const { state, desired } = input;
  const member = state.members.find(({ resync }) => resync?.id === uid && resync.newVolume);
  if (member === undefined || desired.paused || desired.suspend || exclusiveRestore(state) !== null)
    return undefined;
  const isReleased =
    mayResetData(input, member) && !lacksVolume(state, member) && lateRefusal(input, member) === null;
  return isReleased ? member.name : undefined;
}
