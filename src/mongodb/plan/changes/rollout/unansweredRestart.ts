/**
 * Ends a restart whose reply was lost, if the member serves again and the spec forbids stopping it.
 *
 * Belay normally learns a member's config by sending it again, but that may restart the member. It cannot wait either,
 * because an unfinished restart holds up backups, restores and scaling.
 */

import { reportedConfig, withRestartAbandoned, withVersionUsed } from '../../core/configDelivery.ts';
import {
  hasUnacknowledgedConfig,
  isHealthy,
  isStopping,
  type MemberView,
  runsAssignedConfig,
} from '../../core/interpret.ts';
import { membersIn } from '../../core/memberIndex.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { withMember } from '../../core/state.ts';
import type { State } from '../../core/types.ts';
import { isRestartForbidden } from './availability.ts';

export function settleUnansweredRestart(input: PlannerInput): State {
  const { state, observed, all } = input;
  const view = all.find((candidate) => cannotBeResent(input, candidate));
  if (view === undefined) return state;
  const member = view.member.name;
  const reported = reportedConfig(view, observed);
  // The config stays unanswered, because it may still arrive.
  if (reported?.activated == null) return withRestartAbandoned(state, member);
  const { configVersion } = reported.activated;
  return withVersionUsed(withMember(state, member, reported), { member, configVersion });
}

function cannotBeResent({ all, desired }: PlannerInput, view: MemberView): boolean {
  const { member } = view;
  if (member.stage !== 'reloading' || !hasUnacknowledgedConfig(member)) return false;
  const serves =
    runsAssignedConfig(view) && !isStopping(view) && isHealthy(view, membersIn(all, member.replicaSet));
  return serves && isRestartForbidden(view, all, desired);
}
