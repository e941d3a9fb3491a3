/**
 * Resyncs a member in place. It leaves the replica set first, because a voter that has forgotten its writes could elect
 * a primary that lacks them. It then starts empty and joins like a new member. Its old data is kept until it is healthy.
 */

import { isBackupsOnly, isTakingOver } from '../core/activity/adoption.ts';
import { lacksVolume, setMembers } from '../core/damage.ts';
import { configRowOf, isHealthy, isOutsideSet, majority } from '../core/interpret.ts';
import type { PlannerInput } from '../core/planner.ts';
import { pendingOf, withMember, withoutRetry } from '../core/state.ts';
import { memberHost } from '../core/topology.ts';
import type { MemberState, State } from '../core/types.ts';
import { emptyDirectory, nextEpoch } from '../protection/restore/memberData.ts';
import { withDamage } from './damage.ts';

type Members = Pick<PlannerInput, 'state' | 'all'>;

/** A majority is healthy and reports a configuration without the member, so a failover cannot give its vote back. */
export function mayResetData(input: Members, member: MemberState): boolean {
  if (member.resync?.phase !== 'leaving' || member.stage === 'removing') return false;
  if (isTakingOver(input.state)) return member.resync.removed === true;
  if (!isOutsideSet(input, member)) return false;
  // A backup member leaves without a vote.
  if (isBackupsOnly(input.state)) return true;
  const voters = setMembers(input, member).filter((v) => configRowOf(v, input.all)?.votes === 1);
  const agreed = voters.filter(
    (v) =>
      isHealthy(v, input.all) && v.database?.config?.members.every(({ host }) => host !== memberHost(member)),
  );
  return agreed.length >= majority(voters.length);
}

export const finishResyncs = ({ all, state }: Members): State =>
  all
    .filter(
      (view) =>
        view.member.resync?.phase === 'syncing' && view.member.stage === 'active' && isHealthy(view, all),
    )
    .reduce((next, { member }) => withDamage(next, member, 'resync', undefined), state);

/** The history that the member is to copy. Superseded peers could give the empty member their own instead. */
function endOfCopy({ members }: State, { replicaSet, data }: MemberState): Pick<MemberState, 'oplogEnd'> {
  const peers = members.filter((peer) => peer.replicaSet === replicaSet && !peer.superseded);
  const term = Math.max(0, ...peers.map(({ oplogEnd }) => oplogEnd?.term ?? 0));
  return data === undefined ? {} : { oplogEnd: { directory: data.directory, epoch: data.epoch, term } };
}

export function withDataReset(state: State, member: MemberState): State {
  const { name, resync, stage, initialSync } = member;
  if (resync === undefined) return state;
  const joined = ['syncing', 'active', 'reloading', 'upgrading'].includes(stage);
  return withMember(state, name, {
    resync: { ...resync, phase: 'syncing' },
    stage: joined ? 'healthy' : stage,
    caughtUpSince: null,
    ...endOfCopy(state, member),
    ...(initialSync && { initialSync: undefined, seed: undefined }),
  });
}

/** A member without runtime and volume has nothing to set aside, and is provisioned with a new volume. */
export function recreateLostVolumes(input: PlannerInput): State {
  const { state } = input;
  const member = state.members.find(
    (m) =>
      !m.resync?.newVolume &&
      lacksVolume(state, m) &&
      pendingOf(state, m.name) === null &&
      mayResetData(input, m),
  );
  if (member === undefined) return state;
  const { newestRun: _, ...empty } = {
    ...member,
    volumeId: null,
    data: emptyDirectory(state, member, nextEpoch(input)),
  };
  const members = state.members.map((m) => (m === member ? empty : m));
  return withDataReset(withoutRetry({ ...state, members }, 'import', member.name), empty);
}
