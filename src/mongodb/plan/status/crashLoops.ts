/** Reports the members that keep crashing, also while they are up. */
import { formatDuration } from '../../../base/units.ts';
import { editSpec, type Remedy } from '../../../model/remedies/remedy.ts';
import { specVersionOf } from '../core/activity/patch.ts';
import type { MemberView } from '../core/interpret.ts';
import { crashOf, readLog } from '../core/memberFailure.ts';
import type { PlannerInput } from '../core/planner.ts';
import type { ProblemDraft } from '../core/problems.ts';
import { formatMinute } from '../core/windows.ts';
import { type MemberPatch, patchBeforeCrashes, revertTarget } from '../patches/previousBuild.ts';
import { CRASH_FREE_PERIOD, keepsCrashing } from '../repair/crashes.ts';

export const crashLoopProblems = (input: PlannerInput): readonly ProblemDraft[] =>
  input.all.filter(({ member }) => keepsCrashing(member)).map((view) => crashLoopProblem(input, view));

function crashLoopProblem(input: PlannerInput, view: MemberView): ProblemDraft {
  const { name, crashes } = view.member;
  const crashCount = crashes?.count ?? 0;
  const lastCrash = crashOf(view);
  const patch = patchBeforeCrashes(view.member);
  const afterPatch =
    patch === null
      ? ''
      : ` since its patch from MongoDB ${patch.from} to ${patch.to} at ${formatMinute(patch.at)}`;
  return {
    code: 'RepeatedCrashes',
    subject: name,
    message: `${name} has crashed ${crashCount} times${afterPatch}`,
    remedies: [
      readLog(name, `find the cause in the log of ${name}`, crashes?.lastAt),
      ...(patch === null ? [] : wayBack(input, patch)),
      {
        action: 'RestartMembers',
        member: name,
        description: `if the cause is gone, restart ${name} to end this problem, or wait for ${formatDuration(CRASH_FREE_PERIOD)} without a crash`,
      },
    ],
    details: { members: [name], crashCount, ...(lastCrash && { crashes: [lastCrash] }) },
  };
}

/** Empty while the members are already changing to another build. */
function wayBack(input: PlannerInput, { from, to }: MemberPatch): readonly Remedy[] {
  const condition = `if ${to} is the cause`;
  const target = revertTarget(input);
  if (target !== undefined)
    return [{ action: 'RevertPatch', description: `${condition}, return to ${target}` }];
  const isRequestedBySpec = specVersionOf(input.desired) === to;
  return isRequestedBySpec ? [editSpec(`${condition}, set spec.version to ${from}`, 'spec.version')] : [];
}
