/** Returns a replica set to its abandoned history, when no member with the later one is left and a user accepts that loss. */

import { assignedTerm, withTermAbove } from '../../core/activity/clients.ts';
import { withSuperseded } from '../../core/activity/forks.ts';
import { viewsOfSet } from '../../core/cluster.ts';
import { hasAbandonedData } from '../../core/damage.ts';
import { copyOf } from '../../core/dataCopy.ts';
import type { MemberView } from '../../core/interpret.ts';
import type { OperationRule } from '../../core/operations/rule.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { MemberState, State } from '../../core/types.ts';
import { withNewHistory } from '../../protection/backup/catalog/histories.ts';
import { ACCEPT_DATA_LOSS } from '../../protection/backup/catalog/missingData.ts';
import { withVolumeRejoined } from '../superseded.ts';

/** The members that would serve again. None while a member with the later history may return. */
export function returningMembers(input: PlannerInput, replicaSet: string): readonly MemberView[] {
  const members = viewsOfSet(input, replicaSet);
  if (members.some((view) => copyOf(input, view) !== 'unusable')) return [];
  // The data from before a restore has other credentials, and only an undo brings those back.
  const generation = input.state.restore?.generation ?? 0;
  return members.filter(
    ({ member, facts }) =>
      hasAbandonedData(member) &&
      member.stage !== 'removing' &&
      facts?.withheld !== undefined &&
      (facts.data?.generation ?? 0) === generation,
  );
}

export const setsWithOnlyAbandonedData = (input: PlannerInput): readonly string[] =>
  input.state.replicaSets.flatMap(({ name }) => (returningMembers(input, name).length > 0 ? name : []));

/** The member as it was before it was left out, on the data directory that its agent reports. */
function reinstated({ member, facts }: MemberView): MemberState {
  const {
    superseded: _,
    abandonedEpoch: __,
    excluded: ___,
    resync: ____,
    oplogEnd: _____,
    data,
    ...rest
  } = member;
  const { epoch = 0, directory = 0, generation = 0 } = facts?.data ?? {};
  const own = epoch === data?.epoch ? data : { epoch, directory, generation, replaces: directory };
  return { ...rest, ...(epoch > 0 && { data: own }), stage: 'active', dataChosen: true };
}

function withAbandonedData(input: PlannerInput, state: State, replicaSet: string): State {
  const returning = new Map(returningMembers(input, replicaSet).map((view) => [view.member.name, view]));
  const others = state.members.filter((each) => each.replicaSet === replicaSet && !returning.has(each.name));
  const members = state.members.map((member) => {
    const view = returning.get(member.name);
    return view === undefined ? member : reinstated(view);
  });
  const replicaSets = state.replicaSets.map(({ reconfigured, ...set }) =>
    set.name === replicaSet || reconfigured === undefined ? set : { ...set, reconfigured },
  );
  const next = [...returning.values()].reduce((each, { member }) => withVolumeRejoined(each, member), {
    ...state,
    members,
    replicaSets,
  } as State);
  return others.reduce(withSuperseded, next);
}

export const ACCEPT_ABANDONED_DATA: OperationRule = {
  kind: () => 'AcceptMemberLoss',
  begin: (input) => {
    const { now } = input;
    const state = setsWithOnlyAbandonedData(input).reduce(
      (next, set) => withAbandonedData(input, next, set),
      input.state,
    );
    // Running applications ignore a primary whose term is lower than that of the later history.
    return {
      work: { kind: 'AcceptDataLoss' },
      state: withTermAbove(withNewHistory(state, 'continued', now), assignedTerm(state), now),
    };
  },
  progress: ACCEPT_DATA_LOSS.progress,
};
