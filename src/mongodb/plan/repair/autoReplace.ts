/** `spec.maintenance.autoReplaceAfter`: replaces a member whose host has been unreachable for that long. */
import { formatMoment } from '../../../base/units.ts';
import { peerInContact, setMembers } from '../core/damage.ts';
import { type MemberView, primaryReportOf } from '../core/interpret.ts';
import { holderOf } from '../core/maintenanceLocks.ts';
import type { PlannerInput } from '../core/planner.ts';
import { isBeingReplaced, isRouter, wantedMember } from '../core/topology.ts';
import type { MemberState, Observed, State } from '../core/types.ts';
import { ANY_HOST, substituteFor, withSubstitute } from '../lifecycle/membership/replacements.ts';
import { withDamage } from './damage.ts';

/** If more than one host and more than this share of all hosts are unreachable, the cause is probably shared. */
const MAX_ABSENT_SHARE = 0.25;

function widespreadOutage({ hosts }: Observed): string | null {
  const expected = hosts.filter(({ lost, maintenance }) => !lost && maintenance === undefined);
  const absent = expected.filter(({ connected }) => !connected).length;
  return absent > Math.max(1, expected.length * MAX_ABSENT_SHARE)
    ? `${absent} of ${expected.length} hosts are unreachable`
    : null;
}

const isCandidate = ({ state, desired }: PlannerInput, { member, observed }: MemberView): boolean =>
  desired.autoReplaceMillis !== undefined &&
  member.serviceId !== null &&
  observed?.connected === false &&
  !member.lost &&
  !isBeingReplaced(state, member) &&
  wantedMember(state, desired, member) !== null;

/** Why the absence does not count. The timer restarts afterwards, so that the last host to return gets its full time. */
function holdReason(input: PlannerInput, { member, observed }: MemberView): string | null {
  if (observed?.refusedAgent !== undefined) return 'its host runs, with an agent that is too old';
  if (holderOf(input.observed, member.name) !== null) return 'it is in maintenance';
  // No peer confirms that a router is down, and clients would not find its replacement.
  if (isRouter(member)) return 'it is a router';
  const peer = peerInContact(input, member);
  if (peer !== undefined) return `${peer.member.name} still reaches it`;
  const noPrimary = primaryReportOf(setMembers(input, member)) === null;
  return widespreadOutage(input.observed) ?? (noPrimary ? `${member.replicaSet} has no primary` : null);
}

/** Null without a host that has no member of this replica set. */
function onSpareHost(input: PlannerInput, member: MemberState): MemberState | null {
  const avoidHosts = setMembers(input, member).flatMap((v) => v.member.host ?? []);
  const substitute = substituteFor(input, member, { ...ANY_HOST, avoidHosts });
  return input.observed.services !== null && input.observed.place(input, [substitute]).ok ? substitute : null;
}

export function replaceAbsentMember(input: PlannerInput): State {
  const { now, desired } = input;
  let { state } = input;
  for (const view of input.all) {
    const { member } = view;
    const absent = isCandidate(input, view) && holdReason(input, view) === null;
    const since = member.absentSince ?? now;
    state = withDamage(state, member, 'absentSince', absent ? since : undefined);
    const substitute =
      absent && now - since >= (desired.autoReplaceMillis ?? 0) ? onSpareHost(input, member) : null;
    if (substitute !== null) return withSubstitute(state, member, substitute);
  }
  return state;
}

/** A suffix for the status of an unreachable member; empty without automatic replacement. */
export function autoReplaceNote(input: PlannerInput, view: MemberView): string {
  if (!isCandidate(input, view)) return '';
  const { member } = view;
  const hold =
    holdReason(input, view) ?? (onSpareHost(input, member) === null ? 'there is no spare host' : null);
  if (hold !== null) return `; it is not replaced automatically, because ${hold}`;
  return `; it will be replaced at ${formatMoment((member.absentSince ?? input.now) + (input.desired.autoReplaceMillis ?? 0))}`;
}
