/** Assigns data directories to members. Any config sent to a member afterwards makes its agent switch. */

import { type DataGoal, EPOCH_STEP } from '../../../../protocol/dataDirectory.ts';
import { assignedTerm, epochAt } from '../../core/activity/clients.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { MemberState, State } from '../../core/types.ts';
import { keptNotes } from './keptRecovery.ts';

/** Higher than every earlier epoch, election term and config version of the database. */
export function nextEpoch(input: PlannerInput): number {
  const { all, now, state } = input;
  const setAside = all.flatMap(({ facts }) => facts?.data?.setAside ?? []);
  const highest = Math.max(highestInUse(input), state.restore?.reserved ?? 0, ...setAside);
  return Math.max(epochAt(now), highest + EPOCH_STEP);
}

/** An epoch that was reserved earlier, unless a repair or a forced reconfiguration has come too close to it. */
export const usableEpoch = (input: PlannerInput, reserved: number): number =>
  highestInUse(input) + EPOCH_STEP * 0.75 <= reserved ? reserved : nextEpoch(input);

function highestInUse({ all, state }: PlannerInput): number {
  const known = all.flatMap(({ member, facts, database }) => [
    member.seed?.directory ?? 0,
    facts?.data?.epoch ?? 0,
    database?.term ?? 0,
    database?.config?.version ?? 0,
  ]);
  return Math.max(assignedTerm(state), ...known);
}

export const directoryOf = ({ data }: MemberState): number => data?.directory ?? 0;

/** Sets the member's data aside. Unless a restore keeps it, it is deleted when the member is healthy again. */
export const emptyDirectory = (state: State, member: MemberState, epoch: number): DataGoal => ({
  epoch,
  directory: epoch,
  replaces: directoryOf(member),
  generation: state.restore?.generation ?? 0,
  kept: keptNotes(state, member),
});
