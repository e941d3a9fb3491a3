/** Assigns data directories to members. Any config sent to a member afterwards makes its agent switch. */
import { type Millis, SECOND } from '../../../../base/units.ts';
import { type DataGoal, EPOCH_STEP } from '../../../../protocol/dataDirectory.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { MemberState, State } from '../../core/types.ts';
import { keptNotes } from './keptRecovery.ts';

/** 2025-01-01. Seconds since then fit the 32-bit version of a replica set config. */
const EPOCH_ORIGIN: Millis = 1_735_689_600_000;

/**
 * Higher than every earlier epoch, election term and config version of the database. The clock covers those that no
 * member can report, because it advances faster than elections happen.
 */
export function nextEpoch(input: PlannerInput): number {
  const { all, now, state } = input;
  const setAside = all.flatMap(({ facts }) => facts?.data?.setAside ?? []);
  const highest = Math.max(highestInUse(input), state.restore?.reserved ?? 0, ...setAside);
  return Math.max(Math.floor((now - EPOCH_ORIGIN) / SECOND), highest + EPOCH_STEP);
}

/** An epoch that was reserved earlier, unless a repair or a forced reconfiguration has come too close to it. */
export const usableEpoch = (input: PlannerInput, reserved: number): number =>
  highestInUse(input) + EPOCH_STEP * 0.75 <= reserved ? reserved : nextEpoch(input);

function highestInUse({ all, state }: PlannerInput): number {
  const known = all.flatMap(({ member, facts, database }) => [
    member.data?.epoch ?? 0,
    member.seed?.directory ?? 0,
    facts?.data?.epoch ?? 0,
    database?.term ?? 0,
    database?.config?.version ?? 0,
  ]);
  return Math.max(state.restore?.epoch ?? 0, ...known);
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
