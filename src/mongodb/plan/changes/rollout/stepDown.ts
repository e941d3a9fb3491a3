import { electableSecondary } from '../../core/availability/peers.ts';
import type { Decision } from '../../core/decisions.ts';
import { primaryOf } from '../../core/interpret.ts';
import { isUnderWay } from '../../core/pendingChange.ts';
import { backingOff, type Planner, type PlannerInput, soon, verdict, wait } from '../../core/planner.ts';
import type { StepDownRequest } from '../../core/types.ts';
import { stepDownAction } from '../../lifecycle/membership/membership.ts';

/** Steps down primaries for maintenance tasks with `--step-down`, regardless of maintenance windows. */
export const planStepDown: Planner = (input) => {
  const decisions = (input.observed.handOvers ?? []).flatMap((asked) => stepDown(input, asked) ?? []);
  return verdict(decisions);
};

function stepDown(input: PlannerInput, { member, task, owner }: StepDownRequest): Decision | null {
  const view = input.all.find((v) => v.member.name === member);
  if (view === undefined) return null;
  const members = input.all.filter((v) => v.member.replicaSet === view.member.replicaSet);
  if (primaryOf(members) !== view) return null;
  const { replicaSet } = view.member;
  const busy = members.find((v) => isUnderWay(input, v.member));
  if (busy !== undefined) {
    const detail = `${member} will step down for task ${task} (owner ${owner}) when ${busy.member.name} is available`;
    return wait('DisruptionInProgress', soon(input), detail, member);
  }
  if (electableSecondary(view, members) === null) {
    const detail = `task ${task} (owner ${owner}) is waiting for ${member} to step down, but no electable secondary is caught up`;
    return wait('NoElectableSecondary', soon(input), detail, member);
  }
  const purpose = ` for task ${task} (owner ${owner})`;
  return backingOff(input, 'stepDown', replicaSet) ?? stepDownAction(view.member, 'HostMaintenance', purpose);
}
