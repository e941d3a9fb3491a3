/** Replaces the members of hosts that a user has declared lost, and lets deletion and suspension skip them. */

import { manual } from '../../../model/remedies/remedy.ts';
import { isOnLostHost, peerInContact, setMembers } from '../core/damage.ts';
import type { Decision } from '../core/decisions.ts';
import { isOutsideSet, primaryReportOf } from '../core/interpret.ts';
import { blockedAt, memberBlocked, type PlannerInput, recover, wait } from '../core/planner.ts';
import { everyMember, forgetMembers, memberOf, withMember, withoutPending } from '../core/state.ts';
import { isBeingReplaced, isReplacement, wantedMember } from '../core/topology.ts';
import type { MemberState, Observed, State } from '../core/types.ts';
import {
  ANY_HOST,
  abandonReplacement,
  substituteFor,
  withMembersRecreated,
  withSubstitute,
} from '../lifecycle/membership/replacements.ts';
import { withoutRuntime } from '../lifecycle/provisioning/runtimes.ts';
import { withDamage } from './damage.ts';

/** A member whose host returns before it was replaced keeps serving: its replica set may need it. */
const isGone = ({ hosts }: Observed, host: string | null | undefined): boolean =>
  hosts.some(({ name, lost, connected }) => lost && !connected && name === host);

export function trackLostHosts({ state, observed, desired }: PlannerInput): State {
  let next = state;
  for (const member of state.members)
    next = withDamage(next, member, 'lost', isGone(observed, member.host) || undefined);
  if (!observed.hosts.some(({ lost }) => lost)) return next;
  for (const { host, member } of state.pending)
    if (isGone(observed, host ?? memberOf(state, member)?.host)) next = withoutPending(next, member);
  for (const member of everyMember(state)) {
    const { name, host, serviceId, volumeId } = member;
    const stopping = desired.deleting !== null || desired.suspend;
    if (stopping && serviceId !== null && isGone(observed, host)) next = withoutRuntime(next, name);
    if (desired.deleting !== null && volumeId !== null && isOnLostHost(observed, member))
      next = withMember(next, name, { volumeId: null });
  }
  return forgetReplaced(next, observed);
}

/** A removal can be rolled back until the next change of votes, so the member is remembered until then. */
function forgetReplaced(state: State, observed: Observed): State {
  const isSettled = (set: string): boolean =>
    state.members.every((m) => m.replicaSet !== set || m.stage === 'active');
  const names = (state.retired ?? [])
    .filter((m) => isOnLostHost(observed, m) && isSettled(m.replicaSet))
    .map((m) => m.name);
  return names.length === 0 ? state : forgetMembers(state, new Set(names));
}

/** Starts one replacement. It needs no operation, so nothing can be ahead of it in a queue. */
export function replaceLostMember(input: PlannerInput): State {
  const { state, desired, observed } = input;
  for (const member of state.members) {
    if (!member.lost) continue;
    if (isOutsideSet(input, member)) return withMembersRecreated(state, [member]);
    if (isBeingReplaced(state, member) || wantedMember(state, desired, member) === null) continue;
    if (isReplacement(state, member)) return abandonReplacement(state, member);
    if (primaryReportOf(setMembers(input, member)) === null || observed.services === null) continue;
    const substitute = substituteFor(input, member, ANY_HOST);
    if (observed.place(input, [substitute]).ok) return withSubstitute(state, member, substitute);
  }
  return state;
}

/** Says how the replacement of a lost member stands. */
export function lostMemberDecision(input: PlannerInput, member: MemberState): Decision {
  const { state, observed } = input;
  const { name, host, replicaSet, stage } = member;
  const lost = `host ${host} of ${name} is lost`;
  const members = setMembers(input, member);
  if (primaryReportOf(members) !== null) {
    const leaving = stage === 'removing' || isBeingReplaced(state, member);
    const placed =
      leaving || observed.services === null
        ? null
        : observed.place(input, [substituteFor(input, member, ANY_HOST)]);
    return placed?.ok === false
      ? placed.error
      : wait('WaitingForMembers', `${lost}; the member is being replaced`, name);
  }
  const peer = peerInContact(input, member)?.member.name;
  if (peer !== undefined)
    return memberBlocked(
      name,
      'HostLost',
      `${lost}, but ${peer} still reaches the member`,
      manual(`shut down host ${host}, or start its agent`),
    );
  return blockedAt(
    {
      members: [name],
      cause: `the host is lost, and no member can be replaced while ${replicaSet} has no primary`,
    },
    'HostLost',
    `${lost}, and the member cannot be replaced while ${replicaSet} has no primary`,
    manual(`recover a majority of the members of ${replicaSet}`),
    recover(name),
  );
}
