/** Members that were down during a restore of which a restored state has no record. */

import { DAY } from '../../../../base/units.ts';
import { viewsOfSet } from '../../core/cluster.ts';
import type { MemberView } from '../../core/interpret.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { State } from '../../core/types.ts';
import { emptyDirectory } from './memberData.ts';
import { withRestore } from './state.ts';
import { switchedMember } from './switch.ts';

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

/** They set the replaced data aside and join by initial sync, as they would have under the lost control plane. */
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
