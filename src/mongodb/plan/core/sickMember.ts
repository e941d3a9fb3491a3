/** Members that run but serve badly: when a primary cannot step down, and whether the others can do without it. */

import { waitingPeriod } from '../../../base/periods.ts';
import { DAY, formatDuration, MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import { isVoter, type SetMember } from './availability/check.ts';
import { hasDamagedFiles } from './damage.ts';
import {
  hasHangingDisk,
  isAboutToRestart,
  isStalePrimary,
  isStopping,
  lagOf,
  type MemberView,
  majority,
  primaryOf,
  replicaSetOf,
  stateOf,
} from './interpret.ts';
import { holderOf } from './maintenanceLocks.ts';
import { membersIn } from './memberIndex.ts';
import type { PlannerInput } from './planner.ts';
import { memberOf, withMember } from './state.ts';
import type { MemberState, State } from './types.ts';

/** How long a step-down may take: as long as MongoDB itself lets one wait for its lock (`fassertOnLockTimeoutForStepUpDown`). */
export const STEP_DOWN_PATIENCE: Millis = 30 * SECOND;
const FIRST_AVOIDANCE: Millis = waitingPeriod(5 * MINUTE);
/**
 * The error codes of a stuck step-down. A step-down that fails because no secondary catches up is not
 * stuck, because a kill would then lose writes.
 */
const STUCK_CODES: readonly string[] = ['StepDownTimedOut', 'LockTimeout'];

type Input = Pick<PlannerInput, 'state' | 'observed' | 'all'>;

export const hasSlowDisk = ({ facts }: MemberView): boolean => facts?.disk?.state === 'slow';

/** Whether the member is sick, or has not been well for long enough. Its priority must not make it primary. */
export const isAvoided = ({ avoided }: MemberState): boolean => avoided !== undefined;

/** How long a member must be well, or a step-down waits, after this many step-downs from a slow disk. */
export const avoidancePeriod = (stepDowns: number): Millis =>
  Math.min(DAY, FIRST_AVOIDANCE * 2 ** Math.max(0, stepDowns - 1));

/** Records a failed step-down, if it shows that the primary is stuck. */
export function withFailedStepDown(state: State, name: string, code: string): State {
  const member = memberOf(state, name);
  const sentAt = state.replicaSets.find((set) => set.name === member?.replicaSet)?.handedOverAt;
  if (member === null || sentAt === undefined || !STUCK_CODES.includes(code)) return state;
  return withMember(state, name, { stuckSince: member.stuckSince ?? sentAt });
}

/** Whether a member is the primary, or may be: it does not answer, and no other member has been elected. */
export function mayLead({ all }: Pick<Input, 'all'>, view: MemberView): boolean {
  const members = membersIn(all, view.member.replicaSet);
  if (view.database === null) return primaryOf(members) === null;
  return stateOf(view) === 'PRIMARY' && !isStalePrimary(view, members);
}

/** The primary of the member's replica set, if its disk hangs or a step-down is stuck. */
export const stuckPrimary = (
  input: Pick<Input, 'all'>,
  { replicaSet }: MemberState,
): MemberView | undefined =>
  membersIn(input.all, replicaSet).find(
    (view) => (hasHangingDisk(view) || view.member.stuckSince !== undefined) && mayLead(input, view),
  );

/** The other voters that work, whatever their lag: they cannot catch up with a primary that hangs. */
function workingVoters(
  { state, observed, all }: Input,
  sick: MemberView,
): readonly (readonly [MemberView, SetMember])[] {
  const voters = replicaSetOf(sick, all).members.filter((row) => isVoter(row) && !row.fsyncLocked);
  return membersIn(all, sick.member.replicaSet).flatMap((view) => {
    const row = voters.find(({ name }) => name === view.member.name);
    const serves = stateOf(view) === 'SECONDARY' || stateOf(view) === 'PRIMARY';
    const isLeaving =
      isStopping(view) || isAboutToRestart(view, state) || holderOf(observed, view.member.name) !== null;
    const reachesPeers =
      (view.database?.peers.filter(({ healthy }) => healthy).length ?? 0) >= majority(voters.length);
    return row && view !== sick && serves && reachesPeers && !isLeaving && !hasHangingDisk(view)
      ? [[view, row] as const]
      : [];
  });
}

/** The members that could be elected without the sick one, those with the latest writes first. */
export const successorsOf = (input: Input, sick: MemberView): readonly MemberView[] =>
  workingVoters(input, sick)
    .filter(([view, row]) => row.priority > 0 && !row.frozen && !hasDamagedFiles(view.member))
    .map(([view]) => view)
    .toSorted((a, b) => (lagOf(a, input.all) ?? 0) - (lagOf(b, input.all) ?? 0));

/** Why a sick member must not be killed; null if the others keep a majority and can elect a primary. */
export function killObstacle(input: Input, sick: MemberView): string | null {
  const needed = majority(replicaSetOf(sick, input.all).members.filter(isVoter).length);
  const working = workingVoters(input, sick).length;
  if (working < needed)
    return `a primary needs ${needed} votes, and the other members that work have ${working}`;
  return successorsOf(input, sick).length > 0 ? null : 'no other member that works is electable';
}

/** What the kill of a primary can lose. */
export function writesAtRisk(input: Input, primary: MemberView): string {
  const [successor] = successorsOf(input, primary);
  const lag = successor === undefined ? null : lagOf(successor, input.all);
  const behind = lag ? `, and the closest secondary is ${formatDuration(lag)} behind` : '';
  return `writes with w: "majority" are kept; writes with w: 1 that only ${primary.member.name} has are rolled back${behind}`;
}
