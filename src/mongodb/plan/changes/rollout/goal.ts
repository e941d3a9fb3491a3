/** Records the config that every member should have. */

import { equalValues } from '../../../../base/equal.ts';
import { goalOf } from '../../core/configInputs.ts';
import { configRowOf, type MemberView, runsAssignedConfig } from '../../core/interpret.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { Goal, State } from '../../core/types.ts';

/** A changed goal gets a new config version. */
export function updateGoal({ state, desired, all }: PlannerInput): State {
  const isDown = (v: MemberView): boolean =>
    v.facts !== null && (v.facts.process.kind === 'exited' || v.facts.configError !== null);
  const stuck = all.some((v) => v.member.stage === 'reloading' && isDown(v));
  // Peers connect to a member as soon as it is in the configuration, so it must run its config first.
  const settling = all.some(
    (v) =>
      v.member.activated !== null && configRowOf(v, all) !== null && !runsAssignedConfig(v) && !isDown(v),
  );
  const goal = goalOf(state, desired, stuck, settling);
  if (state.goal?.hash === goal.hash && sameRoles(state.goal, goal)) return state;
  return {
    ...state,
    goal,
    configVersion: state.goal === null ? state.configVersion : state.configVersion + 1,
  };
}

const sameRoles = (a: Goal, b: Goal): boolean =>
  equalValues(a.roles, b.roles) && equalValues(a.shards, b.shards);
