/** A host that returns from an image has an older config than its agent had reported. The state follows it, so that a rollout can. */

import { assignedOf } from '../core/configDelivery.ts';
import type { MemberView } from '../core/interpret.ts';
import type { PlannerInput } from '../core/planner.ts';
import { withMember } from '../core/state.ts';
import type { State } from '../core/types.ts';
import { withDamage } from './damage.ts';

/** The state's own record of a delivery would not show this, because the agent's report follows the delivery with a delay. */
export const hasOlderConfig = ({ member, facts }: MemberView): boolean =>
  facts?.assigned !== undefined && facts.assigned.configVersion < (member.reportedVersion ?? 0);

export function trackReportedConfigs({ state, all, observed }: PlannerInput): State {
  return all.reduce((next, view) => {
    const { member, facts } = view;
    if (facts?.assigned === undefined) return next;
    const isOlder = hasOlderConfig(view) && member.activated !== null;
    const followed = isOlder
      ? withMember(next, member.name, { activated: assignedOf(view, facts.assigned, observed) })
      : next;
    return withDamage(followed, member, 'reportedVersion', facts.assigned.configVersion);
  }, state);
}
